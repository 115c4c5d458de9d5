// peers.h - sealed datagrams between this node and each other one.
//
// A peer is a node of the directory whose datagram key is known and that is not revoked. What gossip has to
// say to it goes out sealed under a session (proto/datagram.h); while there is none the peer is asked for
// one and a few packets wait. What comes in is opened here and handed to gossip; a packet that cannot be
// opened changes nothing. They come in through inbox/inbox.h.
#ifndef NODE_CORE_TRANSPORT_PEERS_H
#define NODE_CORE_TRANSPORT_PEERS_H

#include "proto/address.h"
#include "proto/bytes.h"
#include "proto/datagram_local.h"
#include "proto/ids.h"

struct net;

enum {
    PEERS_WAITING_COUNT_MAX = 8,   // packets for a peer whose session is being asked for
    PEERS_ASK_AGAIN_MS = 250,      // between two questions to one peer
    PEERS_ASK_MEMBER_MS = 2,       // at a start more for each member: all of them may be asking the same one
    PEERS_FOUND_COUNT_MAX = 8,     // such questions to one that was found
    PEERS_FIRST_MS = 10000,        // from the start on: so long the first answer is sought
    PEERS_INTRODUCE_MS = 5000,     // between two streams to a peer that seems not to know our keys
    PEERS_INTRODUCE_NEXT_MS = 250, // and between two such peers: one is enough, it tells the others
};

struct peers_peer {
    struct datagram_peer datagram;
    struct address address;                         // where the waiting packets go
    struct buffer waiting[PEERS_WAITING_COUNT_MAX]; // owned
    size_t waiting_count;
    uint64_t asked_ms;
    uint64_t introduced_ms;
    // For inbox/fleet_follow.c, which looks at the peer whenever gossip believes something else of it.
    bool was_counted;            // when it last looked
    bool was_keeping;            // the same: its disk was not broken
    uint64_t seen_generation;    // in which it was last counted
    uint64_t seen_moves;         // how often it had moved when it last looked
    uint64_t kept_generation;    // of the peer's own word that is on disk; 0: none
    struct address kept_address; // the first one in it
    bool kept_left;              // it says that the peer has left
};

struct peers {
    struct datagram_local local;
    struct peers_peer **items; // owned
    size_t count, capacity;
    uint64_t directory_generation; // of the directory they were made from
    uint64_t introduce_ms;         // monotonic: to the next one not before
    struct node_id found;          // not counted, but somebody is there with its name
    struct address found_at;
    uint64_t found_ms;    // if it has not answered by then, it is told who we are; UINT64_MAX: nobody
    unsigned found_count; // questions since
    uint64_t first_ms;    // the first answer is sought until then
    uint64_t again_ms;    // and all who were asked are asked again now
    bool is_known;        // somebody has opened a datagram of ours since the start, so our keys are known
};

void peers_init(struct net *net, const uint8_t secret[32]); // the X25519 key of this node
void peers_renew(struct net *net); // after a suspend: what was sealed for this node before opens no more
void peers_deinit(struct peers *peers);
struct peers_peer *peers_find(const struct peers *peers, const struct node_id *id); // NULL: no peer
// Makes the peers those of the directory. False: nothing changed there.
bool peers_follow(struct net *net);
// Looks after questions without an answer.
void peers_advance(struct net *net);
uint64_t peers_deadline_ms(const struct net *net); // UINT64_MAX: never

// `data` is a packet of gossip. It goes out sealed, or waits while the peer is asked for a session; of many
// that wait the oldest is dropped. Nothing is sent to who is no peer.
void peers_send(struct net *net, const struct node_id *to, const struct address *address, struct bytes data);
// To another process with the key of this node: it has a session of its own.
void peers_send_elsewhere(struct net *net, const struct node_id *to, const struct address *address,
                          struct bytes data);
// A question to this node, if it is a peer, there; its answer proves that it is the one, and becomes a
// contact.
void peers_ask(struct net *net, const struct node_id *id, const struct address *address);
// There is a session: what waited for it goes there.
void peers_flush_waiting(struct net *net, struct peers_peer *peer, const struct address *to);
// A packet that is sealed already, or empty: then nothing is to be said.
void peers_send_packet(struct net *net, const struct address *to, const struct buffer *packet);

#endif
