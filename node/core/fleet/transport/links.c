#include "node/core/fleet/transport/links.h"

#include "crdt/node_directory.h"
#include "gossip/overload.h"
#include "gossip/random.h"
#include "node/core/effect.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/membership/join_sessions.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/link_monitor.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/fleet/transport/relayed_links.h"
#include "node/core/fleet/transport/socket_budget.h"

#include <stdlib.h>
#include <string.h>

static void link_free(struct link *link)
{
    stream_deinit(&link->stream);
    buffer_deinit(&link->requests);
    buffer_deinit(&link->replies);
    free(link);
}

void links_sweep(struct links *links)
{
    while (links->closed) {
        struct link *link = links->closed;
        links->closed = link->next_closed;
        link_free(link);
    }
}

void links_deinit(struct links *links)
{
    links_sweep(links);
    for (size_t i = 0; i < links->count; i++)
        link_free(links->items[i]);
    free(links->items);
    *links = (struct links){0};
}

struct link *links_find(const struct net *net, uint64_t id)
{
    struct link *link = link_table_after(&net->links, LINK_BY_ID, (struct link_key){.id = id - 1});
    return link && link->id == id ? link : NULL;
}

size_t links_dial_count(const struct net *net)
{
    const struct link_list *pools = net->links.pools;
    return pools[LINK_DIALING_PEER].count + pools[LINK_DIALING_WORKER].count + pools[LINK_TESTING].count;
}

// Of a node's links, the one with the highest preference is used.
static int preference(const struct link *link)
{
    enum { RELAY_OPENING, DIALING, STALLED, RELAYED, DIRECT, RELAYED_UNCONFIRMED };
    if (!link->is_open)
        return links_is_relayed(link) ? RELAY_OPENING : DIALING;
    if (link->is_stalled)
        return STALLED;
    return !links_is_relayed(link) ? DIRECT : link->unread_size ? RELAYED_UNCONFIRMED : RELAYED;
}

static struct link *find_best(const struct net *net, const struct node_id *node, bool is_direct)
{
    struct link *best = NULL;
    LINKS_FOR_NODE (link, &net->links, LINK_BY_NODE, *node) {
        if (link->is_test || (is_direct && links_is_relayed(link)))
            continue;
        bool is_better =
            !best || (preference(link) != preference(best) ? preference(link) > preference(best)
                                                           : link->received_ms > best->received_ms);
        if (is_better)
            best = link;
    }
    return best;
}

struct link *links_find_node(const struct net *net, const struct node_id *node)
{
    return find_best(net, node, false);
}

struct link *links_find_open(const struct net *net, const struct node_id *node, bool is_direct)
{
    struct link *link = find_best(net, node, is_direct);
    return link && link->is_open ? link : NULL;
}

struct link *links_find_working(const struct net *net, const struct node_id *node, bool is_direct)
{
    struct link *link = links_find_open(net, node, is_direct);
    return link && !link->is_stalled ? link : NULL;
}

void links_forget(struct net *net, struct link *link)
{
    struct links *links = &net->links;
    link_table_remove(links, link);
    timer_stop(&net->timers, &link->timer);
    if (link->is_joining)
        join_sessions_remove(net, link->id);
    link->next_closed = links->closed;
    links->closed = link;
    if (!link->is_test)
        paths_on_closed(net, link);
    else if (link->errand == LINK_RECALL)
        return;
    else if (link->errand == LINK_MESSAGES)
        reachability_on_test_closed(net, link);
    else if (link->stream.state == STREAM_OPEN)
        discovery_on_proof_end(net, &link->dialed, &link->stream.remote);
    else if (socket_was_peer_busy(net, link))
        net->paths.identify_ms = net->self->now_ms + random_below(&net->self->random, PATHS_BUSY_MS_MAX);
}

void links_close(struct net *net, struct link *link)
{
    if (links_is_relayed(link))
        relay_send_close(net, link);
    else
        outbox_stream(&net->self->outbox, EFFECT_STREAM_CLOSE, link->id, NULL, NULL);
    links_forget(net, link);
}

static struct link *add(struct net *net, uint64_t id, bool initiator, enum link_errand errand)
{
    struct link *link = base_alloc(1, sizeof *link);
    struct stream_options options = {
        .initiator = initiator, .purpose = STREAM_PEER, .fleet = net->self->fleet};
    memcpy(options.identity.b, net->self->datagram_secret, sizeof options.identity.b);
    random_fill(&net->self->random, options.ephemeral.b, sizeof options.ephemeral.b);
    options.tag[0] = fleet_is_worker(net->fleet, &net->self->id) ? LINKS_WORKER_TAG : 0;
    options.tag[1] = (uint8_t)errand;
    link->id = id;
    link->errand = errand;
    link->is_inbound = !initiator;
    link->opened_ms = link->used_ms = link->message_ms = net->self->now_ms;
    stream_init(&link->stream, &options);
    link_table_add(&net->links, link);
    link_table_move(&net->links, link, initiator ? LINK_DIALING_PEER : LINK_ACCEPTED);
    link_monitor_watch(net, link);
    return link;
}

struct link *links_add(struct net *net, uint64_t id, bool initiator)
{
    return add(net, id, initiator, LINK_MESSAGES);
}

void links_touch(struct net *net, struct link *link)
{
    link->used_ms = net->self->now_ms;
    if (link->place.pool == LINK_PEER || link->place.pool == LINK_WORKER)
        link_table_move(&net->links, link, socket_open_pool(net, &link->node));
}

void links_set_open(struct net *net, struct link *link, const struct node_id *node)
{
    link->is_open = true;
    link->node = *node;
    if (!node_id_is_zero(node))
        link_table_index(&net->links, link, LINK_BY_NODE);
    link_table_move(&net->links, link, links_is_relayed(link) ? LINK_RELAYED : socket_open_pool(net, node));
    link_monitor_watch(net, link);
}

void links_write(struct net *net, struct link *link)
{
    struct buffer *output = stream_output(&link->stream);
    if (!output->size || !link->is_connected)
        return;
    links_touch(net, link);
    if (links_is_relayed(link)) {
        relay_write(net, link, buffer_view(output));
    } else {
        link->unread_size += output->size;
        outbox_stream(&net->self->outbox, EFFECT_STREAM_SEND, link->id, NULL, output);
    }
    buffer_deinit(output); // a busy link never closes, and would keep the memory of its largest frame
}

static size_t backlog_size(const struct net *net, const struct link *link)
{
    const struct link *carrier = links_is_relayed(link) ? find_best(net, &link->via, true) : NULL;
    return MAX_OF(link->unread_size, carrier ? carrier->unread_size : 0);
}

bool links_is_full(const struct net *net, const struct link *link)
{
    return backlog_size(net, link) >= LIMIT_STREAM_BURST_SIZE;
}

size_t links_unread_size(const struct net *net, const struct node_id *node)
{
    const struct link *link = links_find_node(net, node);
    return link ? backlog_size(net, link) : 0;
}

bool links_is_congested(const struct net *net, const struct node_id *node)
{
    const struct path *path = paths_find(net, node);
    return (path ? path->queued_size : 0) + links_unread_size(net, node) >= LINKS_FLOOD_BYTES;
}

void links_drained(struct net *net, uint64_t id)
{
    struct link *link = links_find(net, id);
    if (link)
        link->unread_size = 0;
}

uint64_t links_next_id(struct net *net)
{
    net->links.next_id = net->links.next_id ? net->links.next_id + 2 : 1;
    return net->links.next_id;
}

static struct link *open_at(struct net *net, const struct node_id *node, const struct address *address,
                            enum link_errand errand)
{
    struct link *link = add(net, links_next_id(net), true, errand);
    link->node = *node;
    link->dialed = *address;
    link_table_index(&net->links, link, LINK_BY_NODE);
    link_table_move(&net->links, link, socket_dial_pool(net, node));
    outbox_stream(&net->self->outbox, EFFECT_STREAM_OPEN, link->id, address, NULL);
    return link;
}

bool links_address(const struct net *net, const struct node_id *node, struct address *ret_address)
{
    if (node_id_equal(node, &net->self->id)) {
        *ret_address = net->fleet->clone.address;
        return true;
    }
    return !fleet_is_out(net->fleet) && directory_find(&net->self->directory, node) &&
           fleet_address(net->fleet, node, ret_address);
}

static void open_test(struct net *net, const struct node_id *node, const struct address *address,
                      enum link_errand errand)
{
    // Workers get half of the sockets for tests.
    if (net->links.pools[LINK_TESTING].count >= socket_share(net) >> fleet_is_worker(net->fleet, node))
        return;
    struct link *link = open_at(net, node, address, errand);
    link->is_test = true;
    link_table_move(&net->links, link, LINK_TESTING);
}

void links_test(struct net *net, const struct node_id *node, const struct address *address)
{
    open_test(net, node, address, LINK_MESSAGES);
}

void links_recall(struct net *net, const struct node_id *node)
{
    struct address address;
    if (links_address(net, node, &address))
        open_test(net, node, &address, LINK_RECALL);
}

struct link *links_dial(struct net *net, const struct node_id *node)
{
    struct address address;
    return links_address(net, node, &address) ? open_at(net, node, &address, LINK_MESSAGES) : NULL;
}

void links_connect(struct net *net, const struct node_id *node, const struct address *address)
{
    const struct link *link = links_find_node(net, node);
    const bool has_link =
        link && (link->is_open || (link->is_connected && address_equal(&link->dialed, address)));
    if (!has_link && !paths_is_busy(net, node) && !fleet_is_out(net->fleet) &&
        directory_find(&net->self->directory, node))
        (void)open_at(net, node, address, LINK_MESSAGES);
}

void links_identify(struct net *net, const struct address *address)
{
    if (net->self->now_ms < net->paths.identify_ms)
        return;
    LINKS_FOR_POOL (link, &net->links, LINK_TESTING)
        if (address_equal(&link->dialed, address))
            return;
    open_test(net, &(struct node_id){0}, address, LINK_IDENTIFY);
}

void links_enqueue(struct buffer *queue, uint8_t type, struct bytes body)
{
    buffer_add_u8(queue, type);
    buffer_add_blob(queue, body);
}

void links_send_on(struct net *net, struct link *link, enum message_type type, struct bytes body)
{
    int outcome = stream_send(&link->stream, (uint8_t)type, body);
    assert(outcome != STREAM_TOO_LARGE); // a broken stream is closed by the code that is reading it
    links_write(net, link);
    link_monitor_on_sent(net, link, type, body.size);
}

static bool send(struct net *net, const struct node_id *node, enum message_type type, struct bytes body,
                 bool is_direct)
{
    if (body.size > LIMIT_STREAM_FRAME_SIZE_MAX)
        return false;
    struct link *link = links_find_working(net, node, is_direct);
    if (link)
        links_send_on(net, link, type, body);
    else if (!paths_enqueue(net, node, type, body, is_direct))
        return false;
    net->self->metrics.sent_bytes[metrics_class_of((uint8_t)type)] += body.size;
    return true;
}

bool links_may_send(const struct net *net, const struct node_id *node, enum message_type type)
{
    const struct node_id *self = &net->self->id;
    return node_id_equal(node, self) || !message_is_known((uint8_t)type) ||
           (worker_rule_to(net->fleet, node, (uint8_t)type) != WORKER_REFUSED &&
            worker_rule_from(net->fleet, self, WORKER_MESSAGE, (uint8_t)type) != WORKER_REFUSED);
}

bool links_send(struct net *net, const struct node_id *node, enum message_type type, struct bytes body)
{
    if (!links_may_send(net, node, type))
        return false;
    stall_on_sent(net->fleet, type);
    return send(net, node, type, body, false);
}

bool links_send_record(struct net *net, const struct node_id *node, enum message_type type,
                       struct bytes envelope)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    message_list_encode(&envelope, 1, &body);
    return links_send(net, node, type, buffer_view(&body));
}

bool links_send_direct(struct net *net, const struct node_id *node, enum message_type type, struct bytes body)
{
    return send(net, node, type, body, true);
}

void links_send_probe(struct net *net, const struct node_id *node, struct bytes packet)
{
    const struct node_id relay = paths_known_relay(net, node);
    if (!socket_is_fleet_large(net) || links_is_open(net, node) || !node_id_is_zero(&relay))
        (void)links_send(net, node, MESSAGE_PROBE, packet);
    else if (!overload_postpones(net->fleet->gossip) &&
             net->links.pools[socket_dial_pool(net, node)].count < LINKS_PROBE_DIAL_COUNT_MAX &&
             links_may_send(net, node, MESSAGE_PROBE))
        (void)links_send_direct(net, node, MESSAGE_PROBE, packet);
}

bool links_is_open(const struct net *net, const struct node_id *node)
{
    return links_find_open(net, node, false) != NULL;
}

bool links_reserve_socket(struct net *net, const struct node_id *node)
{
    struct link *victim = NULL;
    const bool has_socket = socket_reserve(net, node, &victim);
    if (victim)
        links_close(net, victim);
    return has_socket;
}

void links_enforce_budget(struct net *net, const struct link *link)
{
    struct link *victim = links_is_relayed(link) ? NULL : socket_find_excess(net, link);
    if (victim)
        links_close(net, victim);
}
