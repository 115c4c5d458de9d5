#include "node/core/fleet/transport/reachability.h"

#include "gossip/gossip.h"
#include "gossip/members.h"
#include "gossip/overload.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/fleet/transport/relayed_links.h"
#include "node/core/fleet/transport/socket_budget.h"
#include "proto/base/backoff.h"

static const struct backoff RETEST = {REACHABILITY_RETRY_MS, REACHABILITY_RETRY_MS_MAX};

static void send_signal(struct net *net, const struct node_id *to, enum message_path_kind kind)
{
    const uint8_t body = (uint8_t)kind;
    (void)links_send_direct(net, to, MESSAGE_PATH, bytes_of(&body, sizeof body));
}

// --- testing a peer ---

void reachability_on_request(struct net *net, const struct node_id *from)
{
    struct path *path = paths_get(net, from);
    if (path->tested_ms && net->self->now_ms - path->tested_ms < PATHS_ROUND_MS)
        return;
    path->tested_ms = net->self->now_ms;
    struct address address;
    if (links_address(net, from, &address))
        links_test(net, from, &address);
}

void reachability_on_test_closed(struct net *net, const struct link *link)
{
    if (link->has_passed)
        paths_get(net, &link->node)->dialed_back_ms = 0;
    if (links_find_working(net, &link->node, true) && !socket_was_peer_busy(net, link))
        send_signal(net, &link->node, link->has_passed ? MESSAGE_PATH_PASSED : MESSAGE_PATH_FAILED);
}

// --- being tested ---

static bool is_outdated(const struct net *net)
{
    const struct reachability *state = &net->reachability;
    return state->is_dialable && net->self->now_ms - state->dialed_ms > REACHABILITY_VALID_MS;
}

// A link that is kept open may be older than a firewall, so it does not show that new connections pass.
static void doubt_kept_links(struct net *net)
{
    LINKS_FOR_POOL (link, &net->links, LINK_PEER) {
        if (!link->is_kept || !is_outdated(net))
            continue;
        net->reachability.is_dialable = false;
        net->reachability.tester = link->node;
    }
}

void reachability_on_open(struct net *net, const struct link *link, bool is_requested)
{
    struct reachability *state = &net->reachability;
    if (net->fleet->is_outbound_only) {
        if (link->is_inbound && node_id_equal(&link->node, &state->tester))
            state->test_ms = 0;
    } else if (link->is_inbound) {
        state->dialed_ms = net->self->now_ms;
        // One peer's success does not answer the doubt that another peer has raised.
        state->is_dialable |= node_id_is_zero(&state->tester) || node_id_equal(&link->node, &state->tester);
    } else if ((is_requested || is_outdated(net)) && !state->is_awaited) {
        state->is_dialable = false;
        state->tester = link->node;
    }
}

void reachability_moved(struct net *net)
{
    net->reachability = (struct reachability){.test_ms = net->self->now_ms + REACHABILITY_FIRST_MS};
    net->keepalive = (struct keepalive){0};
}

void reachability_on_result(struct net *net, const struct node_id *from, bool has_passed)
{
    struct reachability *state = &net->reachability;
    if (!state->is_awaited || !node_id_equal(from, &state->tester))
        return;
    state->is_awaited = false;
    state->is_dialable = has_passed;
    state->dialed_ms = net->self->now_ms;
    state->delay_ms = backoff_next_ms(&RETEST, has_passed ? 0 : state->delay_ms);
    if (!has_passed && fleet_pace(net->fleet, from) != PROFILE_LAN && net->fleet->is_outbound_only)
        state->delay_ms = REACHABILITY_SLOW_RETRY_MS;
    state->test_ms = net->self->now_ms + state->delay_ms;
    if (net->fleet->is_outbound_only != has_passed)
        return;
    net->fleet->is_outbound_only = !has_passed;
    fleet_renew(net->fleet);
    outbox_notice(&net->self->outbox, EFFECT_INFO,
                  has_passed ? "%s can connect to this node again"
                             : "%s cannot connect to this node, so this node keeps outbound connections open",
                  fleet_node_name(net->fleet, from));
}

// Picks a live peer that this node has dialled. Returns false if there is none.
static bool choose_tester(const struct net *net, struct node_id *ret_id)
{
    for (size_t i = 0; i < net->links.count; i++) {
        const struct link *link = net->links.items[i];
        if (link->is_open && !link->is_stalled && !link->is_inbound && !links_is_relayed(link) &&
            !node_id_equal(&link->node, &net->self->id) && fleet_is_counted(net->fleet, &link->node)) {
            *ret_id = link->node;
            return true;
        }
    }
    return false;
}

static void request_test(struct net *net)
{
    struct reachability *state = &net->reachability;
    if (net->self->now_ms < MAX_OF(state->test_ms, net->self->booted_ms + REACHABILITY_FIRST_MS))
        return;
    if (overload_backoff_ms(net->fleet->gossip) &&
        net->self->now_ms < MAX_OF(state->test_ms, net->self->booted_ms) + REACHABILITY_RETRY_MS_MAX)
        return; // a dial could time out for lack of CPU time
    if (state->is_awaited || !fleet_is_counted(net->fleet, &state->tester))
        state->tester = (struct node_id){0};
    state->is_awaited = false;
    if (state->is_dialable || (node_id_is_zero(&state->tester) && !choose_tester(net, &state->tester)))
        return;
    state->is_awaited = true;
    state->test_ms = net->self->now_ms + REACHABILITY_RETRY_MS;
    send_signal(net, &state->tester, MESSAGE_PATH_TEST);
}

// Opens a direct link to the node if there is none. An outbound-only node also gives it keepalives.
static void keep_link(struct net *net, const struct node_id *id)
{
    struct link *link = links_find_working(net, id, true);
    const uint64_t failed_ms = paths_get(net, id)->failed_ms;
    if (link && net->fleet->is_outbound_only) {
        link->is_kept = true;
        net->keepalive.trial_link = link->id;
    } else if (!link && (!failed_ms || net->self->now_ms - failed_ms >= REACHABILITY_RETRY_MS)) {
        paths_search(net, id, true);
    }
}

static void keep_home_relays(struct net *net)
{
    AUTO_FREE struct node_id *ids = NULL;
    const size_t count = relay_rank(net, &net->self->id, &ids);
    const struct members *members = gossip_members(net->fleet->gossip);
    const size_t wanted = net->self->profile == PROFILE_LAN ? REACHABILITY_RELAY_COUNT : MONITORS_COUNT;
    for (size_t i = 0, kept = 0; i < count && kept < wanted; i++) {
        if (fleet_is_outbound_only(net->fleet, &ids[i]) ||
            (kept && monitors_is_leaf(members, members_find(members, &ids[i]))))
            continue;
        kept++;
        keep_link(net, &ids[i]);
    }
}

bool reachability_review(struct net *net)
{
    const struct reachability *state = &net->reachability;
    const struct node_id *home = gossip_home(net->fleet->gossip);
    if (!fleet_is_out(net->fleet)) {
        doubt_kept_links(net);
        request_test(net);
        if (!node_id_is_zero(home))
            keep_link(net, home);
        else if (net->fleet->is_outbound_only)
            keep_home_relays(net);
    }
    if (!node_id_is_zero(home) && !links_find_working(net, home, true))
        return true;
    const bool may_test = net->links.count || !node_id_is_zero(&state->tester);
    return net->fleet->is_outbound_only || state->is_awaited || (!state->is_dialable && may_test);
}
