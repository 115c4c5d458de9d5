// support_trust.h - an in-memory test fleet: a genesis record, a growing authority log, and helpers that sign
// records.
#ifndef TESTS_UNIT_SUPPORT_SUPPORT_TRUST_H
#define TESTS_UNIT_SUPPORT_SUPPORT_TRUST_H

#include "crdt/authority_log.h"
#include "proto/record/change_records.h"
#include "tests/unit/support/support_records.h"

enum {
    SUPPORT_ROOT = 1,  // key seeds for support_signer()
    SUPPORT_ALICE = 2, // first of the operator seeds
    SUPPORT_BOB = 3,
    SUPPORT_CAROL = 4,
    SUPPORT_NODE = 100, // first of the node seeds
};

struct support_trust {
    struct envelope_signer root;
    struct fleet_id fleet;
    struct buffer genesis;
    struct authority_log log; // all entries signed so far
};

void support_trust_init(struct support_trust *trust); // starts with only the genesis record
void support_trust_deinit(struct support_trust *trust);
// Initializes `log` with only the genesis record, as on a new node of the fleet.
void support_trust_new_log(const struct support_trust *trust, struct authority_log *log);

struct scope support_scope_all(void);
struct authority_entry support_operator(uint8_t number, const struct scope *scope);
// The revocation keeps none of the key's records
struct authority_entry support_revoke(uint8_t number, uint64_t stamp);
// Returns the entry that precedes a narrowing grant and lists `count` records, which it borrows.
struct authority_entry support_kept(uint8_t number, const struct record_prefix *records, size_t count);
struct record_prefix support_prefix(const struct hash *record);

// Signs `entry` as entry `number`, with `previous` as its predecessor's hash, and appends it to `out`.
struct record_id support_sign_entry(const struct envelope_signer *root, uint64_t number,
                                    const struct hash *previous, struct authority_entry entry,
                                    struct buffer *out);
// Signs `entry` as the next entry of trust->log and adds it there. Also appends it to `out`, which may be
// NULL.
struct record_id support_trust_entry(struct support_trust *trust, struct authority_entry entry,
                                     struct buffer *out);
// Adds `count` operators with all rights, with seeds counting up from SUPPORT_ALICE.
void support_trust_operators(struct support_trust *trust, size_t count);

// Returns the stamp for `ms` after SUPPORT_WALL_MS.
uint64_t support_stamp(int64_t ms);

struct record_id support_sign_pause(const struct envelope_signer *signer, const struct pause *pause,
                                    struct buffer *out);
struct record_id support_sign_removal(const struct envelope_signer *signer, const struct removal *removal,
                                      struct buffer *out);
struct record_id support_sign_run_request(const struct envelope_signer *signer,
                                          const struct run_request *request, struct buffer *out);

#endif
