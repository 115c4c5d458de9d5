// replay_guard.h - replay guard: remembers which attempts of which occurrences have started, so that none
// starts twice.
//
// An occurrence takes one entry, which the tasks of a run request share. The guard never refuses an entry. It
// makes space by replacing the oldest entries of a group with a watermark: everything in that group that is
// dated at or before the watermark counts as started, as with the left edge of an anti-replay window (RFC
// 4303, 3.4.3). Eviction can therefore deny a late start, but does not allow a second one. Groups share the
// space by max-min fairness, so only the largest ones lose entries.
//
// Eviction sorts the table, once each time that it has grown by a quarter.
#ifndef NODE_RUNNER_EXEC_REPLAY_GUARD_H
#define NODE_RUNNER_EXEC_REPLAY_GUARD_H

#include "node/ledger/occurrence_id.h"

enum {
    REPLAY_GUARD_COUNT_MAX = BOUND(65536, 1024), // entries that all series share, besides the newest of each
    REPLAY_GUARD_POOL_FACTOR = 6,       // pools are cut down when the whole table is this many times as large
    REPLAY_GUARD_COUNT_KEPT = 4096,     // number of newest entries that never expire, even if the clock jumps
    REPLAY_GUARD_SERIES_COUNT_MIN = 32, // default of `reserved_count`
    REPLAY_GUARD_TASK_COUNT = UINT8_MAX + 1,
};
#define REPLAY_GUARD_EARLY_MS 60000LL
#define REPLAY_GUARD_AGE_MS   (8LL * 24 * 3600 * 1000) // older entries are replaced with a watermark
// Longer than any cause is valid (30 days), plus the time that its run may spend queued and retrying (9 days)
#define REPLAY_GUARD_LIFETIME_MS (40LL * 24 * 3600 * 1000)

// What the `due_ms` of a key is. The journal stores these numbers.
enum replay_guard_dating {
    REPLAY_GUARD_BY_SCHEDULE, // a due time, which comes again if the clock is set back
    REPLAY_GUARD_BY_CAUSE, // the time of a run request, event, upstream result, or file change; the offset of
                           // a delivery
    // The time of the start, for an alert, member change or boot. Watermarks do not apply, because a repeat
    // would have a later time.
    REPLAY_GUARD_BY_START,
    REPLAY_GUARD_WATERMARK, // the entry is the watermark of the group in `series`
};

struct replay_guard_key {
    uint8_t occurrence[16]; // a hash; the tasks of a run request differ only in the first byte
    // The group that is cut down first: one trigger and target of one schedule, or the run requests of a job
    uint64_t series;
    // The group that is cut down if there are too many series: one kind of trigger in one namespace. It is 0
    // in entries from 1.0.0, which are left to expire.
    uint64_t pool;
    uint64_t source; // hash of the upstream job, which has its own rate, or 0; not in the journal
    int64_t due_ms;
    int64_t expires_ms;      // wall time from which the other runner rules deny every attempt
    uint16_t reserved_count; // entries that the series keeps regardless of `disk_count_max`
    uint8_t dating;          // enum replay_guard_dating
    bool is_rated_by_pool;   // the signer of the cause can begin any number of series; not in the journal
};

// The fields of a key that the entries of a series usually have in common, and that are stored once.
struct replay_guard_shared {
    uint64_t series, pool, source;
    int64_t expires_ms; // the latest of all those entries
    uint16_t reserved_count;
};

struct replay_guard_entry {
    uint8_t occurrence[16];
    int64_t due_ms;
    int64_t at_ms; // wall time of the last attempt
    // Owned; the last attempt of each task, by the first byte of its key. NULL while only one has started.
    uint8_t *attempts;
    uint32_t shared; // index into the guard's `shared`
    uint8_t dating;  // enum replay_guard_dating
    uint8_t attempt; // the last attempt of the task in `occurrence`; 0 marks an entry that is being removed
    uint16_t own_count; // starts by this runner, not an earlier one
};

// A zeroed struct is an empty guard with the default bounds.
struct replay_guard {
    size_t count_max;      // replaces REPLAY_GUARD_COUNT_MAX unless 0
    size_t disk_count_max; // a lower bound for a small disk, or 0
    // The disk has no space for the reserves, so that a schedule's series keeps only its share of
    // `disk_count_max`
    bool lacks_space;

    struct replay_guard_entry *entries; // owned; includes the watermarks
    size_t count, capacity;
    uint32_t *slots; // owned hash table with open addressing: an index into `entries` plus 1, or 0
    size_t slot_count;
    struct replay_guard_shared *shared; // owned
    size_t shared_count, shared_capacity;
    size_t evict_at_count;
};

// Returns the key of an occurrence, dated by its due time and without a pool; check_start() completes it. A
// manual run is identified only by its request's record id and task number, so it runs once per node and
// task.
struct replay_guard_key replay_guard_key_of(const struct ledger_occurrence *occurrence);
// The same for a task of a triggered run with `each`. Each REPLAY_GUARD_TASK_COUNT items share an entry,
// whose series does not depend on the length of the list.
struct replay_guard_key replay_guard_key_of_item(const struct ledger_occurrence *task);
// Returns the key of a watermark that is to be restored.
struct replay_guard_key replay_guard_watermark_of(uint64_t group);

// Returns the key of one of the guard's entries. It may expire later than the key that was added.
struct replay_guard_key replay_guard_entry_key(const struct replay_guard *guard,
                                               const struct replay_guard_entry *entry);

void replay_guard_deinit(struct replay_guard *guard); // safe on a zeroed struct

// Returns the number of the last attempt that started, or 0 if none.
uint16_t replay_guard_attempt(const struct replay_guard *guard, const struct replay_guard_key *key);
// Counts the starts of the occurrence by this runner, not an earlier one. The tasks of a run request count
// together.
uint16_t replay_guard_count_own(const struct replay_guard *guard, const struct replay_guard_key *key);
void replay_guard_uncount_own(struct replay_guard *guard, const struct replay_guard_key *key); // one start
// Returns true if the occurrence was started too early: its recorded start time, corrected by the clock
// offset `offset_ms`, is more than REPLAY_GUARD_EARLY_MS before the due time. The clock was wrong at that
// start, so the occurrence must still run at its real due time.
bool replay_guard_was_early(const struct replay_guard *guard, const struct replay_guard_key *key,
                            int64_t offset_ms);
// Returns true if a watermark covers the occurrence, so that it may already have started.
bool replay_guard_is_forgotten(const struct replay_guard *guard, const struct replay_guard_key *key);
// Counts the occurrences with the series and source of `key` whose last attempt started after wall time
// `after_ms`.
size_t replay_guard_count_since(const struct replay_guard *guard, const struct replay_guard_key *key,
                                int64_t after_ms);

// Records that `attempt` (1 to 255) starts at wall time `at_ms`, and evicts if the table has grown enough.
void replay_guard_add(struct replay_guard *guard, const struct replay_guard_key *key, uint16_t attempt,
                      int64_t at_ms);
// Records a start or watermark of an earlier runner. Evicts nothing.
void replay_guard_restore(struct replay_guard *guard, const struct replay_guard_key *key, uint16_t attempt,
                          int64_t at_ms);
// Call when the clock was set back. Forgets the scheduled starts that are due after `wall_ms`, which must run
// again when their time comes, and moves all other dates back to `wall_ms`.
void replay_guard_forget_ahead(struct replay_guard *guard, int64_t wall_ms);
// Drops the series that have expired, and evicts the entries that are too old or too many.
void replay_guard_expire(struct replay_guard *guard, int64_t wall_ms);

#endif
