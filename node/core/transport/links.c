#include "node/core/transport/links.h"

#include "crdt/node_directory.h"
#include "gossip/random.h"
#include "node/core/effect.h"
#include "node/core/join/join_sessions.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/state/outbox.h"
#include "node/core/state/self.h"
#include "node/core/transport/net.h"

#include <stdlib.h>
#include <string.h>

static void link_free(struct link *link)
{
    stream_deinit(&link->stream);
    buffer_deinit(&link->waiting);
    buffer_deinit(&link->requests);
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
    for (size_t i = 0; i < net->links.count; i++)
        if (net->links.items[i]->id == id)
            return net->links.items[i];
    return NULL;
}

bool links_is_detour(const struct link *link)
{
    return !node_id_is_zero(&link->via);
}

// Returns the best link to a node: open links first, then the one that most recently received data.
static struct link *find_best(const struct net *net, const struct node_id *node, bool is_direct)
{
    struct link *best = NULL;
    for (size_t i = 0; i < net->links.count; i++) {
        struct link *link = net->links.items[i];
        if (!node_id_equal(&link->node, node) || (is_direct && links_is_detour(link)))
            continue;
        bool is_better =
            !best || (link->is_open != best->is_open ? link->is_open : link->received_ms > best->received_ms);
        if (is_better)
            best = link;
    }
    return best;
}

struct link *links_find_node(const struct net *net, const struct node_id *node)
{
    return find_best(net, node, false);
}

void links_forget(struct net *net, struct link *link)
{
    struct links *links = &net->links;
    for (size_t i = 0; i < links->count; i++)
        if (links->items[i] == link)
            links->items[i] = links->items[--links->count];
    if (link->is_joining)
        join_sessions_remove(net, link->id);
    link->next_closed = links->closed;
    links->closed = link;
}

void links_close(struct net *net, struct link *link)
{
    if (!links_is_detour(link))
        outbox_stream(&net->self->outbox, EFFECT_STREAM_CLOSE, link->id, NULL, (struct bytes){0});
    links_forget(net, link);
}

struct link *links_add(struct net *net, uint64_t id, bool initiator)
{
    struct link *link = base_alloc(1, sizeof *link);
    struct stream_options options = {
        .initiator = initiator, .purpose = STREAM_PEER, .fleet = net->self->fleet};
    memcpy(options.identity.b, net->self->datagram_secret, sizeof options.identity.b);
    random_fill(&net->self->random, options.ephemeral.b, sizeof options.ephemeral.b);
    link->id = id;
    link->is_inbound = !initiator;
    link->opened_ms = link->used_ms = net->self->now_ms;
    stream_init(&link->stream, &options);
    *APPEND(net->links.items, net->links.count, net->links.capacity) = link;
    return link;
}

// Sends the output of a relayed link to the relay node, split into messages of the maximum size.
static void write_detour(struct net *net, struct link *link, struct bytes output)
{
    struct message_detour detour = {
        .to = link->far, .from = net->self->id, .channel = link->channel, .is_caller = !link->is_inbound};
    for (size_t at = 0; at < output.size; at += MESSAGE_DETOUR_SIZE_MAX) {
        CLEANUP(buffer_deinit) struct buffer body = {0};
        detour.bytes = bytes_of(output.data + at, MIN_OF(output.size - at, (size_t)MESSAGE_DETOUR_SIZE_MAX));
        message_detour_encode(&detour, &body);
        (void)links_send_direct(net, &link->via, MESSAGE_DETOUR, buffer_view(&body));
    }
}

void links_write(struct net *net, struct link *link)
{
    struct buffer *output = stream_output(&link->stream);
    if (!output->size || !link->is_connected)
        return;
    link->used_ms = net->self->now_ms;
    if (!link->unanswered_ms)
        link->unanswered_ms = net->self->now_ms;
    link->unread_size += output->size;
    if (links_is_detour(link))
        write_detour(net, link, buffer_view(output));
    else
        outbox_stream(&net->self->outbox, EFFECT_STREAM_SEND, link->id, NULL, buffer_view(output));
    buffer_clear(output);
}

bool links_is_full(const struct net *net, const struct link *link)
{
    const struct link *carrier = links_is_detour(link) ? find_best(net, &link->via, true) : link;
    return carrier && carrier->unread_size >= LIMIT_STREAM_BURST_SIZE;
}

size_t links_unread_size(const struct net *net, const struct node_id *node)
{
    const struct link *link = links_find_node(net, node);
    const struct link *carrier = link && links_is_detour(link) ? find_best(net, &link->via, true) : link;
    return carrier ? carrier->unread_size : 0;
}

bool links_is_congested(const struct net *net, const struct node_id *node)
{
    const struct link *link = links_find_node(net, node);
    return link && link->waiting.size + links_unread_size(net, node) >= LINKS_FLOOD_BYTES;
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

static struct link *open_at(struct net *net, const struct node_id *node, const struct address *address)
{
    struct link *link = links_add(net, links_next_id(net), true);
    link->node = *node;
    outbox_stream(&net->self->outbox, EFFECT_STREAM_OPEN, link->id, address, (struct bytes){0});
    return link;
}

static struct link *open_link(struct net *net, const struct node_id *node)
{
    struct address address;
    if (node_id_equal(node, &net->self->id))
        return open_at(net, node, &net->fleet->clone.address);
    if (fleet_is_out(net->fleet) || !fleet_address(net->fleet, node, &address) ||
        !directory_find(&net->self->directory, node))
        return NULL;
    return open_at(net, node, &address);
}

void links_connect(struct net *net, const struct node_id *node, const struct address *address)
{
    if (!links_is_open(net, node) && !fleet_is_out(net->fleet) && directory_find(&net->self->directory, node))
        (void)open_at(net, node, address);
}

void links_enqueue(struct buffer *queue, uint8_t type, struct bytes body)
{
    buffer_add_u8(queue, type);
    buffer_add_u32(queue, (uint32_t)body.size);
    buffer_add(queue, body.data, body.size);
}

// Sends a message on `link`, or on a new link if `link` is NULL.
static bool send(struct net *net, struct link *link, const struct node_id *node, enum message_type type,
                 struct bytes body)
{
    if (!link)
        link = open_link(net, node);
    if (!link || body.size > LIMIT_STREAM_FRAME_SIZE_MAX)
        return false;
    net->self->metrics.sent_bytes[metrics_class_of((uint8_t)type)] += body.size;
    if (link->is_open) {
        int outcome = stream_send(&link->stream, (uint8_t)type, body);
        assert(outcome == 0 || outcome == STREAM_EXHAUSTED);
        links_write(net, link);
        return true;
    }
    links_enqueue(&link->waiting, (uint8_t)type, body);
    if (link->waiting.size <= LINKS_WAITING_BYTES_MAX)
        return true;
    links_close(net, link);
    return false;
}

bool links_send(struct net *net, const struct node_id *node, enum message_type type, struct bytes body)
{
    return send(net, links_find_node(net, node), node, type, body);
}

bool links_send_direct(struct net *net, const struct node_id *node, enum message_type type, struct bytes body)
{
    return send(net, find_best(net, node, true), node, type, body);
}

bool links_is_open(const struct net *net, const struct node_id *node)
{
    const struct link *link = links_find_node(net, node);
    return link && link->is_open;
}

void links_tick(struct net *net)
{
    for (size_t i = net->links.count; i-- > 0;) {
        struct link *link = net->links.items[i];
        bool is_half_open = !link->is_open && net->self->now_ms - link->opened_ms > LIMIT_HANDSHAKE_MS;
        // A relayed link has no TCP connection of its own that would report a dead peer, so it needs a
        // timeout.
        bool is_cut_off = links_is_detour(link) && link->unanswered_ms &&
                          net->self->now_ms - link->unanswered_ms > LINKS_DETOUR_SILENT_MS;
        if (is_half_open || is_cut_off || net->self->now_ms - link->used_ms > LINKS_IDLE_MS)
            links_close(net, link);
    }
}
