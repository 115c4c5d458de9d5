// gossip_packet.h - wire format of gossip packets: probes, acks and piggybacked rumors.
//
// This is the plaintext of an encrypted datagram, so the sender is already authenticated. The layout is fixed
// and little endian rather than protobuf, because every node sends a ping every second.
//
//   type and flags u8 | sequence u32 (except RUMORS) | fields by type | items
//   PING     summary                       direct probe
//   ACK      wall clock u47, doubt u1 |    reply with the ping's sequence; the top bit is set if the sender
//            summary                       does not trust its clock
//   PING_REQ target 16 | wait ms u16       request for an indirect probe, with the requester's timeout
//   RELAYED                                the target answered; has the PING_REQ's sequence
//   NACK                                   the target is silent or unknown; has the PING_REQ's sequence
//   RUMORS                                 items only
//   item     class u8 | size u16 | bytes   repeated to the end of the packet; class 0 is padding
//
// Padding is zeros. A padding item of one non-zero byte instead carries the sender's free run slots plus 1.
// The classes of enum packet_class belong to probing; all others are rumors (gossip/rumor_queue.h). A
// PING_REQ with a timeout of zero asks for no NACK.
//
// The summary holds the digests that nodes compare for anti-entropy. They are usually equal, so a ping
// carries only an 8-byte hash of them and a matching ack nothing; flag FULL means that the full summary
// follows. Unknown types or flags and truncated fields or items give PACKET_MALFORMED. Each packet has
// exactly one encoding.
#ifndef PROTO_PEER_GOSSIP_PACKET_H
#define PROTO_PEER_GOSSIP_PACKET_H

#include "proto/base/ids.h"
#include "proto/base/limits.h"

enum {
    PACKET_MALFORMED = 1,
};

enum {
    PACKET_FINGERPRINT_SIZE = 8,
    PACKET_ITEM_OVERHEAD_SIZE = 3,
    // Largest plaintext packet. Encryption adds at most 72 bytes
    // (proto/transport/datagram_handshake_and_cipher.h).
    PACKET_SIZE_MAX = LIMIT_DATAGRAM_SIZE_MAX - 72,
    PACKET_HEADER_SIZE_MAX = 1 + 4 + 6 + 3 * PACKET_FINGERPRINT_SIZE + 8,
    // Size of a packet that fits on any network path. IPv4 guarantees 576 bytes, of which the IP header may
    // take 60, the UDP header 8 and encryption 72.
    PACKET_SMALL_SIZE_MAX = 576 - 60 - 8 - 72,
    PACKET_PADDING = 0,
    PACKET_ITEM_SIZE_MAX = PACKET_SIZE_MAX - PACKET_HEADER_SIZE_MAX - PACKET_ITEM_OVERHEAD_SIZE,
};

enum packet_type {
    PACKET_PING = 1,
    PACKET_ACK,
    PACKET_PING_REQ,
    PACKET_RELAYED,
    PACKET_NACK,
    PACKET_RUMORS,
};

enum packet_class {
    // In a PING_REQ: a nonce of 8 bytes. In the helper's PING: the nonce, then the requester's id.
    PACKET_CHALLENGE = 4,
    PACKET_PROOF,   // in an ACK or RELAYED: the target's response to the challenge, 8 bytes
    PACKET_DIGEST,  // in a RELAYED: the hash of the helper's summary, 8 bytes
    PACKET_DEPENDS, // empty; in a PING, ACK or PING_REQ: the sender uses the receiver as a relay
    PACKET_ROSTER,  // since 1.1; in a PING or ACK between peers: digest of the sender's workers, 8 bytes;
                    // absent if 0
    // Since 1.1; in a PING of an attached worker: its clock minus the receiver's in seconds, i32; absent if
    // they agree
    PACKET_CLOCK,
    PACKET_PATIENCE, // since 1.1.1; in an ACK to an attached worker: see gossip/roster.h; ms, u16; absent if
                     // 0
};

struct packet_fingerprint {
    uint8_t b[PACKET_FINGERPRINT_SIZE];
};

struct packet_summary {
    struct packet_fingerprint members;        // digest of the live members
    struct packet_fingerprint table;          // digest of the job table
    struct packet_fingerprint authority_head; // first bytes of the authority log's head hash
    uint64_t authority_number;
};

struct packet {
    enum packet_type type;
    uint32_t sequence;
    bool is_full; // in a PING or ACK: the packet carries the full `summary` instead of `digest`
    // In a PING: hash of the sender's `summary` of its state. If the receiver's summary has the same hash,
    // the ACK omits it.
    struct packet_fingerprint digest;
    struct packet_summary summary;
    uint64_t wall_ms;      // in an ACK: the sender's wall clock, 47 bits
    bool is_doubted;       // in an ACK: the sender does not trust its wall clock
    struct node_id target; // PING_REQ: the member to ping
    uint16_t wait_ms;      // PING_REQ: the requester's timeout
    struct bytes items;    // encoded items; iterate with packet_next_item
};

struct packet_item {
    uint8_t class;
    struct bytes data; // points into the packet
};

// Decodes a packet and validates the framing of its items. Returns 0 or PACKET_MALFORMED. Slices point into
// `input`.
int packet_decode(struct bytes input, struct packet *ret_packet) WARN_UNUSED;
// Appends the encoded header and packet->items to `out`.
void packet_encode(const struct packet *packet, struct buffer *out);

// Removes the first item from `items`. Returns false if there is none.
bool packet_next_item(struct bytes *items, struct packet_item *ret_item);
// Finds the first item of this class. Returns false if there is none.
bool packet_find_item(struct bytes items, uint8_t class, struct bytes *ret_data);
void packet_add_item(struct buffer *items, uint8_t class, struct bytes data);

struct packet_fingerprint packet_summary_digest(const struct packet_summary *summary);
bool packet_fingerprint_equal(const struct packet_fingerprint *a, const struct packet_fingerprint *b);

#endif
