#include "node/core/fleet/transport/connection_limit.h"

#include "gossip/gossip.h"
#include "gossip/members.h"
#include "gossip/overload.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/fleet/transport/socket_budget.h"
#include "proto/base/address.h"
#include "proto/base/ids.h"
#include "proto/base/sorted_array.h"
#include "proto/transport/datagram_handshake_and_cipher.h"

#include <stdlib.h>
#include <string.h>

enum { SOURCE_SIZE_MAX = 8 }; // bytes in the network prefix of an IPv6 address

enum standing { STRANGER, WORKER, PEER }; // the best node that is known at a source

void connection_limit_deinit(struct connection_limit *limit)
{
    free(limit->sources);
    *limit = (struct connection_limit){0};
}

// --- sources ---

static uint64_t source_of(const struct address *address)
{
    return bytes_load(address->ip, MIN_OF((size_t)address->ip_size, (size_t)SOURCE_SIZE_MAX));
}

static uint64_t mark_of(const struct address *address, bool is_worker)
{
    return is_worker ? ~source_of(address) : source_of(address);
}

static void list_sources(struct net *net)
{
    struct connection_limit *limit = &net->callers;
    const struct members *members = gossip_members(net->fleet->gossip);
    limit->sources_until_ms = timer_next_second_ms(net->self->now_ms);
    limit->source_count = 0;
    for (size_t i = 0; i < members->all_count; i++) {
        const struct members_node *node = members->all[i];
        for (size_t k = 0; k <= node->address_count; k++)
            *APPEND(limit->sources, limit->source_count, limit->source_capacity) =
                mark_of(k < node->address_count ? &node->addresses[k] : &node->source, node->is_worker);
    }
    qsort(limit->sources, limit->source_count, sizeof *limit->sources, sorted_by_uint64);
}

static enum standing standing_of(struct net *net, const struct link *link)
{
    if (net->self->now_ms >= net->callers.sources_until_ms)
        list_sources(net);
    const struct sorted *sources = SORTED(net->callers.sources, net->callers.source_count, sorted_by_uint64);
    size_t at;
    if (sorted_find(sources, &(uint64_t){mark_of(&link->peer, false)}, &at))
        return PEER;
    return sorted_find(sources, &(uint64_t){mark_of(&link->peer, true)}, &at) ? WORKER : STRANGER;
}

// --- connections that have not spoken ---

static struct link *find_least_known(struct net *net)
{
    struct link *found = NULL;
    enum standing lowest = PEER;
    LINKS_FOR_POOL (link, &net->links, LINK_ACCEPTED) {
        const enum standing standing = standing_of(net, link);
        if (standing == STRANGER)
            return link;
        if (!found || standing < lowest) {
            found = link;
            lowest = standing;
        }
    }
    return found;
}

void connection_limit_accepted(struct net *net, struct link *link)
{
    const uint64_t source = source_of(&link->peer);
    struct link *oldest = NULL;
    size_t count = 0;
    LINKS_FOR_POOL (other, &net->links, LINK_ACCEPTED)
        if (source_of(&other->peer) == source && !count++)
            oldest = other;
    if (count > socket_share(net) / 4)
        links_close(net, oldest);
    else if (net->links.pools[LINK_ACCEPTED].count > socket_share(net))
        links_close(net, find_least_known(net));
}

// --- handshakes ---

static bool take_turn(struct net *net, struct rate_limiter *limiter, uint64_t cost_us)
{
    const struct gossip *gossip = net->fleet->gossip;
    const uint64_t burst_us = (uint64_t)CONNECTION_LIMIT_BURST_COUNT * CONNECTION_LIMIT_HANDSHAKE_US;
    return rate_limiter_consume(
        limiter, net->self->now_ms,
        (struct rate){overload_interval_ms(gossip, cost_us), overload_interval_ms(gossip, burst_us)});
}

static bool answer(struct net *net, struct link *link)
{
    link_table_move(&net->links, link, LINK_ANSWERED);
    return stream_accept(&link->stream) == 0;
}

static void serve_queue(void *context, struct timeout *timer)
{
    struct net *net = context;
    const struct link_list *queue = &net->links.pools[LINK_WAITING];
    while (queue->count && take_turn(net, &net->callers.queue_rate, CONNECTION_LIMIT_HANDSHAKE_US)) {
        struct link *link = queue->oldest;
        if (answer(net, link))
            links_write(net, link);
        else
            links_close(net, link);
    }
    if (queue->count)
        timer_start(&net->timers, timer, net->self->now_ms + CONNECTION_LIMIT_TURN_MS, serve_queue, net);
}

static size_t count_handshakes(const struct net *net, const struct address *address)
{
    const uint64_t source = source_of(address);
    size_t count = 0;
    for (enum link_pool pool = LINK_WAITING; pool <= LINK_ANSWERED; pool++)
        LINKS_FOR_POOL (link, &net->links, pool)
            count += source_of(&link->peer) == source;
    return count;
}

static bool is_queue_full(const struct net *net)
{
    const size_t waiting = net->links.pools[LINK_WAITING].count;
    return waiting + net->links.pools[LINK_ANSWERED].count >= socket_share(net) ||
           waiting * overload_interval_ms(net->fleet->gossip, CONNECTION_LIMIT_HANDSHAKE_US) / 1000 >=
               CONNECTION_LIMIT_WAIT_MS;
}

// Closes the handshake that has cost least or has probably been abandoned, if `link` has a better claim.
static bool displace_handshake(struct net *net, const struct link *link, bool is_peer)
{
    const struct link_list *pools = net->links.pools;
    struct link *rival = pools[LINK_WAITING].count ? pools[LINK_WAITING].newest : pools[LINK_ANSWERED].oldest;
    const bool outranks = is_peer && (rival->place.pool == LINK_WAITING || standing_of(net, rival) != PEER);
    if (!outranks && count_handshakes(net, &rival->peer) <= count_handshakes(net, &link->peer) + 1)
        return false;
    links_close(net, rival);
    return true;
}

bool connection_limit_called(struct net *net, struct link *link, bool is_worker)
{
    struct connection_limit *limit = &net->callers;
    const bool is_full = is_queue_full(net);
    if (!is_full && !net->links.pools[LINK_WAITING].count &&
        take_turn(net, &limit->queue_rate, CONNECTION_LIMIT_HANDSHAKE_US))
        return answer(net, link);
    const bool is_peer = !is_worker && standing_of(net, link) == PEER &&
                         take_turn(net, &limit->peer_rate, CONNECTION_LIMIT_HANDSHAKE_US);
    if (is_full) {
        limit->refused_ms = net->self->now_ms;
        if (!displace_handshake(net, link, is_peer))
            return false;
    }
    if (is_peer)
        return answer(net, link);
    link_table_move(&net->links, link, LINK_WAITING);
    timer_start(&net->timers, &limit->timer, net->self->now_ms + CONNECTION_LIMIT_TURN_MS, serve_queue, net);
    return true;
}

void connection_limit_authenticated(struct net *net, const struct link *link)
{
    struct link *oldest = NULL;
    size_t count = 1;
    LINKS_FOR_NODE (other, &net->links, LINK_BY_NODE, link->node) {
        if (!other->is_inbound || other == link)
            continue;
        count++;
        if (!oldest || other->used_ms < oldest->used_ms)
            oldest = other;
    }
    if (count > CONNECTION_LIMIT_PER_NODE)
        links_close(net, oldest);
    links_enforce_budget(net, link);
}

// The agreement is needed once per node, so forged requests cannot keep the rate used up.
bool connection_limit_admits_datagram(struct net *net, struct bytes packet)
{
    struct node_id id;
    if (packet.size <= sizeof id || packet.data[0] != DATAGRAM_QUESTION)
        return true;
    memcpy(&id, packet.data + 1, sizeof id);
    const struct peer_state *peer = peers_find(&net->peers, &id);
    return !peer || peer->datagram.has_secret || !fleet_is_worker(net->fleet, &id) ||
           take_turn(net, &net->callers.session_rate, CONNECTION_LIMIT_SESSION_US);
}
