// datagram_peers.h - encrypted datagram sessions with the other nodes.
//
// A peer is a non-revoked node in the directory whose datagram key is known. Gossip packets are encrypted
// under a session (proto/transport/datagram_handshake_and_cipher.h). If there is none, a session is requested
// and a few packets are queued. Incoming packets arrive through handlers/peer_input.h and are decrypted and
// passed to gossip; invalid ones have no effect.
#ifndef NODE_CORE_FLEET_TRANSPORT_DATAGRAM_PEERS_H
#define NODE_CORE_FLEET_TRANSPORT_DATAGRAM_PEERS_H

#include "node/core/fleet/state/timer_queue.h"
#include "proto/base/address.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/transport/datagram_local.h"

struct net;

enum {
    PEERS_WAITING_COUNT_MAX = BOUND(8, 2), // packets queued per peer while a session is being requested
    PEERS_RETRY_MS = 250,                  // minimum interval between session requests to one peer
    // At startup, PEERS_RETRY_MS is increased by this much for each known peer, because all nodes may be
    // starting together and contacting the same peer.
    PEERS_RETRY_PER_NODE_MS = 2,
    PEERS_FOUND_COUNT_MAX = 8, // maximum session requests sent to a newly discovered peer
    PEERS_FIRST_MS = 10000, // for this long after startup, session requests are repeated until a peer replies
    // Interval for resending our identity records to a peer that seems to lack our keys
    PEERS_INTRODUCE_MS = 5000,
    // Minimum interval between sending this node's identity records to one peer and to the next. It is enough
    // that one peer receives them.
    PEERS_INTRODUCE_NEXT_MS = 250,
};

struct peer_state {
    struct datagram_peer datagram;
    struct address address;                         // destination of the queued packets
    struct buffer waiting[PEERS_WAITING_COUNT_MAX]; // owned
    size_t waiting_count;
    uint64_t requested_ms;
    uint64_t introduced_ms;
    uint64_t silent_ms;            // start of the latest status query that the peer did not answer, or 0
    uint64_t overload_ms;          // when the peer last answered a status query, with the next field
    uint8_t overload;              // enum message_overload
                                   // The peer's state as last processed by handlers/membership_change.c.
    bool was_counted;              // the peer was online and could be a replica (fleet_is_counted)
    bool could_store;              // the peer's disk was working
    uint64_t seen_generation;      // the peer's generation when it was last seen online
    uint64_t seen_moves;           // the peer's number of address changes
    uint64_t stored_generation;    // generation of the peer's membership record on our disk, or 0 if none
    struct address stored_address; // first address in the stored membership record
    struct node_id stored_home;
    bool stored_left; // the stored membership record says that the peer has left
    bool was_stalled; // the peer announced a symptom of a stall (membership/stall.h)
    // When the peer last replied to a takeover, and until when it is remembered as not replying
    // (ownership/takeover_wait.c).
    uint64_t takeover_reply_ms, takeover_silent_until_ms;
};

struct peers {
    struct datagram_local local;
    struct peer_state **items; // owned
    size_t count, capacity;
    uint64_t directory_generation; // version of the node directory that `items` was built from
    // Earliest monotonic time at which our identity records may be sent to a peer again
    uint64_t introduce_ms;
    struct node_id found; // a peer that discovery has found but that is not confirmed as online yet
    struct address found_at;
    struct timeout found_timer; // contacts the peer `found` again
    unsigned found_count;       // session requests sent to `found` since its discovery
    uint64_t first_ms;          // time until which session requests are repeated after startup
    struct timeout retry_timer; // repeats unanswered session requests
    bool is_introduced; // a peer has decrypted one of our datagrams since startup, so our keys are known
};

void peers_init(struct net *net, const uint8_t secret[32]); // `secret` is this node's X25519 key
// Starts new datagram sessions after the machine resumes from suspend, so that packets from before are no
// longer accepted.
void peers_renew(struct net *net);
void peers_deinit(struct peers *peers);
struct peer_state *peers_find(const struct peers *peers, const struct node_id *id); // NULL if not a peer
// Implements gossip_pair_key (gossip/gossip.h). `context` is the struct peers.
bool peers_pair_key(void *context, const struct node_id *id, bool is_sending, struct hash *ret_key);
// Updates the peer list from the directory. Returns false if the directory has not changed.
bool peers_update(struct net *net);
// Requests the authority log entries that `node` has beyond ours.
void peers_request_authority(struct net *net, const struct node_id *node);

// Encrypts and sends a gossip packet, or queues it until there is a session, dropping the oldest if the queue
// is full. Does nothing if `to` is not a peer.
void peers_send(struct net *net, const struct node_id *to, const struct address *address, struct bytes data);
// Like peers_send(), but always requests a new session. Used to reach a second machine that has the same node
// key as `to` (a clone) at a different address.
void peers_send_elsewhere(struct net *net, const struct node_id *to, const struct address *address,
                          struct bytes data);
// Sends a session request to the peer at `address`. A reply proves its identity and counts as contact.
void peers_request_session(struct net *net, const struct node_id *id, const struct address *address);
// Sends the packets that were queued for the peer, now that there is a session.
void peers_flush_waiting(struct net *net, struct peer_state *peer, const struct address *to);
// Sends an already encrypted packet. Does nothing if it is empty.
void peers_send_packet(struct net *net, const struct address *to, const struct buffer *packet);

#endif
