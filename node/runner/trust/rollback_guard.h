// rollback_guard.h - rollback protection: the newest verified state of each job, stored in DIR/runner/floors.
//
// For each job name it keeps the highest deleted incarnation, the highest definition in the order
// (incarnation, version, stamp, record id), and the current incarnation's pauses with the resumes that lift
// them. A compromised network process can withhold newer records, but cannot undo one by presenting an older
// one. Only a revocation by a root key lowers the state: the revoked signer's definitions, pauses, resumes
// and deletes become void unless the revocation lists them (crdt/permission_check.h), and the network process
// resends the records that they had replaced. The state never falls below the highest definition or deletion
// of any other key, which is kept as a fallback.
// Secrets are protected in the same way, under names of their own, with the secret record as the definition.
// So are the outlines of upstream jobs (proto/record/job_outline.h).
// These are the rules of crdt/table_job_merge.h in compact form: a name costs about 200 bytes, because
// definitions are not stored here.
//
// Changes are appended to the file and are durable after rollback_sync. Mutating functions return 0, one of
// the outcomes below, or -errno.
#ifndef NODE_RUNNER_TRUST_ROLLBACK_GUARD_H
#define NODE_RUNNER_TRUST_ROLLBACK_GUARD_H

#include "crdt/authority_log.h"
#include "node/runner/disk/append_log.h"
#include "proto/record/change_records.h"
#include "proto/record/definition.h"
#include "proto/record/secret_record.h"

enum {
    ROLLBACK_KNOWN = 1,  // the record was already applied
    ROLLBACK_SUPERSEDED, // a newer record is known
    ROLLBACK_FULL,       // no space for another name (TABLE_NAME_COUNT_MAX), or for another pause of this job
    // Maximum entries stored per job. Each pause counts as one, and so does each cancellation of a pause.
    ROLLBACK_PAUSE_COUNT_MAX = 512,
    ROLLBACK_FALLBACK_COUNT_MAX = 256, // keys per name; beyond that, the lowest record is forgotten
};

// Identifies a signed record and its signer.
struct rollback_signed {
    struct hash id;
    struct node_id signer;
};

// A definition, or a deletion, which has an even incarnation and no version or stamp. Incarnation 0 means
// none.
struct rollback_definition {
    uint64_t incarnation, version, stamp;
    struct rollback_signed by;
    bool is_withdrawn; // see rollback_set_withdrawn()
};

struct rollback_pause {
    struct rollback_signed by;
    uint64_t incarnation;
    int64_t until_ms; // when the pause ends, or 0 if it lasts until the job is resumed
};

struct rollback_lift { // cancellation of one pause by a resume record
    struct hash pause;
    uint64_t incarnation;
    uint64_t stamp;
    struct rollback_signed by;
};

struct rollback_entry {
    uint8_t job[16];    // hash of the job name
    int64_t expires_ms; // wall time at which a transient job expires, otherwise 0
    struct rollback_definition deleted;
    struct rollback_definition definition;
    struct rollback_pause *pauses;         // owned
    struct rollback_lift *lifts;           // owned
    struct rollback_definition *fallbacks; // owned; see rollback_keep_fallback()
    size_t fallback_count, fallback_capacity;
    size_t pause_count, pause_capacity;
    size_t lift_count, lift_capacity;
    struct rollback_entry *next_by_id; // next entry in the same `by_id` bucket
};

struct rollback_guard {
    struct append_log log;
    struct rollback_entry **slots; // owned hash table with open addressing, keyed by job name
    struct rollback_entry **by_id; // slot_count hash chains, keyed by definition id
    size_t slot_count, count;
    uint64_t compact_at_bytes;
    int64_t next_expiry_ms; // no entry expires before this wall time
};

int rollback_open(struct rollback_guard *guard, int directory) WARN_UNUSED;
// Closes the guard. May be called even if rollback_open failed.
void rollback_close(struct rollback_guard *guard);

// Returns the state of a job, or NULL if the name is unknown.
const struct rollback_entry *rollback_find(const struct rollback_guard *guard, const char *namespace_name,
                                           const char *name);
const struct rollback_entry *rollback_find_job(const struct rollback_guard *guard,
                                               const char *job); // by "namespace/name"
const struct rollback_entry *rollback_find_secret(const struct rollback_guard *guard,
                                                  const char *namespace_name, const char *name);
// Marks the current definition with this id as outside the view of this worker, or lifts the mark. The mark
// is not stored. Returns true if it has changed.
bool rollback_set_withdrawn(struct rollback_guard *guard, const struct hash *id, bool is_withdrawn);
// Returns true if `id` is the current record of some job or secret, which implies that its signature was
// verified.
bool rollback_has_definition(const struct rollback_guard *guard, const struct hash *id);
// Returns the job's incarnation, a counter that increases each time a job of this name is created or deleted.
// An odd value means that the job exists, an even one that it was deleted, and 0 that neither is known.
uint64_t rollback_incarnation(const struct rollback_entry *entry);
// Orders records by (incarnation, version, stamp, record id), lowest first.
int rollback_compare(const struct rollback_definition *a, const struct rollback_definition *b);
// Keeps a superseded record in memory if it is its key's highest. Returns true if the entry has changed.
bool rollback_keep_fallback(struct rollback_entry *entry, struct rollback_definition record);
// Returns true if a higher definition or deletion than `record` is known.
bool rollback_is_superseded(const struct rollback_entry *entry, const struct rollback_definition *record);
bool rollback_is_paused(const struct rollback_entry *entry, int64_t wall_ms);

struct rollback_newest {
    uint64_t incarnation; // see rollback_incarnation()
    struct hash id;       // of a definition or an outline, if the job exists
};
// Returns the newest state of a job, by its outlines too.
struct rollback_newest rollback_find_newest(const struct rollback_guard *guard, const char *namespace_name,
                                            const char *name);

int rollback_define(struct rollback_guard *guard, const struct definition *definition,
                    const struct rollback_signed *by) WARN_UNUSED;
int rollback_outline(struct rollback_guard *guard, const struct definition *outline,
                     const struct rollback_signed *by) WARN_UNUSED;
int rollback_set_secret(struct rollback_guard *guard, const struct secret *secret,
                        const struct rollback_signed *by) WARN_UNUSED;
int rollback_delete(struct rollback_guard *guard, const struct removal *removal,
                    const struct rollback_signed *by) WARN_UNUSED;
int rollback_pause(struct rollback_guard *guard, const struct pause *pause,
                   const struct rollback_signed *by) WARN_UNUSED; // also applies resumes

// Removes the records that are no longer valid because the authority log has revoked their signer. Returns 0
// or -errno.
int rollback_recheck(struct rollback_guard *guard, const struct authority_log *log) WARN_UNUSED;
// Call once when the log has a new head. If that entry changes an operator's scope, forgets the operator's
// records that it does not list, because the job table may have dropped them. Returns 0 or -errno.
int rollback_narrow(struct rollback_guard *guard, const struct authority_log *log) WARN_UNUSED;
// Call once when a checkpoint has taken entries back. Forgets the records of all operators with limits, which
// a void entry may have lifted. Returns 0 or -errno.
int rollback_rewind(struct rollback_guard *guard, const struct authority_log *log) WARN_UNUSED;
// Forgets the transient jobs that have expired. Their names alone keep them from starting.
void rollback_expire(struct rollback_guard *guard, int64_t wall_ms);
// Syncs changes to disk, and compacts the file when it has grown too large. Returns 0 or -errno.
int rollback_sync(struct rollback_guard *guard) WARN_UNUSED;

#endif
