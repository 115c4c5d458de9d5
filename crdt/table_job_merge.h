// table_job_merge.h - one job of the job table: its records and the state derived from them.
//
// The state is a pure function of the set of accepted records:
//   incarnation  the highest among the definitions and deletes: odd = exists, even = deleted, 0 = none
//   active       the definition of that incarnation with the highest (version, stamp, record id)
//   conflicts    concurrent edits that lost: other definitions of the same version, and those of the previous
//                version that the author of the active one had not seen. Only the highest count, up to a
//                limit.
//   pauses       the pauses of that incarnation that no resume has lifted
// The live records determine this state: the active definition, conflicts, open pauses, resumes and the
// highest delete. Only they are fingerprinted and synchronized. Older records are kept for a while, and each
// key's highest for good, because a revocation can invalidate the records that superseded them.
// A secret is an entry of the same type, with secret records in place of definitions and a name of its own.
// Its records may be pages (proto/record/secret_record.h), which compete only where they overlap. A node thus
// keeps the old value until its new page arrives, and a table that holds one node's pages agrees on them.
// Incarnations are the causal lengths of Yu & Rostad, "A Low-Cost Set CRDT", 2020.
#ifndef CRDT_TABLE_JOB_MERGE_H
#define CRDT_TABLE_JOB_MERGE_H

#include "crdt/table_record.h"

enum {
    TABLE_JOB_RECORD_COUNT_MAX = 16384,
    TABLE_JOB_OLD_DEFINITION_COUNT_MAX = 8, // superseded definitions kept per job
    TABLE_JOB_OLD_DELETE_COUNT_MAX = 64,
    TABLE_JOB_CONFLICT_COUNT_MAX = 64,
    TABLE_SECRET_CONFLICT_COUNT_MAX = 1 << SECRET_PAGE_BITS_MAX, // all pages of a version
};

struct table_job_decoded;

enum { TABLE_JOB_DECODED_COUNT_MAX = BOUND(64, 1) }; // definitions that the cache keeps when it is trimmed

// Decoded definitions, in the order of decoding. A fleet may have 100,000 jobs, but only a few are in use at
// a time. Lookups only add entries; the owner of the table frees them where it holds no pointer.
struct table_job_cache { // a zeroed struct is an empty cache
    bool is_expired;     // the next trim frees all entries
    struct table_job_decoded *newest, *oldest;
    size_t count;
};

struct table_job {
    struct tree_node by_name;          // must be the first member
    struct table_record *records;      // owned; list sorted by table_record_compare
    const struct table_record *active; // the definition in effect, or NULL if the job is deleted or has none
    struct table_job_decoded *decoded; // owned; cache entry for `active`, or NULL
    struct table_job *next_changed;    // link in the table's list of changed jobs
    struct tree *lifts;                // owned; the resumes by the pauses that they name, or NULL
    uint64_t incarnation;
    uint32_t record_count;
    uint32_t open_pause_count; // number of pauses that no resume has ended, including expired ones
    uint32_t conflict_count;
    bool is_changed : 1;
    bool has_new_incarnation : 1; // since it was last popped as changed
    bool is_secret : 1;           // the entry is a secret, not a job
    bool is_withdrawn : 1;        // see table_set_withdrawn()
    bool allows_workers : 1;      // kept by the owner of the table
    uint8_t name_offset;
    char names[]; // namespace and name, each NUL-terminated
};

struct table_job_key {
    const char *namespace_name;
    const char *name;
    bool is_secret;
};

struct table_job *table_job_new(const struct table_job_key *key);
void table_job_free(struct table_job *job); // also frees the job's records
struct table_job_key table_job_get_key(const struct table_job *job);
void table_job_get_name(const struct table_job *job, char out[NAME_JOB_SIZE]); // "namespace/name"
// Orders jobs before secrets, and each by namespace, then name.
int table_job_compare(const struct tree_node *node, const void *key);

void table_job_add(struct table_job *job, struct table_record *record);
// Unlinks the record from the job. The caller frees the record.
void table_job_remove(struct table_job *job, struct table_record *record);
// Recomputes the job's state from its records and updates `live`, the table's fingerprint. Returns true if
// anything changed.
bool table_job_update(struct table_job *job, struct fingerprint *live);
// The part of table_job_update() for one pause or resume. Such a record affects only itself and the pauses
// that it names.
bool table_job_update_pause(struct table_job *job, struct table_record *record, struct fingerprint *live);
// Marks the records that take effect if those of other keys become void: each key's highest definition,
// deletion or set of pages, and the pauses and resumes of such a definition once it is deleted. Where others
// are dropped, these are only hidden, so no key can evict what another has signed. The last good version is
// kept in the same way, and so is each key's highest void record, because a root key can undo a revocation.
void table_job_mark_fallbacks(struct table_job *job);
// Returns a superseded definition, page, outline or delete below the highest ones that are kept, or NULL.
// Hides the fallbacks among those instead.
struct table_record *table_job_find_surplus(struct table_job *job);

// Returns true if a revocation of its signer should list this record of a job or secret: it is in effect, or
// is the deletion that takes effect once the crafted records are void. Only voiding those frees the name.
bool table_job_outlasts_signer(const struct table_record *record, int64_t wall_ms);

// What one key has of a job's records. The limits of a job apply to each key, so none can lock others out.
struct table_job_own {
    size_t count;
    size_t pause_count; // of those, the pauses and resumes
    bool has_open_pause;
    struct table_record *dispensable; // the lowest superseded record, or else the highest
};

struct table_job_own table_job_find_own(const struct table_job *job, const struct node_id *key);

// Returns true for the version that its job's active definition names as `fallback`. That record is not live,
// because version 1.1 would compute another fingerprint; a node that lacks it asks for it by id.
bool table_job_is_last_good(const struct table_record *record);
// Returns that version, or NULL if it is not stored or its signer has lost permission.
const struct table_record *table_job_last_good(const struct table_job *job);
// Returns true if `record` is that version, and runs on the peers that the active definition selects. That
// needs one signer for both, or a key could move another's command to further nodes. A worker gets no version
// that does not select it.
bool table_job_moves_last_good(const struct table_record *record);
// Returns the job's newest outline, or NULL if there is none or a later definition or deletion is known.
const struct table_record *table_job_outline(const struct table_job *job);
// Returns true if the job has a pause that no resume has ended and that has not expired at `wall_ms`.
bool table_job_is_paused(const struct table_job *job, int64_t wall_ms);
// Returns the earliest pause that was over by `wall_ms` but lasted beyond `after_ms`, or NULL. Sets
// *ret_end_ms to the wall time at which it expired or was lifted. A lifted pause is found only while its
// superseded record is kept.
const struct table_record *table_job_find_ended_pause(const struct table_job *job, int64_t after_ms,
                                                      int64_t wall_ms, int64_t *ret_end_ms);
enum table_job_state { TABLE_JOB_UNKNOWN, TABLE_JOB_EXISTS, TABLE_JOB_DELETED };

// Decodes the job's incarnation. `job` may be NULL.
enum table_job_state table_job_state_of(const struct table_job *job);
// Returns the wall time at which the job was deleted, or INT64_MAX if no deletion is on record. A job can be
// deleted and created again, so `incarnation` selects which of its lifetimes is meant.
int64_t table_job_deleted_ms(const struct table_job *job, uint64_t incarnation);
// Returns true if the job has an active definition whose signer is still authorized. Does not check pauses.
bool table_job_is_runnable(const struct table_job *job);
// Returns whether the signer of the job's current definition is still authorized, or PERMISSION_GRANTED if
// the job has no definition.
enum permission table_job_permission(const struct table_job *job);

// Returns the decoded active definition, or NULL. The pointer is valid until the definition changes or one of
// the next two functions frees it. No lookup invalidates it.
const struct definition *table_job_definition(struct table_job *job, struct table_job_cache *cache);
// Frees the oldest entries beyond TABLE_JOB_DECODED_COUNT_MAX. Invalidates all pointers into the cache.
void table_job_cache_trim(struct table_job_cache *cache);
// Makes the next trim free all entries. Those that were decoded in a burst of work lie scattered over the
// heap, where each keeps a page resident.
void table_job_cache_expire(struct table_job_cache *cache);
// Like table_job_cache_trim(), but frees only entries that were added since the cache had `count` of them.
// Pointers from before then stay valid.
void table_job_cache_rewind(struct table_job_cache *cache, size_t count);

// Returns the decoded active record of a secret, or NULL. It may be one of many pages, so ask it about a node
// only through table_job_page(). The pointers from these functions are valid until the secret changes.
const struct secret *table_job_secret(struct table_job *entry);

struct table_job_page {
    const struct table_record *record;
    struct secret secret;
};

// Returns the page of a secret that is in effect for the node, or NULL if there is none. `entry` may be NULL.
const struct table_job_page *table_job_page(struct table_job *entry, const struct node_id *node);
// Iterates over the pages that are in effect, in the order of their node ids. Pass NULL to get the first.
const struct table_job_page *table_job_next_page(struct table_job *entry, const struct table_job_page *last);

// These iterate over the job's pauses that no resume has ended, and over its definitions that lost to a
// concurrent edit. Pass NULL first, then the previous result.
const struct table_record *table_job_next_pause(const struct table_job *job, const struct table_record *last);
const struct table_record *table_job_next_conflict(const struct table_job *job,
                                                   const struct table_record *last);
// Iterates over the job's records, including superseded ones that are not hidden, highest version first.
const struct table_record *table_job_next_record(const struct table_job *job,
                                                 const struct table_record *last);

#endif
