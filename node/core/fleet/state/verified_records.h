// verified_records.h - remembers which ledger records had a valid signature, so that each is verified once.
//
// The same record often arrives several times: from each node that answers a takeover, in retransmissions,
// and in replies to queries. An Ed25519 check costs about a hundred times as much as a lookup here.
//
// The cache is a direct-mapped table of 64-bit SipHash tags, so its size is fixed and a miss only costs a
// check. A tag covers the whole envelope, including the signature, which the record id does not. The hash key
// is secret, so a peer cannot construct a forged record that has the tag of a valid one.
#ifndef NODE_CORE_FLEET_STATE_VERIFIED_RECORDS_H
#define NODE_CORE_FLEET_STATE_VERIFIED_RECORDS_H

#include "proto/base/bytes.h"
#include "proto/record/signed_envelope.h"

enum { VERIFIED_RECORDS_COUNT = BOUND(8192, 2) };

struct verified_records {
    uint8_t key[16];
    uint64_t tags[VERIFIED_RECORDS_COUNT]; // 0 marks an empty slot
    struct envelope_group group;           // in place of tags, for records that share a signature
};

// Derives the hash key from `secret`, which no other node may know. The cache must be zeroed.
void verified_records_init(struct verified_records *cache, struct bytes secret);
uint64_t verified_records_tag(const struct verified_records *cache, struct bytes envelope);
// Adds an envelope that this node has verified, signed itself, or read from its own disk.
void verified_records_add(struct verified_records *cache, struct bytes envelope);
bool verified_records_has(const struct verified_records *cache, struct bytes envelope);

#endif
