// datagram_local.h - the peer table of the datagram protocol: pairwise keys and session state.
//
// See proto/transport/datagram_handshake_and_cipher.h for the packet formats and the handshake. Peers are
// looked up by the index in a packet or by node id. The caller owns each peer (about 400 bytes), which must
// not move in memory while it is in the table.
#ifndef PROTO_TRANSPORT_DATAGRAM_LOCAL_H
#define PROTO_TRANSPORT_DATAGRAM_LOCAL_H

#include "proto/transport/diffie_hellman.h"
#include "proto/transport/replay_window.h"

enum {
    DATAGRAM_SESSION_SIZE = 16,
    DATAGRAM_QUESTION_SIZE = 16,
    DATAGRAM_KEY_SIZE = 32,
};

struct datagram_session { // random id of a process, renewed on restart or resume
    uint8_t b[DATAGRAM_SESSION_SIZE];
};

struct datagram_question { // A handshake request: a random challenge that the reply must echo.
    uint8_t b[DATAGRAM_QUESTION_SIZE];
};

enum datagram_state { DATAGRAM_STRANGER, DATAGRAM_GREETED, DATAGRAM_ESTABLISHED };
enum datagram_direction { DATAGRAM_SENDING, DATAGRAM_RECEIVING };

struct datagram_peer {
    struct node_id id; // must be the first member
    struct public_key key;
    uint32_t index; // number that we assigned to the peer; its packets carry it so that we can find the peer
    enum datagram_state state;
    bool has_secret;
    uint8_t secret[DATAGRAM_KEY_SIZE]; // pairwise secret, computed on first use
    // Replay protection: the peer cannot open a session with any of our handshake replies whose sequence
    // number is at or below this
    uint64_t settled;
    bool is_pending; // we sent the handshake request in `question` and have had no reply yet
    struct datagram_question question;
    // Valid in the GREETED and ESTABLISHED states:
    struct datagram_session session; // the peer's session
    uint32_t remote_index;           // the index under which the peer knows us, which our packets to it carry
    // Number of the peer's handshake reply, which we echo in our session-opening packets
    uint64_t answer_number;
    uint8_t send_key[DATAGRAM_KEY_SIZE];
    uint8_t receive_key[DATAGRAM_KEY_SIZE];
    struct replay_window window;
};

struct datagram_local {
    struct fleet_id fleet;
    struct node_id id;
    struct dh_secret secret;
    struct public_key key;
    struct datagram_session session;
    uint64_t sequence; // last sequence number used; data packets and handshake replies share this counter
    uint32_t index_base;
    struct datagram_peer **by_index; // owned array of borrowed peers; NULL in free slots
    size_t index_count, index_capacity;
    struct datagram_peer **by_id; // owned array of borrowed peers, sorted by id
    size_t peer_count, peer_capacity;
};

struct datagram_local_options {
    struct fleet_id fleet;
    struct node_id id;
    struct dh_secret secret;
    struct datagram_session session; // our session id; must be random, and never used by another process
    // First peer index; random, so that an index from before a restart rarely matches a peer
    uint32_t index_base;
};

void datagram_local_init(struct datagram_local *local, const struct datagram_local_options *options);
void datagram_local_deinit(struct datagram_local *local); // erases the keys; the caller still owns the peers
// Starts a new local session, for example after a suspend. Old packets become invalid and all peers need a
// new handshake.
void datagram_local_renew(struct datagram_local *local, const struct datagram_session *session);

// Initializes `peer` and adds it. Returns false if the id or key is our own, or the id is already present.
bool datagram_local_add(struct datagram_local *local, struct datagram_peer *peer, const struct node_id *id,
                        const struct public_key *key) WARN_UNUSED;
// Removes a peer from the table and erases its keys.
void datagram_local_remove(struct datagram_local *local, struct datagram_peer *peer);
struct datagram_peer *datagram_local_find(const struct datagram_local *local, const struct node_id *id);
struct datagram_peer *datagram_local_find_index(const struct datagram_local *local, uint32_t index);

// Derives the key for one direction: for the peer's session `remote`, or for handshake packets if `remote` is
// NULL.
void datagram_local_key(const struct datagram_local *local, struct datagram_peer *peer,
                        const struct datagram_session *remote, enum datagram_direction direction,
                        uint8_t ret_key[DATAGRAM_KEY_SIZE]);

// Returns true if `session` is the peer's current session.
bool datagram_local_is_current(const struct datagram_peer *peer, const struct datagram_session *session);
// Makes `session` the peer's current session and treats sequence numbers up to `last_seen` as used. Does not
// change peer->state.
void datagram_local_adopt(const struct datagram_local *local, struct datagram_peer *peer,
                          const struct datagram_session *session, uint64_t last_seen);

#endif
