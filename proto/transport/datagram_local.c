#include "proto/transport/datagram_local.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/sorted_array.h"

static_assert((int)DATAGRAM_KEY_SIZE == (int)DH_SIZE, "the pairwise secret is used as a hash key");

// Computes the secret shared with a peer. This is done on first use, because most nodes are never contacted.
// If the peer's key is a low-order point, anyone could compute the result. Our own secret key is then used
// instead, so that no one else can decrypt the packets.
static void agree(const struct datagram_local *local, struct datagram_peer *peer)
{
    peer->has_secret = true;
    if (!dh_agree(&local->secret, &peer->key, peer->secret))
        memcpy(peer->secret, local->secret.b, sizeof peer->secret);
}

void datagram_local_key(const struct datagram_local *local, struct datagram_peer *peer,
                        const struct datagram_session *remote, enum datagram_direction direction,
                        uint8_t ret_key[DATAGRAM_KEY_SIZE])
{
    const char *tag = remote ? "katydid/1 datagram" : "katydid/1 hello";
    bool sending = direction == DATAGRAM_SENDING;
    crypto_generichash_state state;
    if (!peer->has_secret)
        agree(local, peer);
    crypto_generichash_init(&state, peer->secret, sizeof peer->secret, DATAGRAM_KEY_SIZE);
    crypto_generichash_update(&state, (const uint8_t *)tag, strlen(tag) + 1);
    crypto_generichash_update(&state, local->fleet.hash.b, HASH_SIZE);
    crypto_generichash_update(&state, sending ? local->id.b : peer->id.b, NODE_ID_SIZE);
    crypto_generichash_update(&state, sending ? peer->id.b : local->id.b, NODE_ID_SIZE);
    if (remote) {
        crypto_generichash_update(&state, sending ? local->session.b : remote->b, DATAGRAM_SESSION_SIZE);
        crypto_generichash_update(&state, sending ? remote->b : local->session.b, DATAGRAM_SESSION_SIZE);
    }
    crypto_generichash_final(&state, ret_key, DATAGRAM_KEY_SIZE);
    sodium_memzero(&state, sizeof state);
}

void datagram_local_init(struct datagram_local *local, const struct datagram_local_options *options)
{
    *local = (struct datagram_local){.fleet = options->fleet,
                                     .id = options->id,
                                     .secret = options->secret,
                                     .key = dh_public_of(&options->secret),
                                     .session = options->session,
                                     .index_base = options->index_base};
}

void datagram_local_deinit(struct datagram_local *local)
{
    free(local->by_index);
    free(local->by_id);
    sodium_memzero(local, sizeof *local);
}

static void forget_session(struct datagram_local *local, struct datagram_peer *peer)
{
    peer->state = DATAGRAM_STRANGER;
    peer->is_pending = false;
    peer->settled = local->sequence;
    sodium_memzero(peer->send_key, sizeof peer->send_key);
    sodium_memzero(peer->receive_key, sizeof peer->receive_key);
}

void datagram_local_renew(struct datagram_local *local, const struct datagram_session *session)
{
    local->session = *session;
    for (size_t i = 0; i < local->peer_count; i++)
        forget_session(local, local->by_id[i]);
}

static bool find_place(const struct datagram_local *local, const struct node_id *id, size_t *ret_at)
{
    return sorted_find(SORTED(local->by_id, local->peer_count, sorted_pointers_by_node), id, ret_at);
}

struct datagram_peer *datagram_local_find(const struct datagram_local *local, const struct node_id *id)
{
    size_t at;
    return find_place(local, id, &at) ? local->by_id[at] : NULL;
}

struct datagram_peer *datagram_local_find_index(const struct datagram_local *local, uint32_t index)
{
    uint32_t slot = index - local->index_base; // unsigned wrap-around is intended
    return slot < local->index_count ? local->by_index[slot] : NULL;
}

// Stores the peer in the lowest free slot, which keeps the array short, and returns its index.
static uint32_t insert_by_index(struct datagram_local *local, struct datagram_peer *peer)
{
    size_t slot = local->peer_count == local->index_count ? local->index_count : 0;
    while (slot < local->index_count && local->by_index[slot])
        slot++;
    if (slot == local->index_count)
        *APPEND(local->by_index, local->index_count, local->index_capacity) = peer;
    else
        local->by_index[slot] = peer;
    return local->index_base + (uint32_t)slot;
}

bool datagram_local_add(struct datagram_local *local, struct datagram_peer *peer, const struct node_id *id,
                        const struct public_key *key)
{
    bool is_self = node_id_equal(id, &local->id) || memcmp(key, &local->key, sizeof *key) == 0;
    size_t at;
    if (is_self || find_place(local, id, &at))
        return false;
    *peer = (struct datagram_peer){.id = *id, .key = *key, .settled = local->sequence};
    peer->index = insert_by_index(local, peer);
    *SORTED_INSERT(local->by_id, local->peer_count, local->peer_capacity, at) = peer;
    return true;
}

void datagram_local_remove(struct datagram_local *local, struct datagram_peer *peer)
{
    size_t at;
    bool found = find_place(local, &peer->id, &at);
    assert(found && local->by_id[at] == peer);
    SORTED_REMOVE(local->by_id, local->peer_count, at);
    local->by_index[peer->index - local->index_base] = NULL;
    sodium_memzero(peer, sizeof *peer);
}

void datagram_local_adopt(const struct datagram_local *local, struct datagram_peer *peer,
                          const struct datagram_session *session, uint64_t last_seen)
{
    peer->session = *session;
    datagram_local_key(local, peer, session, DATAGRAM_SENDING, peer->send_key);
    datagram_local_key(local, peer, session, DATAGRAM_RECEIVING, peer->receive_key);
    replay_window_init(&peer->window, last_seen);
}

bool datagram_local_is_current(const struct datagram_peer *peer, const struct datagram_session *session)
{
    return peer->state != DATAGRAM_STRANGER && memcmp(&peer->session, session, sizeof *session) == 0;
}
