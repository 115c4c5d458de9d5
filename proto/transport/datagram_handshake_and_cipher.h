// datagram_handshake_and_cipher.h - authenticated encryption and replay protection for UDP packets, without
// clocks or persistent state.
//
// Each pair of nodes shares an X25519 secret from their datagram keys. A process picks a random session id at
// startup and after a suspend. The key for one direction is
//   BLAKE2b-256(key = pair secret; "katydid/1 datagram\0" | fleet id | sender's id | receiver's id |
//               sender's session | receiver's session)
// so a packet is bound to its fleet, its direction and both processes. A node that claims another's key
// cannot pass off that node's packets as its own. Each process numbers its packets from one counter. The
// number is the nonce, and the receiver's replay window accepts it once.
//
// A node learns the peer's session in a two-packet handshake, a question and an answer (XChaCha20-Poly1305,
// random nonce, key = BLAKE2b-256(key = pair secret; "katydid/1 hello\0" | fleet id | sender's id |
// receiver's id)). The responder keeps no state and sends no more than it received. Until it gets a packet
// back, the initiator then sends "first" packets, which carry its session in clear and create the session at
// the responder.
//
// Layouts, little endian. Fields before the braces are authenticated, and those inside are encrypted:
//   sealed    1 | index 4 | sequence 8 | {payload} tag 16                                       29 + payload
//   question  2 | sender id 16 | nonce 24 | {suite 1, question 16, index 4, padding 12} tag 16  90
//   first     3 | sender id 16 | session 16 | sequence 8 | {answer number 8, index 4, payload} tag 16
//                                                                                               69 + payload
//   answer    4 | index 4 | nonce 24 | {suite 1, question 16, session 16, index 4, number 8} tag 16   90
// A cleartext index is the receiver's and lets it find the peer without trying keys. An encrypted index is
// the sender's, for use in replies. This is suite 1; other values are reserved for a forward-secret
// handshake.
//
// Why replays fail:
// - If the receiver restarted, its session is new and older packets do not decrypt.
// - If the sender restarted, the two sessions must be ordered. An answer carries a number from the
//   responder's counter, which first packets echo. A first packet of a different session is accepted only if
//   its answer was sent after the current session was established. An answer is accepted only while its
//   question is pending, and establishing a session cancels the question.
// - If the receiver removed and re-added the peer, the new window starts at the packet or answer that created
//   the session, and earlier answers are invalid.
//
// Peer states, labelled with the packet received:
//
//   STRANGER --answer--> GREETED --any packet of this session--------> ESTABLISHED
//      |                    ^                                            ^    |
//      |                    '------------------answer--------------------|----'
//      '----------------------------first packet-------------------------'
//
// Only questions can be sent to a STRANGER. A peer returns to that state only when our own session is
// renewed. Peer restarts are not detected here: the caller repeats the handshake when it gets no replies.
//
// Limitation: there is no forward secrecy, so a stolen datagram key decrypts recorded packets. All important
// contents are signed separately by their origin.
#ifndef PROTO_TRANSPORT_DATAGRAM_HANDSHAKE_AND_CIPHER_H
#define PROTO_TRANSPORT_DATAGRAM_HANDSHAKE_AND_CIPHER_H

#include "proto/base/limits.h"
#include "proto/transport/datagram_local.h"

enum {
    DATAGRAM_NONCE_SIZE = 24,
    DATAGRAM_TAG_SIZE = 16,
    DATAGRAM_SUITE = 1,

    DATAGRAM_OVERHEAD_SIZE = 1 + 4 + 8 + DATAGRAM_TAG_SIZE,
    DATAGRAM_FIRST_OVERHEAD_SIZE = 1 + NODE_ID_SIZE + DATAGRAM_SESSION_SIZE + 8 + 8 + 4 + DATAGRAM_TAG_SIZE,
    // Largest payload that always fits in a datagram, even with the longer header used at the start of a
    // session.
    DATAGRAM_PAYLOAD_SIZE_MAX = LIMIT_DATAGRAM_SIZE_MAX - DATAGRAM_FIRST_OVERHEAD_SIZE,
};

enum datagram_kind {
    DATAGRAM_SEALED = 1,
    DATAGRAM_QUESTION = 2,
    DATAGRAM_FIRST = 3,
    DATAGRAM_ANSWER = 4,
};

// Error outcomes. A packet that fails with one of these has changed no state.
enum {
    DATAGRAM_MALFORMED = 1, // unknown packet kind or wrong size
    DATAGRAM_UNKNOWN_PEER,  // unknown peer index or sender id
    DATAGRAM_NO_SESSION,    // the peer's session is unknown; call datagram_ask first
    // Decryption failed: the packet was modified, is one of our own packets sent back to us, or belongs to
    // another session or fleet
    DATAGRAM_FORGED,
    DATAGRAM_REPLAYED,      // a duplicate, or older than the replay window
    DATAGRAM_OLD_SESSION,   // the packet tries to open a session that is older than the current one
    DATAGRAM_UNSOLICITED,   // a handshake reply that matches no pending handshake request
    DATAGRAM_OTHER_SUITE,   // the handshake uses an unsupported cipher suite
    DATAGRAM_TOO_LARGE,     // local error: the payload does not fit in a datagram
    DATAGRAM_EXHAUSTED,     // local error: the 64-bit packet counter is exhausted
    DATAGRAM_OUTCOME_COUNT, // size of arrays indexed by outcome
};

// A random nonce, which the caller must generate for each handshake packet. Data packets use a counter.
struct datagram_nonce {
    uint8_t b[DATAGRAM_NONCE_SIZE];
};

// Returns the largest payload that datagram_seal accepts for this peer, or 0 if there is no session.
size_t datagram_payload_max(const struct datagram_peer *peer);

// Encrypts `payload` for `peer` and appends the packet to `out`. Returns 0, DATAGRAM_NO_SESSION, _TOO_LARGE
// or _EXHAUSTED.
int datagram_seal(struct datagram_local *local, struct datagram_peer *peer, struct bytes payload,
                  struct buffer *out) WARN_UNUSED;

// Appends a handshake request to `out`, with the random challenge `question`. If an earlier request is still
// unanswered, its challenge is repeated instead, so that a late reply to it is still accepted.
void datagram_ask(struct datagram_local *local, struct datagram_peer *peer,
                  const struct datagram_question *question, const struct datagram_nonce *nonce,
                  struct buffer *out);

struct datagram_received {
    enum datagram_kind kind;
    struct datagram_peer *peer;
};

// Processes one received packet. A data packet (SEALED or FIRST) appends its payload to `out`. A handshake
// request (QUESTION) appends the reply, encrypted with `nonce`, which the caller must send to the source
// address. A handshake reply (ANSWER) appends nothing and makes the peer ready for datagram_seal.
int datagram_receive(struct datagram_local *local, struct bytes packet, const struct datagram_nonce *nonce,
                     struct buffer *out, struct datagram_received *ret_received) WARN_UNUSED;

#endif
