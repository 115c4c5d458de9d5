#include "node/core/fleet/transport/relayed_links.h"

#include "gossip/gossip.h"
#include "gossip/members.h"
#include "gossip/random.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/net.h"

#include <stdlib.h>
#include <string.h>

// --- choosing a relay ---

enum relay_evidence { // best first
    WORKED_FOR_NODE,
    MONITOR, // of a hidden node, which keeps a link to it (gossip/monitors.h)
    WORKED_FOR_OTHERS,
    JUST_HEARD,
    HAS_LINK,
    UNTRIED,
    SLOW,
    OUTBOUND_ONLY,
    DIAL_FAILED,
};

struct candidate {
    struct node_id id;
    enum relay_evidence evidence;
    uint64_t order; // among candidates with the same evidence, the lowest is first
};

static enum relay_evidence evidence_for(const struct net *net, const struct node_id *id,
                                        const struct node_id *node)
{
    const struct path *path = paths_find(net, id);
    const struct node_id to_node = paths_known_relay(net, node), to_id = paths_known_relay(net, id);
    const struct link *link = links_find_working(net, id, true);
    const struct members *members = gossip_members(net->fleet->gossip);
    const struct members_node *target = members_find(members, node);
    const bool is_monitor = target && monitors_is_hidden(target) && monitors_include(target, id);
    // A monitor gets another chance, because the other nodes look for a hidden node there first.
    const bool has_failed =
        path && path->failed_ms && (!is_monitor || net->self->now_ms - path->failed_ms < PATHS_REDIAL_MS_MAX);
    if (!link && (has_failed || !node_id_is_zero(&to_id)))
        return DIAL_FAILED;
    if (node_id_equal(&to_node, id))
        return WORKED_FOR_NODE;
    if (is_monitor)
        return MONITOR;
    if (monitors_is_leaf(members, members_find(members, id)))
        return fleet_is_outbound_only(net->fleet, id) ? OUTBOUND_ONLY : SLOW;
    if (node_id_equal(&net->paths.last_relay, id) && !node_id_equal(node, &net->self->id))
        return WORKED_FOR_OTHERS;
    if (fleet_is_outbound_only(net->fleet, id))
        return OUTBOUND_ONLY;
    if (fleet_is_outbound_only(net->fleet, node))
        return UNTRIED; // leave the order to the hash, by which that node has chosen its relays
    const uint64_t heard_ms = MAX_OF(link ? link->received_ms : 0, path ? path->heard_ms : 0);
    if (heard_ms && net->self->now_ms - heard_ms < RELAY_HEARD_MS)
        return JUST_HEARD;
    return link ? HAS_LINK : UNTRIED;
}

static struct candidate describe(const struct net *net, const struct node_id *id, const struct node_id *node)
{
    const struct node_id pair[] = {*node, *id};
    const struct hash hash = hash_tagged("katydid/1 relay", bytes_of(pair, sizeof pair));
    struct candidate candidate = {*id, evidence_for(net, id, node), bytes_load(hash.b, sizeof(uint64_t))};
    const struct path *path = paths_find(net, id);
    if (candidate.evidence == DIAL_FAILED)
        candidate.order = path ? path->failed_ms : 0; // these take turns
    return candidate;
}

static int compare_candidates(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    if (a->evidence != b->evidence)
        return a->evidence < b->evidence ? -1 : 1;
    if (a->order != b->order)
        return a->order < b->order ? -1 : 1;
    return memcmp(&a->id, &b->id, sizeof a->id);
}

size_t relay_rank(const struct net *net, const struct node_id *node, struct node_id **ret_ids)
{
    const struct members *members = gossip_members(net->fleet->gossip);
    AUTO_FREE struct candidate *candidates = base_alloc(members->count, sizeof *candidates);
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        const struct node_id *id = &members->nodes[i]->id;
        if (!node_id_equal(id, &net->self->id) && !node_id_equal(id, node) &&
            fleet_is_counted(net->fleet, id) && !fleet_is_worker(net->fleet, id))
            candidates[count++] = describe(net, id, node);
    }
    qsort(candidates, count, sizeof *candidates, compare_candidates);
    *ret_ids = base_alloc(count + 1, sizeof **ret_ids);
    for (size_t i = 0; i < count; i++)
        (*ret_ids)[i] = candidates[i].id;
    return count;
}

void relay_search(struct net *net, struct path *path)
{
    AUTO_FREE struct node_id *ids = NULL;
    const size_t count = relay_rank(net, &path->node, &ids);
    if (!count)
        return;
    (void)relay_open(net, &path->node, &ids[0]);
    // A relay that has worked before gets one round to itself.
    if (!path->relay_cursor++ && evidence_for(net, &ids[0], &path->node) <= WORKED_FOR_OTHERS)
        return;
    path->relay_cursor--;
    for (size_t i = 0; i < RELAY_SEARCH_WIDTH; i++)
        (void)relay_open(net, &path->node, &ids[path->relay_cursor++ % count]);
}

// --- the ends of a link ---

static struct link *add_link(struct net *net, const struct node_id *far, const struct node_id *via,
                             uint64_t channel, bool is_caller)
{
    assert(!node_id_equal(via, far) && !node_id_equal(via, &net->self->id));
    struct link *link = links_add(net, links_next_id(net), is_caller);
    link->far = *far;
    link->via = *via;
    link->channel = channel;
    link->is_connected = true;
    link_table_index(&net->links, link, LINK_BY_RELAY);
    link_table_move(&net->links, link, LINK_RELAY_OPENING);
    return link;
}

struct link *relay_open(struct net *net, const struct node_id *node, const struct node_id *via)
{
    size_t count = 0;
    LINKS_FOR_POOL (link, &net->links, LINK_RELAY_OPENING) {
        if (link->is_inbound)
            continue;
        if (++count == RELAY_HANDSHAKE_COUNT_MAX ||
            (node_id_equal(&link->far, node) && node_id_equal(&link->via, via)))
            return NULL;
    }
    struct link *link = add_link(net, node, via, random_u64(&net->self->random), true);
    link->node = *node;
    link_table_index(&net->links, link, LINK_BY_NODE);
    links_write(net, link);
    return link;
}

// Sends a message over a direct link. Closing a relayed link is not worth opening a direct one.
static void send_direct(struct net *net, const struct node_id *to, enum message_relay_kind kind,
                        struct bytes body)
{
    if (kind != MESSAGE_RELAY_CLOSE || links_find_working(net, to, true))
        (void)links_send_direct(net, to, MESSAGE_RELAY, body);
}

static void send_via(struct net *net, const struct node_id *via, const struct message_relay *message)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    message_relay_encode(message, &body);
    send_direct(net, via, message->kind, buffer_view(&body));
}

static struct message_relay message_for(const struct net *net, const struct link *link,
                                        enum message_relay_kind kind)
{
    return (struct message_relay){.to = link->far,
                                  .from = net->self->id,
                                  .channel = link->channel,
                                  .is_caller = !link->is_inbound,
                                  .kind = kind};
}

void relay_write(struct net *net, struct link *link, struct bytes output)
{
    const bool is_first = link->stream.state == STREAM_CALLING;
    struct message_relay message = message_for(net, link, is_first ? MESSAGE_RELAY_OPEN : MESSAGE_RELAY_DATA);
    for (size_t at = 0; at < output.size; at += MESSAGE_RELAY_SIZE_MAX) {
        message.bytes = bytes_of(output.data + at, MIN_OF(output.size - at, (size_t)MESSAGE_RELAY_SIZE_MAX));
        send_via(net, &link->via, &message);
    }
}

void relay_send_close(struct net *net, const struct link *link)
{
    const struct message_relay message = message_for(net, link, MESSAGE_RELAY_CLOSE);
    send_via(net, &link->via, &message);
}

struct link *relay_accept(struct net *net, const struct node_id *via, const struct message_relay *message)
{
    for (struct link *link =
             link_table_after(&net->links, LINK_BY_RELAY, (struct link_key){*via, message->channel, 0});
         link && link->channel == message->channel; link = link_table_next(&net->links, LINK_BY_RELAY, link))
        if (link->is_inbound == message->is_caller && node_id_equal(&link->far, &message->from))
            return link;
    size_t handshake_count = 0;
    LINKS_FOR_POOL (link, &net->links, LINK_RELAY_OPENING)
        handshake_count += link->is_inbound && node_id_equal(&link->via, via);
    if (message->kind == MESSAGE_RELAY_OPEN && message->is_caller &&
        handshake_count < RELAY_HANDSHAKE_COUNT_MAX)
        return add_link(net, &message->from, via, message->channel, false);
    if (message->kind != MESSAGE_RELAY_CLOSE)
        relay_send_close(net, &(struct link){.far = message->from,
                                             .via = *via,
                                             .channel = message->channel,
                                             .is_inbound = message->is_caller});
    return NULL;
}

// --- the relay ---

void relay_forward(struct net *net, const struct node_id *from, const struct message_relay *message,
                   struct bytes body)
{
    if (node_id_equal(&message->from, from) && !node_id_equal(&message->to, from) &&
        fleet_is_counted(net->fleet, &message->to) && !fleet_is_worker(net->fleet, &net->self->id))
        send_direct(net, &message->to, message->kind, body);
}
