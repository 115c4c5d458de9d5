// set_fingerprint.h - an incremental, order-independent hash of a set of records.
//
// The state is the count of the record ids and their sum mod 2^256. A record id is a BLAKE2b-256 of the whole
// signed record, so adding or removing a record costs one addition and needs only its id. Only the hash of
// sum and count is exposed.
//
// XOR would be weaker: a signer of a few hundred records could find two colliding sets in minutes by solving
// linear equations. A sum needs a generalized birthday attack (Wagner 2002), with tens of thousands of signed
// records and at least 2^30 hashes. Even then the attacker only hides differences among its own records.
// Range reconciliation salts its fingerprints as well.
// Source: Clarke et al. 2003 (MSet-Add-Hash); Meyer, "Range-Based Set Reconciliation", 2023.
#ifndef CRDT_SET_FINGERPRINT_H
#define CRDT_SET_FINGERPRINT_H

#include "proto/base/ids.h"

struct fingerprint { // a zeroed struct is the empty set
    uint64_t sum[4]; // least significant word first
    uint64_t count;
};

void fingerprint_add(struct fingerprint *fingerprint, const struct hash *id);
void fingerprint_remove(struct fingerprint *fingerprint, const struct hash *id);
struct hash fingerprint_hash(const struct fingerprint *fingerprint);

#endif
