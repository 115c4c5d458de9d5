// beacon.h - peer discovery beacon: an encrypted datagram that only members of the fleet can read.
//
// A node that has lost contact sends it to its local networks and to previously known addresses. A member
// replies with a handshake question (proto/transport/datagram_handshake_and_cipher.h), which authenticates
// both ends. To outsiders, each beacon looks like different random bytes.
//   5 | nonce 24 | {sender id 16, flags 1, padding 32} tag 16        90 bytes, so that no reply is larger
// XChaCha20-Poly1305, random nonce, key = BLAKE2b-256(key = fleet id; "katydid/1 beacon\0").
// Anyone can replay a beacon and former members can forge one, but that only gets them a handshake question.
#ifndef PROTO_TRANSPORT_BEACON_H
#define PROTO_TRANSPORT_BEACON_H

#include "proto/transport/datagram_handshake_and_cipher.h"

enum {
    BEACON_KIND = 5, // first byte of the packet, distinct from enum datagram_kind
    BEACON_SIZE = 90,
    BEACON_KEY_SIZE = 32,
};

struct beacon {
    struct node_id sender;
    bool is_isolated; // the sender can reach no other node at all, rather than only some of them
};

void beacon_key(const struct fleet_id *fleet, uint8_t ret_key[BEACON_KEY_SIZE]);
void beacon_seal(const struct beacon *beacon, const uint8_t key[BEACON_KEY_SIZE],
                 const struct datagram_nonce *nonce, struct buffer *out);
// Decrypts a beacon. Returns false if the packet is not a beacon of this fleet.
bool beacon_open(struct bytes packet, const uint8_t key[BEACON_KEY_SIZE], struct beacon *ret) WARN_UNUSED;

#endif
