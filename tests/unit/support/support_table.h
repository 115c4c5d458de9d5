// support_table.h - a test fixture with two operators and a job table, and helpers that sign table records.
#ifndef TESTS_UNIT_SUPPORT_SUPPORT_TABLE_H
#define TESTS_UNIT_SUPPORT_SUPPORT_TABLE_H

#include "crdt/job_table.h"
#include "tests/unit/support/support_trust.h"

struct support_record {
    struct buffer envelope;
    struct record_id id;
};

struct support_table {
    struct support_trust trust; // Alice and Bob are operators with full scope
    struct envelope_signer alice, bob;
    struct table table;
};

void support_table_init(struct support_table *fixture);
void support_table_deinit(struct support_table *fixture);
// Builds a revocation that keeps valid those of the given records that the signer stamped up to `at_ms`.
struct support_revocation {
    struct authority_entry entry; // points into `keep`
    struct record_prefix keep[LIMIT_KEEP_COUNT_MAX];
};
void support_revocation_init(struct support_revocation *revocation, uint8_t number, int64_t at_ms);
void support_revocation_keep(struct support_revocation *revocation, struct bytes envelope,
                             const struct hash *id);
int support_table_add(struct support_table *fixture, const struct support_record *record);
// Like support_table_add(), but also frees the record.
int support_table_take(struct support_table *fixture, struct support_record record);
struct table_job *support_table_job(const struct support_table *fixture, const char *name);

void support_record_deinit(struct support_record *record);

// These sign records in namespace main at the current head of the authority log; for `at_ms` see
// support_stamp. support_edit() signs a version of "backup" that edits seen[0] and resolves the other `seen`
// versions.
struct support_record support_edit(const struct support_table *fixture, const struct envelope_signer *signer,
                                   uint64_t version, const struct record_id *seen, size_t seen_count);
struct support_record support_define(const struct support_table *fixture,
                                     const struct envelope_signer *signer, const char *name,
                                     uint64_t incarnation, uint64_t version);
struct support_record support_pause(const struct support_table *fixture, const struct envelope_signer *signer,
                                    const char *name, uint64_t incarnation, int64_t at_ms);
struct support_record support_pause_until(const struct support_table *fixture, const char *name,
                                          int64_t until_ms);
struct support_record support_resume(const struct support_table *fixture,
                                     const struct envelope_signer *signer, const char *name,
                                     const struct record_id *lifts, int64_t at_ms);
struct support_record support_delete(const struct support_table *fixture,
                                     const struct envelope_signer *signer, const char *name,
                                     uint64_t incarnation, int64_t at_ms);
struct support_record support_run_request(const struct support_table *fixture,
                                          const struct envelope_signer *signer, const char *name,
                                          int64_t at_ms);

#endif
