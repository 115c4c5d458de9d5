// table_record.h - a signed record of the job table: a definition, secret, pause, resume, delete or run
// request.
//
// Holds the original bytes and the few fields that merging needs; the rest is decoded on demand. The struct
// is small because a device with 64 MB may hold 100,000 records.
#ifndef CRDT_TABLE_RECORD_H
#define CRDT_TABLE_RECORD_H

#include "crdt/avl_tree.h"
#include "crdt/permission_check.h"
#include "crdt/set_fingerprint.h"
#include "proto/record/change_records.h"
#include "proto/record/definition.h"
#include "proto/record/secret_record.h"

enum table_record_kind {
    TABLE_RECORD_DEFINITION = 1,
    TABLE_RECORD_PAUSE,
    TABLE_RECORD_RESUME,
    TABLE_RECORD_DELETE,
    TABLE_RECORD_RUN_REQUEST,
    TABLE_RECORD_SECRET,
    TABLE_RECORD_OUTLINE, // only workers hold these; never live, and no part of the job's state
};

struct table_record {
    struct tree_node by_id; // must be the first member
    struct record_id id;
    uint64_t stamp;
    uint64_t incarnation;
    uint64_t version; // version of a definition or secret; 0 for other kinds
    // Identifies a definition's schedule: a hash of its settings, its version and its start. The schedule
    // version alone does not, because concurrent edits give different schedules the same number.
    uint64_t schedule_tag;
    uint64_t authority_number;
    // When a pause ends, or the latest time at which a requested run may start; 0 if there is no limit
    int64_t until_ms;
    int64_t expires_ms; // wall time at which table_prune drops the record, or 0 for never
    struct table_job *job;
    struct table_record *next; // next record of the same job
    // Owned. In a resume record, the ids of the pauses that it ends. In a job definition, the ids of the
    // earlier versions that its author had seen; with `names_last_good`, its `fallback` follows them.
    struct hash *lifts;
    uint32_t lift_count;
    uint32_t size;           // size of `envelope` in bytes
    struct secret_page page; // of a secret
    uint32_t trigger_weight; // see table_record_weigh()
    uint16_t wildcard_bytes; // in the name patterns of a definition, each from its first wildcard on
    uint16_t run_count;      // that a run request asks for
    uint16_t task_count;     // in a chunk of a batch
    uint8_t kind;            // enum table_record_kind
    uint8_t permission;      // enum permission, as of the last check against the authority log
    bool is_live;            // the record is in effect, so it is fingerprinted and synchronized with peers
    bool is_fallback;        // see table_job_mark_fallbacks()
    bool is_hidden;          // it would have been dropped if it were no fallback
    bool names_last_good;    // see `lifts`
    bool is_charged, is_charged_as_live, is_obsolete; // private to crdt/table_shares.c
    bool has_outline;   // a definition that table_record_outline() has succeeded on; a cache
    uint8_t envelope[]; // the signed bytes as received
};

// The fields decoded from a record body. Pointers are valid as long as the body and the arena.
struct table_record_fields {
    enum table_record_kind kind;
    char namespace_name[NAME_SIZE];
    char name[NAME_SIZE]; // job name, or event name for a request that emits an event
    bool is_secret;       // the record sets or deletes a secret
    struct secret_page page;
    bool is_cancel; // the record is a request to cancel
    uint64_t incarnation;
    uint64_t version;
    uint64_t stamp;
    uint64_t authority_number;
    int64_t until_ms;
    int64_t expires_ms;
    const struct hash *lifts;
    size_t lift_count;
    union { // the whole body, by `kind`
        struct definition definition;
        struct secret secret;
        struct pause pause;
        struct removal removal;
        struct run_request request;
    } body;
};

enum {
    TABLE_RECORD_MALFORMED = 1,
    TABLE_RECORD_WRONG_KIND,
};

// Decodes the body of an envelope whose signature has already been verified.
int table_record_read(const struct envelope *envelope, struct arena *arena,
                      struct table_record_fields *ret_fields) WARN_UNUSED;
// Returns the permissions that the record's signer needs. The result points into `fields`.
struct permission_request table_record_request(const struct table_record_fields *fields);
// Returns the permission of a stored record after the authority log has changed.
enum permission table_record_authorize(const struct authority_log *log, const struct table_record *record);
// Returns true if only a crafted record can have brought a job or secret to this incarnation. Following it
// could use up the name for good. The bound is the stamp of `wall_ms`, which grows, so a number below it
// always has a successor.
bool table_record_is_crafted(uint64_t incarnation, int64_t wall_ms);
// Returns how many triggers the record counts as (table_shares.h); 0 unless it is a definition.
uint32_t table_record_weigh(const struct table_record_fields *fields);
uint32_t table_record_weigh_trigger(const struct definition *definition,
                                    const struct definition_trigger *trigger); // its part

struct table_record *table_record_new(const struct record_id *id, const struct table_record_fields *fields,
                                      struct bytes envelope);
void table_record_free(struct table_record *record);
struct bytes table_record_bytes(const struct table_record *record);
struct envelope table_record_envelope(const struct table_record *record); // the result points into the record
struct node_id table_record_signer(const struct table_record *record);

// These decode the full body of a stored record. Pointers in the result are valid as long as the arena.
void table_record_definition(const struct table_record *record, struct arena *arena, struct definition *ret);
// Returns a zeroed definition if `record` is NULL or of another kind.
struct definition table_record_as_definition(const struct table_record *record, struct arena *arena);
void table_record_pause(const struct table_record *record, struct arena *arena, struct pause *ret);
void table_record_run_request(const struct table_record *record, struct arena *arena,
                              struct run_request *ret);

// Appends the signed outline of a definition to `out` (proto/record/job_outline.h). Returns false if it has
// none.
bool table_record_outline(const struct table_record *record, const struct authority_log *log,
                          struct buffer *out);
bool table_record_places_job(const struct table_record *record); // true for a definition or an outline

// Sets whether the record is in effect and updates `live`, the fingerprint of all such records. Returns true
// if the flag changed.
bool table_record_set_live(struct table_record *record, bool is_live, struct fingerprint *live);
// Returns true for a definition or a secret, of which the highest version is in effect.
bool table_record_is_versioned(const struct table_record *record);
bool table_record_is_pause_or_resume(const struct table_record *record);
// Returns true if the record passed the permission check, so that it counts when the job's state is computed.
bool table_record_counts(const struct table_record *record);
// Returns true if the record may not start runs because its signer has lost permission.
bool table_record_is_denied(const struct table_record *record);
// Returns true if the two secret records are pages that one command has signed.
bool table_record_is_sibling(const struct table_record *a, const struct table_record *b);
// Compares two records in descending order of (incarnation, version, stamp, id).
int table_record_compare(const struct table_record *a, const struct table_record *b);

#endif
