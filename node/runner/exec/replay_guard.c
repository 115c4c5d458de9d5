#include "node/runner/exec/replay_guard.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/sorted_array.h"
#include "proto/record/ledger_records.h"
#include "proto/record/spread_settings.h"

enum { SLOT_COUNT_MIN = 256 };

struct replay_guard_key replay_guard_key_of(const struct ledger_occurrence *occurrence)
{
    struct replay_guard_key key = {.due_ms = occurrence->due_ms};
    struct hasher hasher;
    struct hash hash;
    if (occurrence->trigger == OCCURRENCE_RUN_REQUEST) {
        hash = hash_tagged("katydid-seen-order", bytes_of(occurrence->cause.b, sizeof occurrence->cause.b));
        memcpy(key.occurrence, hash.b, sizeof key.occurrence);
        uint16_t number = spread_task_of(&occurrence->target).number;
        static_assert(SPREAD_COUNT_MAX <= UINT8_MAX + 1, "a task number must fit in one byte");
        // Mix the task number into the key. Task 1 gets the same key as a run without tasks, so that adding
        // shards to a job cannot make an old request run again.
        if (number)
            key.occurrence[0] ^= (uint8_t)(number - 1);
        key.due_ms = 0;
        return key;
    }
    hash = occurrence_id_of(occurrence).hash;
    memcpy(key.occurrence, hash.b, sizeof key.occurrence);
    hasher_start(&hasher, "katydid-seen-series");
    hasher_add_text(&hasher, occurrence->job);
    hasher_add_u64(&hasher, occurrence->incarnation);
    hasher_add_u64(&hasher, occurrence->schedule_version);
    hasher_add_u64(&hasher, occurrence->trigger);
    hasher_add(&hasher, occurrence->target.b, sizeof occurrence->target.b);
    hash = hasher_finish(&hasher);
    memcpy(&key.series, hash.b, sizeof key.series);
    key.series |= 1; // Make the hash non-zero, because 0 is reserved for manual runs.
    return key;
}

void replay_guard_deinit(struct replay_guard *guard)
{
    free(guard->slots);
    free(guard->watermarks);
    *guard = (struct replay_guard){0};
}

// Returns the slot that holds `key`, or the empty slot where it would be inserted.
static struct replay_guard_entry *find_slot(const struct replay_guard *guard,
                                            const struct replay_guard_key *key)
{
    // The key is already a hash, so its first bytes serve as the table index.
    uint64_t start = bytes_load(key->occurrence, sizeof start);
    for (size_t i = (size_t)start & (guard->slot_count - 1);; i = (i + 1) & (guard->slot_count - 1)) {
        struct replay_guard_entry *entry = &guard->slots[i];
        if (entry->attempt == 0 ||
            memcmp(entry->key.occurrence, key->occurrence, sizeof key->occurrence) == 0)
            return entry;
    }
}

uint16_t replay_guard_attempt(const struct replay_guard *guard, const struct replay_guard_key *key)
{
    return guard->slot_count ? find_slot(guard, key)->attempt : 0;
}

void replay_guard_mark_inherited(struct replay_guard *guard)
{
    for (size_t i = 0; i < guard->slot_count; i++)
        if (guard->slots[i].attempt)
            guard->slots[i].is_inherited = true;
}

bool replay_guard_is_own(const struct replay_guard *guard, const struct replay_guard_key *key)
{
    return replay_guard_attempt(guard, key) && !find_slot(guard, key)->is_inherited;
}

bool replay_guard_was_early(const struct replay_guard *guard, const struct replay_guard_key *key,
                            int64_t offset_ms)
{
    const struct replay_guard_entry *entry = guard->slot_count ? find_slot(guard, key) : NULL;
    return entry && entry->attempt && entry->key.series &&
           entry->at_ms + offset_ms + REPLAY_GUARD_EARLY_MS < entry->key.due_ms;
}

static int compare_watermarks(const void *element, const void *key)
{
    const struct replay_guard_watermark *watermark = element;
    const uint64_t *series = key;
    return (watermark->series > *series) - (watermark->series < *series);
}

static bool find_watermark(const struct replay_guard *guard, uint64_t series, size_t *ret_at)
{
    return sorted_find(SORTED(guard->watermarks, guard->watermark_count, compare_watermarks), &series,
                       ret_at);
}

bool replay_guard_is_forgotten(const struct replay_guard *guard, const struct replay_guard_key *key)
{
    size_t at;
    return find_watermark(guard, key->series, &at) && key->due_ms <= guard->watermarks[at].due_ms;
}

void replay_guard_add_watermark(struct replay_guard *guard, uint64_t series, int64_t due_ms)
{
    size_t at;
    if (find_watermark(guard, series, &at)) {
        guard->watermarks[at].due_ms = MAX_OF(guard->watermarks[at].due_ms, due_ms);
        return;
    }
    struct replay_guard_watermark *added =
        SORTED_INSERT(guard->watermarks, guard->watermark_count, guard->watermark_capacity, at);
    *added = (struct replay_guard_watermark){series, due_ms};
}

// Rehashes all entries into `slot_count` slots. Must be called after emptying a slot and before the next
// lookup.
static void rebuild(struct replay_guard *guard, size_t slot_count)
{
    struct replay_guard old = *guard;
    guard->slots = base_alloc(slot_count, sizeof *guard->slots);
    guard->slot_count = slot_count;
    guard->count = 0;
    for (size_t i = 0; i < old.slot_count; i++) {
        if (old.slots[i].attempt == 0)
            continue;
        *find_slot(guard, &old.slots[i].key) = old.slots[i];
        guard->count++;
    }
    free(old.slots);
}

// Evicts an entry. From now on, every due time of the same trigger up to and including this entry's is
// treated as already started.
static void evict(struct replay_guard *guard, struct replay_guard_entry *entry)
{
    if (entry->attempt && entry->key.series)
        replay_guard_add_watermark(guard, entry->key.series, entry->key.due_ms);
    entry->attempt = 0;
}

static int compare_series(const void *a, const void *b)
{
    const struct replay_guard_watermark *left = a, *right = b;
    if (left->series != right->series)
        return left->series < right->series ? -1 : 1;
    return left->due_ms < right->due_ms ? -1 : left->due_ms > right->due_ms;
}

// Finds the trigger with the most entries and stores the median of their due times. Returns false if the
// table holds only manual runs.
static bool find_largest_series(const struct replay_guard *guard, struct replay_guard_watermark *ret_median)
{
    AUTO_FREE struct replay_guard_watermark *dues = base_alloc(guard->count + 1, sizeof *dues);
    size_t count = 0, best = 0, first = 0;
    for (size_t i = 0; i < guard->slot_count; i++)
        if (guard->slots[i].attempt && guard->slots[i].key.series)
            dues[count++] =
                (struct replay_guard_watermark){guard->slots[i].key.series, guard->slots[i].key.due_ms};
    qsort(dues, count, sizeof *dues, compare_series);
    for (size_t i = 0; i < count; i++) {
        if (dues[i].series != dues[first].series)
            first = i;
        if (i - first + 1 > best) {
            best = i - first + 1;
            *ret_median = dues[first + (i - first) / 2];
        }
    }
    return count > 0;
}

size_t replay_guard_count_since(const struct replay_guard *guard, uint64_t series, int64_t after_ms)
{
    size_t count = 0;
    for (size_t i = 0; i < guard->slot_count; i++) {
        const struct replay_guard_entry *entry = &guard->slots[i];
        count += entry->attempt && entry->key.series == series && entry->at_ms > after_ms;
    }
    return count;
}

bool replay_guard_add(struct replay_guard *guard, const struct replay_guard_key *key, uint16_t attempt,
                      int64_t at_ms)
{
    struct replay_guard_watermark median;
    assert(attempt > 0);
    if (guard->count >= REPLAY_GUARD_COUNT_MAX && replay_guard_attempt(guard, key) == 0) {
        if (!find_largest_series(guard, &median))
            return false;
        for (size_t i = 0; i < guard->slot_count; i++)
            if (guard->slots[i].key.series == median.series && guard->slots[i].key.due_ms <= median.due_ms)
                evict(guard, &guard->slots[i]);
        rebuild(guard, guard->slot_count);
    }
    if (guard->count * 4 >= guard->slot_count * 3)
        rebuild(guard, MAX_OF(guard->slot_count * 2, (size_t)SLOT_COUNT_MIN));
    struct replay_guard_entry *entry = find_slot(guard, key);
    if (entry->attempt == 0)
        guard->count++;
    *entry =
        (struct replay_guard_entry){.key = *key, .at_ms = at_ms, .attempt = MAX_OF(attempt, entry->attempt)};
    return true;
}

// Returns the start time of the oldest of the newest REPLAY_GUARD_COUNT_KEPT entries.
static int64_t kept_since(const struct replay_guard *guard)
{
    AUTO_FREE int64_t *times = base_alloc(guard->count + 1, sizeof *times);
    size_t count = 0;
    for (size_t i = 0; i < guard->slot_count; i++)
        if (guard->slots[i].attempt)
            times[count++] = guard->slots[i].at_ms;
    qsort(times, count, sizeof *times, sorted_by_int64);
    return times[count - REPLAY_GUARD_COUNT_KEPT];
}

void replay_guard_forget_ahead(struct replay_guard *guard, int64_t now_ms)
{
    for (size_t i = 0; i < guard->watermark_count; i++)
        guard->watermarks[i].due_ms = MIN_OF(guard->watermarks[i].due_ms, now_ms);
    for (size_t i = 0; i < guard->slot_count; i++)
        if (guard->slots[i].key.series && guard->slots[i].key.due_ms > now_ms)
            // Remove the entry without treating its due time as started, so that it can run again.
            guard->slots[i].attempt = 0;
    if (guard->slot_count)
        rebuild(guard, guard->slot_count);
}

void replay_guard_expire(struct replay_guard *guard, int64_t now_ms)
{
    size_t kept = 0;
    for (size_t i = 0; i < guard->watermark_count; i++)
        if (guard->watermarks[i].due_ms > now_ms - REPLAY_GUARD_WATERMARK_AGE_MS)
            guard->watermarks[kept++] = guard->watermarks[i];
    guard->watermark_count = kept;
    if (guard->count <= REPLAY_GUARD_COUNT_KEPT)
        return;
    int64_t since = MIN_OF(now_ms - REPLAY_GUARD_AGE_MS, kept_since(guard));
    for (size_t i = 0; i < guard->slot_count; i++)
        if (guard->slots[i].at_ms < since)
            evict(guard, &guard->slots[i]);
    rebuild(guard, guard->slot_count);
}

void replay_guard_mark_scheduled(struct replay_guard *guard, const struct replay_guard_key *key)
{
    find_slot(guard, key)->is_scheduled = key->series != 0;
}

void replay_guard_shrink(struct replay_guard *guard, size_t count_max)
{
    if (guard->count <= count_max)
        return;
    AUTO_FREE struct replay_guard_watermark *dues = base_alloc(guard->count, sizeof *dues);
    size_t count = 0, series_count = 1;
    for (const struct replay_guard_entry *at = guard->slots; at < guard->slots + guard->slot_count; at++)
        if (at->attempt && at->is_scheduled)
            dues[count++] = (struct replay_guard_watermark){at->key.series, at->key.due_ms};
    if (count <= count_max)
        return;
    qsort(dues, count, sizeof *dues, compare_series);
    for (size_t i = 1; i < count; i++)
        series_count += dues[i].series != dues[i - 1].series;
    const size_t kept = MAX_OF(count_max / series_count, (size_t)REPLAY_GUARD_SERIES_COUNT_MIN);
    for (size_t i = 0; i + kept < count; i++)
        if (dues[i].series == dues[i + kept].series)
            replay_guard_add_watermark(guard, dues[i].series, dues[i].due_ms);
    for (struct replay_guard_entry *at = guard->slots; at < guard->slots + guard->slot_count; at++)
        if (at->is_scheduled && replay_guard_is_forgotten(guard, &at->key))
            at->attempt = 0;
    rebuild(guard, guard->slot_count);
}
