#include "node/core/fleet/transport/paths.h"

#include "gossip/gossip.h"
#include "gossip/members.h"
#include "gossip/overload.h"
#include "gossip/random.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/link_monitor.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/fleet/transport/relayed_links.h"
#include "node/core/fleet/transport/socket_budget.h"
#include "proto/base/backoff.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>

enum { ROUND_DIAL, ROUND_DIAL_BACK, ROUND_RELAY }; // the round in which each way starts at the latest

static const struct backoff REDIAL = {PATHS_REDIAL_MS, PATHS_REDIAL_MS_MAX};
static const struct backoff BUSY = {PATHS_STAGGER_MS, PATHS_BUSY_MS_MAX};

static timer_callback advance;

static void schedule_round(struct net *net, struct path *path, uint64_t at_ms)
{
    path->round_ms = at_ms;
    timer_start(&net->timers, &path->timer, at_ms, advance, net);
}

static void clear_queue(struct path *path)
{
    for (size_t i = 0; i < path->count; i++)
        buffer_deinit(&path->queue[i].body);
    free(path->queue);
    path->queue = NULL;
    path->count = path->capacity = path->queued_size = 0;
}

void paths_deinit(struct paths *paths)
{
    for (size_t i = 0; i < paths->count; i++) {
        clear_queue(paths->items[i]);
        free(paths->items[i]);
    }
    free(paths->items);
    *paths = (struct paths){0};
}

struct path *paths_find(const struct net *net, const struct node_id *node)
{
    size_t at;
    bool is_found =
        sorted_find(SORTED(net->paths.items, net->paths.count, sorted_pointers_by_node), node, &at);
    return is_found ? net->paths.items[at] : NULL;
}

struct path *paths_get(struct net *net, const struct node_id *node)
{
    struct paths *paths = &net->paths;
    size_t at;
    if (sorted_find(SORTED(paths->items, paths->count, sorted_pointers_by_node), node, &at))
        return paths->items[at];
    struct path *path = base_alloc(1, sizeof *path);
    path->node = *node;
    *SORTED_INSERT(paths->items, paths->count, paths->capacity, at) = path;
    return path;
}

static bool is_recent(const struct net *net, uint64_t at_ms, uint64_t within_ms)
{
    return at_ms && net->self->now_ms - at_ms < within_ms;
}

struct node_id paths_known_relay(const struct net *net, const struct node_id *node)
{
    const struct path *path = paths_find(net, node);
    struct node_id relay = {0};
    if (path && !node_id_is_zero(&path->via) && fleet_is_counted(net->fleet, &path->via))
        return path->via;
    (void)gossip_relay_hint(net->fleet->gossip, node, &relay);
    return relay;
}

// --- the three ways ---

// Returns the connection that this node is opening to `node`, or NULL.
static struct link *find_dial(const struct net *net, const struct node_id *node)
{
    LINKS_FOR_NODE (link, &net->links, LINK_BY_NODE, *node)
        if (links_is_dialing(link) && !link->is_test)
            return link;
    return NULL;
}

static uint64_t random_time_ms(struct net *net, uint64_t window_ms)
{
    return net->self->now_ms + 1 + random_below(&net->self->random, window_ms);
}

// Starts the search over at `at_ms`.
static void postpone(struct net *net, struct path *path, uint64_t at_ms)
{
    path->is_postponed = true;
    path->round = ROUND_DIAL;
    schedule_round(net, path, at_ms);
}

bool paths_is_busy(const struct net *net, const struct node_id *node)
{
    const struct path *path = paths_find(net, node);
    return path && net->self->now_ms < path->busy_until_ms;
}

// Returns false once the node has hung up so often that the other ways must be tried too.
static bool is_merely_busy(const struct net *net, const struct path *path)
{
    return path->busy_count <=
           (fleet_is_worker(net->fleet, &net->self->id) ? PATHS_WORKER_BUSY_COUNT_MAX : PATHS_BUSY_COUNT_MAX);
}

static void dial(struct net *net, struct path *path)
{
    path->is_postponed = false;
    if (find_dial(net, &path->node))
        return;
    if (net->self->now_ms < path->busy_until_ms) {
        if (is_merely_busy(net, path))
            postpone(net, path, path->busy_until_ms);
    } else if (!links_reserve_socket(net, &path->node)) {
        if (path->round == ROUND_DIAL) // later rounds go on with the other ways
            postpone(net, path, random_time_ms(net, SOCKET_BUDGET_IDLE_MS));
    } else if (links_dial(net, &path->node)) {
        path->dialed_ms = net->self->now_ms;
    }
}

// The request goes to the source of the node's last datagram, because a NAT forwards only that address.
static void request_dial_back(struct net *net, const struct path *path)
{
    static const uint8_t request = MESSAGE_DIAL_BACK_DATAGRAM;
    const struct members_node *member = gossip_find(net->fleet->gossip, &path->node);
    struct address address = member ? member->source : (struct address){0};
    if (address.ip_size || fleet_address(net->fleet, &path->node, &address))
        peers_send(net, &path->node, &address, bytes_of(&request, sizeof request));
}

void paths_on_dial_back(struct net *net, const struct node_id *from)
{
    struct path *path = paths_get(net, from);
    const struct link *link = links_find_working(net, from, true);
    stall_expect_message(net->fleet); // this is how an idle node finds out that it has no links
    // A link that has just opened has crossed the request. An older one may be dead at the other end.
    if ((link && is_recent(net, link->opened_ms, PATHS_ROUND_MS)) ||
        is_recent(net, path->requested_ms, PATHS_STAGGER_MS))
        return;
    path->requested_ms = net->self->now_ms;
    path->busy_until_ms = 0;
    dial(net, path);
}

static bool may_use_relay(const struct path *path)
{
    return FIND_BY(path->queue, path->count, is_direct, &(bool){false}) != NULL;
}

// Returns true if the node is only ever dialled: it is offline, or it is a clone of this node.
static bool is_dial_only(const struct net *net, const struct node_id *node)
{
    return node_id_equal(node, &net->self->id) || fleet_is_out(net->fleet) ||
           fleet_is_offline(net->fleet, node);
}

static void run_round(struct net *net, struct path *path)
{
    if (path->is_postponed)
        dial(net, path);
    if (path->is_postponed)
        return;
    const unsigned round = path->round++;
    path->tried_ms = net->self->now_ms;
    const bool is_slow = fleet_pace(net->fleet, &path->node) != PROFILE_LAN;
    const uint64_t stagger_ms = is_slow ? PATHS_SLOW_STAGGER_MS : PATHS_STAGGER_MS;
    path->round_ms =
        net->self->now_ms +
        overload_interval_ms(net->fleet->gossip, round < ROUND_RELAY ? stagger_ms : PATHS_ROUND_MS);
    const struct node_id relay = paths_known_relay(net, &path->node);
    if (round == ROUND_DIAL && !node_id_is_zero(&relay) && may_use_relay(path))
        (void)relay_open(net, &path->node, &relay);
    if (is_dial_only(net, &path->node))
        return;
    if (round >= ROUND_RELAY && path->unreachable_ms)
        net->paths.failing_until_ms = net->self->now_ms + PATHS_PAUSE_MS;
    if (is_slow && round == ROUND_RELAY) // the node may have failed, and its next probe is far off
        gossip_check(net->fleet->gossip, &path->node);
    if (!is_recent(net, path->dialed_ms, PATHS_STAGGER_MS))
        dial(net, path);
    const struct link *dialing = find_dial(net, &path->node);
    if (dialing && dialing->is_connected &&
        (round <= ROUND_RELAY || (socket_expects_crowd(net) && !path->failed_ms)))
        return; // the node accepts connections and is probably just busy
    const unsigned head_start = fleet_is_outbound_only(net->fleet, &path->node);
    if (!head_start && overload_postpones(net->fleet->gossip))
        return;
    if (round + head_start >= ROUND_DIAL_BACK)
        request_dial_back(net, path);
    // Probes have already searched for a relay to a suspect. Hundreds of nodes need not repeat that.
    const bool is_futile =
        socket_is_fleet_large(net) && fleet_state_of(net->fleet, &path->node) == FLEET_SUSPECT;
    if (round + head_start >= ROUND_RELAY && may_use_relay(path) && !is_futile)
        relay_search(net, path);
}

// --- the queue ---

bool paths_enqueue(struct net *net, const struct node_id *node, enum message_type type, struct bytes body,
                   bool is_direct)
{
    struct address address;
    if (!links_address(net, node, &address))
        return false;
    struct path *path = paths_get(net, node);
    if (path->queued_size + sizeof *path->queue + body.size > PATHS_QUEUE_SIZE_MAX) {
        clear_queue(path);
        return false;
    }
    if (!is_recent(net, path->tried_ms, PATHS_PAUSE_MS))
        path->unreachable_ms = path->relay_cursor = 0;
    if (fleet_is_offline(net->fleet, node))
        path->unreachable_ms = 0; // or a node would count as unreachable from the moment it returns
    else if (!is_direct && !path->unreachable_ms)
        path->unreachable_ms = net->self->now_ms;
    if (!path->count || (!is_direct && !may_use_relay(path))) {
        path->round = ROUND_DIAL;
        path->tried_ms = net->self->now_ms;
        schedule_round(net, path, net->self->now_ms);
        dial(net, path);
    }
    struct paths_message *message = APPEND(path->queue, path->count, path->capacity);
    *message = (struct paths_message){.type = type, .is_direct = is_direct, .queued_ms = net->self->now_ms};
    buffer_add(&message->body, body.data, body.size);
    path->queued_size += sizeof *message + body.size;
    return true;
}

void paths_search(struct net *net, const struct node_id *node, bool is_direct)
{
    static const uint8_t nothing = MESSAGE_PATH_NOTHING;
    const struct path *path = paths_find(net, node);
    bool is_searching = path && (is_direct ? path->count > 0 : may_use_relay(path));
    if (!is_searching && !links_find_working(net, node, is_direct))
        (void)paths_enqueue(net, node, MESSAGE_PATH, bytes_of(&nothing, sizeof nothing), is_direct);
}

// Removes the messages that have a working link, and those that have expired. An expired message is written
// to a stalled link if there is one, because the node may only be slow.
static void drain_queue(struct net *net, struct path *path)
{
    size_t kept = 0;
    for (size_t i = 0; i < path->count; i++) {
        struct paths_message message = path->queue[i];
        struct link *link = links_find_open(net, &path->node, message.is_direct);
        if ((!link || link->is_stalled) && net->self->now_ms - message.queued_ms <
                                               PATHS_QUEUE_MS + overload_backoff_ms(net->fleet->gossip)) {
            path->queue[kept++] = message;
            continue;
        }
        if (link)
            links_send_on(net, link, message.type, buffer_view(&message.body));
        path->queued_size -= sizeof message + message.body.size;
        buffer_deinit(&message.body);
    }
    path->count = kept;
    if (kept)
        return;
    clear_queue(path);
    timer_stop(&net->timers, &path->timer);
}

void paths_flush(struct net *net, const struct node_id *node)
{
    struct path *path = paths_find(net, node);
    if (!path)
        return;
    path->unreachable_ms = path->relay_cursor = 0;
    drain_queue(net, path);
}

void paths_reset(struct net *net, const struct node_id *node)
{
    struct path *path = paths_find(net, node);
    if (!path)
        return;
    clear_queue(path);
    path->unreachable_ms = path->failed_ms = path->redial_ms = path->redial_delay_ms = 0;
}

// --- links that open and close ---

// Closes this node's attempts that `winner` has made unnecessary. A dial that has connected is left to
// finish, because the other end may already be using it.
static void close_losers(struct net *net, const struct link *winner)
{
    LINKS_FOR_NODE (link, &net->links, LINK_BY_NODE, winner->node) {
        if (link->is_open || link->is_inbound || link->is_test)
            continue;
        // If both ends open a relayed link at once, each must not cancel the one that the other has accepted.
        bool is_needless = links_is_relayed(link) ? !links_is_relayed(winner) || !winner->is_inbound
                                                  : !links_is_relayed(winner) && !link->is_connected;
        if (is_needless)
            links_close(net, link);
    }
}

static void on_direct_open(struct net *net, struct path *path, const struct link *link)
{
    const struct link *dialing = find_dial(net, &path->node);
    bool is_dial_stuck =
        is_recent(net, path->failed_ms, PATHS_QUEUE_MS) || (dialing && !dialing->is_connected);
    if (!link->is_inbound)
        path->dialed_back_ms = 0;
    else if (is_dial_stuck && (path->count ? path->round > ROUND_DIAL_BACK : !node_id_is_zero(&path->via)))
        path->dialed_back_ms = net->self->now_ms;
    bool is_requested = is_recent(net, path->requested_ms, PATHS_QUEUE_MS) || !node_id_is_zero(&path->via);
    gossip_set_linked(net->fleet->gossip, &path->node, true);
    reachability_on_open(net, link, is_requested);
    path->busy_until_ms = path->busy_count = 0;
    path->via = (struct node_id){0};
    path->redial_ms = path->redial_delay_ms = 0;
}

void paths_redial(struct net *net, struct path *path)
{
    if (net->self->now_ms < path->redial_ms || links_find_working(net, &path->node, true))
        return;
    if (links_dial_count(net) >= PATHS_REDIAL_COUNT_MAX)
        return;
    path->redial_delay_ms = backoff_next_ms(&REDIAL, path->redial_delay_ms);
    path->redial_ms = net->self->now_ms + path->redial_delay_ms;
    dial(net, path);
}

void paths_on_answer(struct net *net, const struct node_id *node)
{
    struct path *path = paths_find(net, node);
    if (path && !path->call.answer_ms)
        path->call.answer_ms = net->self->now_ms;
}

void paths_on_open(struct net *net, struct link *link)
{
    struct path *path = paths_get(net, &link->node);
    if (links_is_relayed(link)) {
        path->via = net->paths.last_relay = link->via;
        if (link->is_inbound)
            path->redial_ms = 0; // the other end could not dial us, so dial back now
        paths_redial(net, path);
    } else if (!node_id_equal(&link->node, &net->self->id)) {
        on_direct_open(net, path, link);
    }
    close_losers(net, link);
    if (!links_is_relayed(link))
        path->failed_ms = 0;
    link_monitor_on_open(net, link);
    paths_on_answer(net, &link->node);
    paths_flush(net, &link->node);
}

void paths_on_closed(struct net *net, const struct link *link)
{
    struct path *path = paths_find(net, &link->node);
    if (!links_is_relayed(link) && link->is_open) {
        LINKS_FOR_NODE (relayed, &net->links, LINK_BY_RELAY, link->node)
            link_monitor_wake(net, relayed, net->self->now_ms); // which closes it
        keepalive_on_lost(net, link);
        gossip_set_linked(net->fleet->gossip, &link->node, links_find_open(net, &link->node, true) != NULL);
    }
    struct node_id hint;
    if (path && links_is_relayed(link) && !links_is_open(net, &link->node) &&
        gossip_relay_hint(net->fleet->gossip, &link->node, &hint))
        path->via =
            (struct node_id){0}; // nothing redials the node now, but probes notice when the route changes
    if (!path || !links_is_dialing(link))
        return;
    if (socket_was_peer_busy(net, link)) {
        path->busy_count = (uint8_t)(path->busy_count + is_merely_busy(net, path));
        // A worker backs off by a factor of four, because thousands may be waiting and it pays for each try.
        const unsigned step =
            fleet_is_worker(net->fleet, &net->self->id) ? 2U * path->busy_count - 1 : path->busy_count;
        path->busy_until_ms =
            random_time_ms(net, overload_interval_ms(net->fleet->gossip, backoff_after_ms(&BUSY, step)));
        if (path->count && is_merely_busy(net, path)) {
            postpone(net, path, path->busy_until_ms);
            return;
        }
    }
    path->failed_ms = net->self->now_ms;
    if (is_dial_only(net, &link->node) && !links_find_node(net, &link->node)) {
        clear_queue(path);
    } else if (path->count && path->round == ROUND_DIAL_BACK) { // a refused dial need not be waited for
        schedule_round(net, path, net->self->now_ms);
    }
}

// --- timers ---

static void advance(void *context, struct timeout *timer)
{
    struct net *net = context;
    struct path *path = CONTAINER_OF(timer, struct path, timer);
    if (net->self->now_ms >= path->round_ms) {
        drain_queue(net, path);
        if (path->count)
            run_round(net, path);
    }
    if (path->count)
        schedule_round(net, path, path->round_ms);
}

// --- for other modules and for users ---

uint64_t paths_unreachable_ms(const struct net *net, const struct node_id *node)
{
    const struct path *path = paths_find(net, node);
    if (!path || !path->unreachable_ms || !is_recent(net, path->tried_ms, PATHS_PAUSE_MS))
        return 0;
    return net->self->now_ms - path->unreachable_ms;
}

// Returns the relay that a message to the node would take, or zero.
static struct node_id expected_relay(const struct net *net, const struct node_id *node)
{
    if (node_id_equal(node, &net->self->id) || links_find_working(net, node, true))
        return (struct node_id){0};
    const struct members_node *member = gossip_find(net->fleet->gossip, node);
    if (member && monitors_is_hidden(member) && !net->fleet->is_outbound_only && !links_is_open(net, node))
        return (struct node_id){0}; // its monitor only passes on the request to dial back
    const struct node_id known = paths_known_relay(net, node);
    if (!node_id_is_zero(&known) || !net->fleet->is_outbound_only ||
        !fleet_is_outbound_only(net->fleet, node))
        return known;
    // Datagrams can pass between two firewalls, so probes do not show that a link needs a relay.
    AUTO_FREE struct node_id *ids = NULL;
    return relay_rank(net, node, &ids) ? ids[0] : known;
}

void paths_show(const struct net *net, struct control_member *member)
{
    const struct path *path = paths_find(net, &member->node);
    const struct node_id relay = expected_relay(net, &member->node);
    member->via = "";
    member->idle_bytes_per_day = member->self ? keepalive_idle_bytes_per_day(net) : 0;
    if (member->state != CONTROL_ALIVE && member->state != CONTROL_SUSPECT) {
        const bool is_hidden =
            member->state == CONTROL_DEAD && fleet_is_outbound_only(net->fleet, &member->node);
        member->path = is_hidden ? CONTROL_PATH_OUTBOUND_ONLY : CONTROL_PATH_UNKNOWN;
    } else if (!member->self && paths_unreachable_ms(net, &member->node) >= PATHS_QUEUE_MS) {
        member->path = CONTROL_PATH_UNREACHABLE;
    } else if (!node_id_is_zero(&relay)) {
        member->path = CONTROL_PATH_RELAYED;
        member->via = fleet_node_name(net->fleet, &relay);
    } else {
        // A node that has had to dial back needs a few seconds to test and announce that it is outbound-only.
        bool is_outbound_only = fleet_is_outbound_only(net->fleet, &member->node) ||
                                (path && is_recent(net, path->dialed_back_ms, PATHS_PAUSE_MS));
        member->path = is_outbound_only ? CONTROL_PATH_OUTBOUND_ONLY : CONTROL_PATH_DIRECT;
    }
}
