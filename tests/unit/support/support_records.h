// support_records.h - a test fleet with keys from fixed seeds, and a valid record of every kind for tests to
// use or corrupt.
#ifndef TESTS_UNIT_SUPPORT_SUPPORT_RECORDS_H
#define TESTS_UNIT_SUPPORT_SUPPORT_RECORDS_H

#include "proto/record/authority_records.h"
#include "proto/record/change_records.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"
#include "proto/record/member_records.h"
#include "proto/record/signed_envelope.h"

#define SUPPORT_WALL_MS 1790000000000LL // 2026-09-21, the signing time of all test records
#define SUPPORT_STAMP   ((uint64_t)SUPPORT_WALL_MS << 16)

// Returns a signer for `fleet` whose seed is the byte `number` repeated. Pass a NULL `fleet` to sign a
// genesis record.
struct envelope_signer support_signer(const struct fleet_id *fleet, uint8_t number);

// The fleet "katydids": a root key (seed 1), an operator "ops" with all rights (seed 2) and a node "nas"
// (seed 3).
struct support_fleet {
    struct fleet_id id;
    struct envelope_signer root;
    struct envelope_signer operator_;
    struct envelope_signer node;
    struct node_id node_id;
    struct record_id entry_id;    // id of authority entry 1, the head of the log
    struct record_id admitted_id; // id of the node record
    struct buffer genesis;        // envelope of the genesis record
    struct buffer entry;          // envelope of authority entry 1, which adds the operator
    struct buffer node_record;    // envelope of the node record, with the label role=storage
};
void support_fleet_init(struct support_fleet *fleet);
void support_fleet_deinit(struct support_fleet *fleet);

// Returns a definition of main/NAME that runs /bin/true as user "nobody" every minute in UTC. It points only
// to static data.
struct definition support_definition(const char *name);
// Appends the signed definition to `out`.
struct record_id support_sign_definition(const struct envelope_signer *signer,
                                         const struct definition *definition, struct buffer *out);

// All envelope kinds that have a codec. support_body() appends a valid body of one such kind to `out`.
// These bodies are recorded in tests/golden, so their values must not change.
extern const enum envelope_kind support_kinds[];
extern const size_t support_kind_count;
void support_body(enum envelope_kind kind, struct buffer *out);

// Returns the next number of a deterministic pseudo-random sequence (splitmix64). `*state` may start at any
// seed.
uint64_t support_random(uint64_t *state);

#endif
