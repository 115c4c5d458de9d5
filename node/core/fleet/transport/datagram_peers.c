#include "node/core/fleet/transport/datagram_peers.h"

#include "crdt/directory_node.h"
#include "crdt/node_directory.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "gossip/overload.h"
#include "gossip/random.h"
#include "gossip/roster.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/net.h"
#include "proto/base/sorted_array.h"
#include "proto/transport/datagram_handshake_and_cipher.h"

#include <stdlib.h>
#include <string.h>

static timer_callback repeat_requests;

void peers_init(struct net *net, const uint8_t secret[32])
{
    struct peers *peers = &net->peers;
    struct datagram_local_options local = {.fleet = net->self->fleet, .id = net->self->id};
    memcpy(local.secret.b, secret, sizeof local.secret.b);
    random_fill(&net->self->random, &local.session, sizeof local.session);
    random_fill(&net->self->random, &local.index_base, sizeof local.index_base);
    datagram_local_init(&peers->local, &local);
    peers->first_ms = net->self->now_ms + PEERS_FIRST_MS;
    timer_start(&net->timers, &peers->retry_timer, net->self->now_ms, repeat_requests, net);
}

// Reseeds the random generator with the current time. Otherwise a machine resumed twice from one memory
// snapshot would reuse session ids and nonces.
void peers_renew(struct net *net)
{
    struct datagram_session session;
    uint8_t seed[32 + 8];
    random_fill(&net->self->random, seed, 32);
    bytes_store((uint64_t)net->self->clock.system_ms, seed + 32, 8);
    const struct hash drawn = hash_tagged("katydid/1 woken", bytes_of(seed, sizeof seed));
    random_init(&net->self->random, drawn.b);
    random_fill(&net->self->random, &session, sizeof session);
    datagram_local_renew(&net->peers.local, &session);
}

static void peer_free(struct peer_state *peer)
{
    for (size_t i = 0; i < peer->waiting_count; i++)
        buffer_deinit(&peer->waiting[i]);
    free(peer);
}

void peers_deinit(struct peers *peers)
{
    for (size_t i = 0; i < peers->count; i++)
        peer_free(peers->items[i]);
    free(peers->items);
    datagram_local_deinit(&peers->local);
    *peers = (struct peers){0};
}

struct peer_state *peers_find(const struct peers *peers, const struct node_id *id)
{
    struct datagram_peer *peer = datagram_local_find(&peers->local, id);
    return peer ? CONTAINER_OF(peer, struct peer_state, datagram) : NULL;
}

bool peers_pair_key(void *context, const struct node_id *id, bool is_sending, struct hash *ret_key)
{
    struct peers *peers = context;
    struct peer_state *peer = peers_find(peers, id);
    uint8_t key[DATAGRAM_KEY_SIZE];
    if (!peer)
        return false;
    datagram_local_key(&peers->local, &peer->datagram, NULL,
                       is_sending ? DATAGRAM_SENDING : DATAGRAM_RECEIVING, key);
    *ret_key = hash_tagged("katydid/1 probe proof", bytes_of(key, sizeof key));
    return true;
}

static void drop_peer(struct peers *peers, size_t at)
{
    datagram_local_remove(&peers->local, &peers->items[at]->datagram);
    peer_free(peers->items[at]);
    peers->items[at] = peers->items[--peers->count];
}

static void add_peer(struct net *net, const struct directory_node *node)
{
    struct peers *peers = &net->peers;
    struct peer_state *peer = base_alloc(1, sizeof *peer);
    if (datagram_local_add(&peers->local, &peer->datagram, &node->id, &node->datagram_key))
        *APPEND(peers->items, peers->count, peers->capacity) = peer;
    else
        free(peer);
}

bool peers_update(struct net *net)
{
    struct peers *peers = &net->peers;
    if (peers->directory_generation == net->self->directory.generation)
        return false;
    peers->directory_generation = net->self->directory.generation;
    for (size_t i = peers->count; i-- > 0;) {
        const struct directory_node *node =
            directory_find(&net->self->directory, &peers->items[i]->datagram.id);
        if (!node || node->is_revoked || !node->has_keys || fleet_is_stranger(net->fleet, &node->id) ||
            memcmp(&node->datagram_key, &peers->items[i]->datagram.key, sizeof node->datagram_key) != 0)
            drop_peer(peers, i);
    }
    for (const struct directory_node *node = NULL; (node = directory_next(&net->self->directory, node));)
        if (node->has_keys && !node->is_revoked && !node_id_equal(&node->id, &net->self->id) &&
            !peers_find(peers, &node->id) && !fleet_is_stranger(net->fleet, &node->id))
            add_peer(net, node);
    return true;
}

void peers_send_packet(struct net *net, const struct address *to, const struct buffer *packet)
{
    if (packet->size) {
        outbox_datagram(&net->self->outbox, to, buffer_view(packet));
        net->self->metrics.sent_bytes[METRICS_MEMBERSHIP] += packet->size;
    }
}

void peers_request_authority(struct net *net, const struct node_id *node)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    const struct authority_log_head head = authority_log_get_head(&net->self->authority);
    buffer_add_u64(&body, net->self->authority.has_fork ? 1 : head.number + 1);
    // Our last entry lets the peer notice a fork.
    buffer_add_u64(&body, head.number);
    buffer_add(&body, &head.id, sizeof head.id);
    links_send(net, node, MESSAGE_AUTHORITY, buffer_view(&body));
}

// Opens a connection to the peer, whose handshake delivers the records that identify this node. The peer
// needs them to answer this node's requests for a datagram session.
static void introduce(struct net *net, struct peer_state *peer, const struct address *to)
{
    peer->introduced_ms = net->self->now_ms;
    links_connect(net, &peer->datagram.id, to);
    peers_request_authority(net, &peer->datagram.id);
}

// Sends the records that identify this node to a peer that does not reply, subject to rate limits. Once any
// peer knows this node, gossip spreads them. From then on they are sent only to peers that seem offline,
// because such a peer may have been restored from a backup made before this node joined.
static void maybe_introduce(struct net *net, struct peer_state *peer, const struct address *to)
{
    struct peers *peers = &net->peers;
    // A slow node that is known to its fleet pays for fewer connection attempts to an offline peer.
    const uint64_t scale = peers->is_introduced ? profile_interval_ms(net->self->profile) / 1000 : 1;
    bool is_early =
        peer->introduced_ms && net->self->now_ms - peer->introduced_ms < scale * PEERS_INTRODUCE_MS;
    bool is_needless = peers->is_introduced && fleet_is_counted(net->fleet, &peer->datagram.id);
    if (is_needless || is_early ||
        (peers->introduce_ms &&
         net->self->now_ms < peers->introduce_ms + overload_backoff_ms(net->fleet->gossip)))
        return;
    peers->introduce_ms =
        net->self->now_ms + (uint64_t)(peers->is_introduced ? PEERS_INTRODUCE_MS : PEERS_INTRODUCE_NEXT_MS);
    introduce(net, peer, to);
}

static void send_request(struct net *net, struct peer_state *peer, const struct address *to)
{
    struct datagram_question question;
    struct datagram_nonce nonce;
    CLEANUP(buffer_deinit) struct buffer packet = {0};
    random_fill(&net->self->random, &question, sizeof question);
    random_fill(&net->self->random, &nonce, sizeof nonce);
    datagram_ask(&net->peers.local, &peer->datagram, &question, &nonce, &packet);
    peers_send_packet(net, to, &packet);
}

static void request_session(struct net *net, struct peer_state *peer, const struct address *to)
{
    if (peer->requested_ms &&
        net->self->now_ms - peer->requested_ms < overload_interval_ms(net->fleet->gossip, PEERS_RETRY_MS))
        return;
    if (peer->requested_ms)
        maybe_introduce(net, peer, to);
    peer->requested_ms = net->self->now_ms;
    send_request(net, peer, to);
}

static void wait_for_session(struct peer_state *peer, const struct address *to, struct bytes data)
{
    if (peer->waiting_count == PEERS_WAITING_COUNT_MAX) {
        buffer_deinit(&peer->waiting[0]);
        SORTED_REMOVE(peer->waiting, peer->waiting_count, 0);
    }
    struct buffer *kept = &peer->waiting[peer->waiting_count++];
    *kept = (struct buffer){0};
    buffer_add(kept, data.data, data.size);
    peer->address = *to;
}

static void seal_and_send(struct net *net, struct peer_state *peer, const struct address *to,
                          struct bytes data)
{
    CLEANUP(buffer_deinit) struct buffer packet = {0};
    if (datagram_seal(&net->peers.local, &peer->datagram, data, &packet) == 0)
        peers_send_packet(net, to, &packet);
}

// Returns true if the node is silent, and so may have lost the session. A datagram that has just come from it
// proves the session, whatever the probes say. Each answer to a session request starts a probe, so a new
// request with that probe's ping would repeat at every round trip.
static bool may_have_restarted(const struct net *net, const struct node_id *id)
{
    const struct members_node *member = gossip_find(net->fleet->gossip, id);
    const struct path *path = paths_find(net, id);
    const uint64_t recent_ms = PEERS_RETRY_MS + roster_patience_ms(net->fleet->gossip);
    if (!member || (path && path->heard_ms && net->self->now_ms - path->heard_ms < recent_ms))
        return false;
    return member->unanswered > 0 || member->state != MEMBERS_ALIVE ||
           (member->route.datagram_misses && fleet_is_attached(net->fleet, &net->self->id));
}

void peers_send(struct net *net, const struct node_id *to, const struct address *address, struct bytes data)
{
    struct peer_state *peer = peers_find(&net->peers, to);
    if (!peer || fleet_is_out(net->fleet))
        return;
    if (may_have_restarted(net, to))
        request_session(net, peer, address);
    if (datagram_payload_max(&peer->datagram) >= data.size) {
        seal_and_send(net, peer, address, data);
        return;
    }
    wait_for_session(peer, address, data);
    request_session(net, peer, address);
}

void peers_send_elsewhere(struct net *net, const struct node_id *to, const struct address *address,
                          struct bytes data)
{
    struct peer_state *peer = peers_find(&net->peers, to);
    if (!peer || fleet_is_out(net->fleet))
        return;
    wait_for_session(peer, address, data);
    request_session(net, peer, address);
}

void peers_flush_waiting(struct net *net, struct peer_state *peer, const struct address *to)
{
    for (size_t i = 0; i < peer->waiting_count; i++) {
        seal_and_send(net, peer, to, buffer_view(&peer->waiting[i]));
        buffer_deinit(&peer->waiting[i]);
    }
    peer->waiting_count = 0;
    peer->requested_ms = 0;
}

// Repeats the session requests after startup until one peer replies, since the peers may be starting too.
static void repeat_requests(void *context, struct timeout *timer)
{
    struct net *net = context;
    struct peers *peers = &net->peers;
    const uint64_t now_ms = net->self->now_ms;
    if (peers->is_introduced || now_ms >= peers->first_ms || fleet_is_out(net->fleet))
        return;
    // Back off: wait half as long as the time that has passed since startup.
    const uint64_t delay_ms = MAX_OF((now_ms + PEERS_FIRST_MS - peers->first_ms) / 2,
                                     PEERS_RETRY_MS + PEERS_RETRY_PER_NODE_MS * peers->count);
    timer_start(&net->timers, timer, now_ms + delay_ms, repeat_requests, net);
    for (size_t i = 0; i < peers->count; i++)
        if (peers->items[i]->waiting_count)
            request_session(net, peers->items[i], &peers->items[i]->address);
}

// Contacts a newly discovered peer again if it has not replied: sends it our identity records once, and then
// repeats the session request.
static void follow_up(void *context, struct timeout *timer)
{
    struct net *net = context;
    struct peers *peers = &net->peers;
    struct peer_state *peer = peers_find(peers, &peers->found);
    if (!peer || !peer->requested_ms || peers->found_count == PEERS_FOUND_COUNT_MAX ||
        fleet_is_out(net->fleet))
        return;
    if (peers->found_count++ == 0)
        introduce(net, peer, &peers->found_at);
    send_request(net, peer, &peers->found_at);
    timer_start(&net->timers, timer, net->self->now_ms + PEERS_RETRY_MS, follow_up, net);
}

void peers_request_session(struct net *net, const struct node_id *id, const struct address *address)
{
    struct peers *peers = &net->peers;
    struct peer_state *peer = fleet_is_out(net->fleet) ? NULL : peers_find(peers, id);
    if (!peer)
        return;
    if (!timer_is_running(&peers->found_timer) && !fleet_is_counted(net->fleet, id)) {
        peers->found = *id;
        peers->found_at = *address;
        peers->found_count = 0;
        timer_start(&net->timers, &peers->found_timer, net->self->now_ms + PEERS_RETRY_MS, follow_up, net);
    }
    peer->requested_ms = net->self->now_ms;
    send_request(net, peer, address);
}
