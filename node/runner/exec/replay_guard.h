// replay_guard.h - replay guard: remembers which attempts of which occurrences have started, so that none
// starts twice.
//
// The table is bounded. When it is full, the trigger with the most entries loses its older half, and a
// watermark for that trigger makes everything due at or before the newest evicted entry count as started. A
// job that runs every second therefore loses only its own late starts, and eviction never allows a second
// start. Run requests have no due time, so they are kept until they are too old to be accepted.
#ifndef NODE_RUNNER_EXEC_REPLAY_GUARD_H
#define NODE_RUNNER_EXEC_REPLAY_GUARD_H

#include "node/ledger/occurrence_id.h"

enum {
    REPLAY_GUARD_COUNT_MAX = 65536,
    REPLAY_GUARD_COUNT_KEPT = 4096,     // number of newest entries that never expire, even if the clock jumps
    REPLAY_GUARD_SERIES_COUNT_MIN = 32, // entries per trigger that replay_guard_shrink always keeps
};
#define REPLAY_GUARD_EARLY_MS         60000LL
#define REPLAY_GUARD_AGE_MS           (8LL * 24 * 3600 * 1000)
#define REPLAY_GUARD_WATERMARK_AGE_MS (400LL * 24 * 3600 * 1000)

struct replay_guard_key {
    uint8_t occurrence[16];
    // Identifies the trigger: a hash of (job, incarnation, schedule version, trigger, target), or 0 for a
    // manual run
    uint64_t series;
    int64_t due_ms;
};

struct replay_guard_entry {
    struct replay_guard_key key;
    int64_t at_ms; // wall time of the last attempt
    uint16_t attempt;
    bool is_inherited; // an earlier runner made the start
    bool is_scheduled; // see replay_guard_mark_scheduled
};

struct replay_guard_watermark {
    uint64_t series;
    int64_t due_ms;
};

struct replay_guard {
    struct replay_guard_entry *slots; // owned hash table with open addressing; attempt 0 marks an empty slot
    size_t slot_count, count;
    struct replay_guard_watermark *watermarks; // owned; sorted by series
    size_t watermark_count, watermark_capacity;
};

// Returns the replay-guard key of an occurrence. A manual run is keyed only by its request's record id and
// task number, so it runs once per node and task.
struct replay_guard_key replay_guard_key_of(const struct ledger_occurrence *occurrence);

void replay_guard_deinit(struct replay_guard *guard); // safe on a zeroed struct

// Returns the number of the last attempt that started, or 0 if none.
uint16_t replay_guard_attempt(const struct replay_guard *guard, const struct replay_guard_key *key);
// Marks all entries as made by an earlier runner. Call after loading them.
void replay_guard_mark_inherited(struct replay_guard *guard);
// Returns true if this runner, not an earlier one, started the occurrence.
bool replay_guard_is_own(const struct replay_guard *guard, const struct replay_guard_key *key);
// Returns true if the occurrence was started too early: its recorded start time, corrected by the clock
// offset `offset_ms`, is more than REPLAY_GUARD_EARLY_MS before the due time. The clock was wrong at that
// start, so the occurrence must still run at its real due time.
bool replay_guard_was_early(const struct replay_guard *guard, const struct replay_guard_key *key,
                            int64_t offset_ms);
// Returns true if the due time is so old that its trigger's entries for that period were evicted. The run may
// then already have started.
bool replay_guard_is_forgotten(const struct replay_guard *guard, const struct replay_guard_key *key);

// Counts the occurrences of one trigger (`series`) whose last attempt started after wall time `after_ms`.
size_t replay_guard_count_since(const struct replay_guard *guard, uint64_t series, int64_t after_ms);
// Records an attempt. Returns false if the table is full of run requests, which cannot be evicted.
bool replay_guard_add(struct replay_guard *guard, const struct replay_guard_key *key, uint16_t attempt,
                      int64_t at_ms) WARN_UNUSED;
void replay_guard_add_watermark(struct replay_guard *guard, uint64_t series, int64_t due_ms);
// Forgets starts with due times after `now_ms`. They were made while the clock was ahead, and must run again
// when their time comes.
void replay_guard_forget_ahead(struct replay_guard *guard, int64_t now_ms);
// Evicts entries older than REPLAY_GUARD_AGE_MS, except the newest REPLAY_GUARD_COUNT_KEPT.
void replay_guard_expire(struct replay_guard *guard, int64_t now_ms);
// Notes that an added key has the due time of a schedule, so that a watermark can replace its entry. That is
// not so for an event: its time may differ in a repeated request, and its entry counts towards a rate limit.
void replay_guard_mark_scheduled(struct replay_guard *guard, const struct replay_guard_key *key);
// If more than `count_max` entries are marked as scheduled, evicts each trigger's oldest beyond an equal
// share.
void replay_guard_shrink(struct replay_guard *guard, size_t count_max);

#endif
