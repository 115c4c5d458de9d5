#include "node/runner/exec/replay_guard.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/sorted_array.h"
#include "proto/base/time_units.h"
#include "proto/record/ledger_records.h"
#include "proto/record/spread_settings.h"

enum {
    SLOT_COUNT_MIN = 64,
    SHARED_SEARCH_COUNT = 256, // newest shared parts that a new entry may reuse; a miss only costs memory
};

struct replay_guard_key replay_guard_key_of(const struct ledger_occurrence *occurrence)
{
    struct replay_guard_key key = {.due_ms = occurrence->due_ms,
                                   .reserved_count = REPLAY_GUARD_SERIES_COUNT_MIN};
    struct hasher series;
    struct hash hash;
    hasher_start(&series, "katydid-seen-series");
    hasher_add_text(&series, occurrence->job);
    hasher_add_u64(&series, occurrence->incarnation);
    if (occurrence->trigger == OCCURRENCE_RUN_REQUEST) {
        hash = hash_tagged("katydid-seen-order", bytes_of(occurrence->cause.b, sizeof occurrence->cause.b));
        uint16_t number = spread_task_of(&occurrence->target).number;
        // Mix the task number into the key. Task 1 gets the same key as a run without tasks, so that adding
        // shards to a job cannot make an old request run again.
        if (number) {
            hash.b[0] ^= (uint8_t)(number - 1);
            hash.b[1] ^= (uint8_t)((number - 1) / REPLAY_GUARD_TASK_COUNT);
        }
        key.dating = REPLAY_GUARD_BY_CAUSE;
    } else {
        hash = occurrence_id_of(occurrence).hash;
        hasher_add_u64(&series, occurrence->schedule_version);
        hasher_add_u64(&series, occurrence->trigger);
        hasher_add(&series, occurrence->target.b, sizeof occurrence->target.b);
    }
    memcpy(key.occurrence, hash.b, sizeof key.occurrence);
    hash = hasher_finish(&series);
    memcpy(&key.series, hash.b, sizeof key.series);
    key.series |= 1;
    return key;
}

struct replay_guard_key replay_guard_key_of_item(const struct ledger_occurrence *task)
{
    const unsigned index = spread_task_of(&task->target).number - 1U;
    struct ledger_occurrence block = *task;
    block.target = spread_target(
        (struct spread_task){(uint16_t)(index / REPLAY_GUARD_TASK_COUNT + 1), LIMIT_ITEM_COUNT_MAX});
    struct replay_guard_key key = replay_guard_key_of(&block);
    key.occurrence[0] ^= (uint8_t)index;
    return key;
}

struct replay_guard_key replay_guard_watermark_of(uint64_t group)
{
    struct replay_guard_key key = {.series = group, .dating = REPLAY_GUARD_WATERMARK};
    memcpy(key.occurrence + sizeof group, &group, sizeof group);
    return key;
}

void replay_guard_deinit(struct replay_guard *guard)
{
    for (size_t i = 0; i < guard->count; i++)
        free(guard->entries[i].attempts);
    free(guard->entries);
    free(guard->shared);
    free(guard->slots);
    *guard = (struct replay_guard){0};
}

// --- the table ---

struct replay_guard_key replay_guard_entry_key(const struct replay_guard *guard,
                                               const struct replay_guard_entry *entry)
{
    const struct replay_guard_shared *shared = &guard->shared[entry->shared];
    struct replay_guard_key key = {.series = shared->series,
                                   .pool = shared->pool,
                                   .source = shared->source,
                                   .due_ms = entry->due_ms,
                                   .expires_ms = shared->expires_ms,
                                   .reserved_count = shared->reserved_count,
                                   .dating = entry->dating};
    memcpy(key.occurrence, entry->occurrence, sizeof key.occurrence);
    return key;
}

// Returns the index of the shared part of `key`, which is added if necessary.
static uint32_t share_key(struct replay_guard *guard, const struct replay_guard_key *key)
{
    for (size_t i = guard->shared_count; i-- > 0 && guard->shared_count - i <= SHARED_SEARCH_COUNT;) {
        struct replay_guard_shared *shared = &guard->shared[i];
        if (shared->series != key->series || shared->pool != key->pool || shared->source != key->source ||
            shared->reserved_count != key->reserved_count)
            continue;
        shared->expires_ms = MAX_OF(shared->expires_ms, key->expires_ms);
        return (uint32_t)i;
    }
    *APPEND(guard->shared, guard->shared_count, guard->shared_capacity) = (struct replay_guard_shared){
        key->series, key->pool, key->source, key->expires_ms, key->reserved_count};
    return (uint32_t)guard->shared_count - 1;
}

static void set_key(struct replay_guard *guard, struct replay_guard_entry *entry,
                    const struct replay_guard_key *key)
{
    memcpy(entry->occurrence, key->occurrence, sizeof entry->occurrence);
    entry->due_ms = key->due_ms;
    entry->dating = key->dating;
    entry->shared = share_key(guard, key);
}

// Frees the shared parts that no entry refers to.
static void collect_shared(struct replay_guard *guard)
{
    AUTO_FREE struct replay_guard_shared *old = guard->shared;
    AUTO_FREE uint32_t *moved = base_alloc(guard->shared_count + 1, sizeof *moved); // the new index plus 1
    guard->shared = NULL;
    guard->shared_count = guard->shared_capacity = 0;
    for (size_t i = 0; i < guard->count; i++) {
        const uint32_t at = guard->entries[i].shared;
        if (!moved[at]) {
            *APPEND(guard->shared, guard->shared_count, guard->shared_capacity) = old[at];
            moved[at] = (uint32_t)guard->shared_count;
        }
        guard->entries[i].shared = moved[at] - 1;
    }
}

// Returns the slot that refers to the entry of `occurrence`, or the empty slot where it would be inserted.
static uint32_t *find_slot(const struct replay_guard *guard, const uint8_t *occurrence)
{
    // The key is already a hash, so some of its bytes serve as the table index.
    for (size_t i = (size_t)bytes_load(occurrence + 10, 4);; i++) {
        uint32_t *slot = &guard->slots[i & (guard->slot_count - 1)];
        if (!*slot || memcmp(guard->entries[*slot - 1].occurrence + 1, occurrence + 1,
                             sizeof guard->entries->occurrence - 1) == 0)
            return slot;
    }
}

static struct replay_guard_entry *find(const struct replay_guard *guard, const struct replay_guard_key *key)
{
    const uint32_t slot = guard->slot_count ? *find_slot(guard, key->occurrence) : 0;
    return slot ? &guard->entries[slot - 1] : NULL;
}

// Frees the entries that are being removed and indexes the others. Call after moving or removing entries.
static void rebuild(struct replay_guard *guard)
{
    size_t count = 0;
    for (size_t i = 0; i < guard->count; i++)
        if (guard->entries[i].attempt)
            guard->entries[count++] = guard->entries[i];
        else
            free(guard->entries[i].attempts);
    guard->count = count;
    collect_shared(guard);
    if (count < guard->capacity / 4) {
        AUTO_FREE struct replay_guard_entry *old = guard->entries;
        guard->capacity = count + 1;
        guard->entries = memcpy(base_alloc(guard->capacity, sizeof *old), old, count * sizeof *old);
    }
    guard->slot_count = SLOT_COUNT_MIN;
    while (guard->slot_count < count + count / 2)
        guard->slot_count *= 2;
    free(guard->slots);
    guard->slots = base_alloc(guard->slot_count, sizeof *guard->slots);
    for (size_t i = 0; i < count; i++)
        *find_slot(guard, guard->entries[i].occurrence) = (uint32_t)i + 1;
}

static uint8_t task_attempt(const struct replay_guard_entry *entry, uint8_t task)
{
    if (entry->attempts)
        return entry->attempts[task];
    return task == entry->occurrence[0] ? entry->attempt : 0;
}

// Makes `key` cover the date and the lifetime of `entry` too.
static void extend(const struct replay_guard *guard, struct replay_guard_key *key,
                   const struct replay_guard_entry *entry)
{
    const struct replay_guard_shared *shared = &guard->shared[entry->shared];
    key->due_ms = MAX_OF(key->due_ms, entry->due_ms);
    key->expires_ms = MAX_OF(key->expires_ms, shared->expires_ms);
    key->pool = key->pool ? key->pool : shared->pool;
}

static struct replay_guard_entry *put(struct replay_guard *guard, struct replay_guard_key key,
                                      uint16_t attempt, int64_t at_ms)
{
    assert(attempt > 0 && attempt <= UINT8_MAX);
    if (guard->count * 4 >= guard->slot_count * 3)
        rebuild(guard);
    uint32_t *slot = find_slot(guard, key.occurrence);
    if (*slot) {
        extend(guard, &key, &guard->entries[*slot - 1]);
    } else {
        *APPEND(guard->entries, guard->count, guard->capacity) =
            (struct replay_guard_entry){.occurrence = {key.occurrence[0]}};
        *slot = (uint32_t)guard->count;
    }
    struct replay_guard_entry *entry = &guard->entries[*slot - 1];
    const uint8_t task = key.occurrence[0], last = task_attempt(entry, task);
    if (!entry->attempts && task != entry->occurrence[0]) {
        entry->attempts = base_alloc(REPLAY_GUARD_TASK_COUNT, sizeof *entry->attempts);
        entry->attempts[entry->occurrence[0]] = entry->attempt;
    }
    entry->attempt = MAX_OF(last, (uint8_t)attempt);
    if (entry->attempts)
        entry->attempts[task] = entry->attempt;
    set_key(guard, entry, &key);
    entry->at_ms = at_ms;
    return entry;
}

void replay_guard_add(struct replay_guard *guard, const struct replay_guard_key *key, uint16_t attempt,
                      int64_t at_ms)
{
    put(guard, *key, attempt, at_ms)->own_count++;
    if (guard->count > guard->evict_at_count)
        replay_guard_expire(guard, at_ms);
}

void replay_guard_restore(struct replay_guard *guard, const struct replay_guard_key *key, uint16_t attempt,
                          int64_t at_ms)
{
    put(guard, *key, attempt, at_ms);
}

// --- queries ---

static bool is_watermark(const struct replay_guard_entry *entry)
{
    return entry->dating == REPLAY_GUARD_WATERMARK;
}

uint16_t replay_guard_attempt(const struct replay_guard *guard, const struct replay_guard_key *key)
{
    const struct replay_guard_entry *entry = find(guard, key);
    return entry ? task_attempt(entry, key->occurrence[0]) : 0;
}

uint16_t replay_guard_count_own(const struct replay_guard *guard, const struct replay_guard_key *key)
{
    const struct replay_guard_entry *entry = find(guard, key);
    return entry ? entry->own_count : 0;
}

void replay_guard_uncount_own(struct replay_guard *guard, const struct replay_guard_key *key)
{
    struct replay_guard_entry *entry = find(guard, key);
    if (entry && entry->own_count)
        entry->own_count--;
}

bool replay_guard_was_early(const struct replay_guard *guard, const struct replay_guard_key *key,
                            int64_t offset_ms)
{
    const struct replay_guard_entry *entry = find(guard, key);
    return entry && entry->dating == REPLAY_GUARD_BY_SCHEDULE &&
           entry->at_ms + offset_ms + REPLAY_GUARD_EARLY_MS < entry->due_ms;
}

static bool is_covered(const struct replay_guard *guard, uint64_t group, int64_t due_ms)
{
    const struct replay_guard_key key = replay_guard_watermark_of(group);
    const struct replay_guard_entry *watermark = find(guard, &key);
    return watermark && due_ms <= watermark->due_ms;
}

bool replay_guard_is_forgotten(const struct replay_guard *guard, const struct replay_guard_key *key)
{
    return key->dating != REPLAY_GUARD_BY_START &&
           (is_covered(guard, key->series, key->due_ms) || is_covered(guard, key->pool, key->due_ms));
}

size_t replay_guard_count_since(const struct replay_guard *guard, const struct replay_guard_key *key,
                                int64_t after_ms)
{
    size_t count = 0;
    for (size_t i = 0; i < guard->count; i++) {
        const struct replay_guard_entry *entry = &guard->entries[i];
        const struct replay_guard_shared *shared = &guard->shared[entry->shared];
        count += (key->is_rated_by_pool ? shared->pool == key->pool : shared->series == key->series) &&
                 shared->source == key->source && entry->at_ms > after_ms && !is_watermark(entry);
    }
    return count;
}

// --- eviction ---

struct member { // an entry in the order of eviction
    uint64_t group;
    int64_t due_ms; // INT64_MIN for the watermark of the group itself
    struct replay_guard_entry *entry;
};

struct group {
    const struct member *members; // oldest first
    size_t count;
    size_t spare_count; // members besides the group's watermark and its newest entry
};

struct groups {
    struct member *members; // owned
    struct group *items;    // owned
    size_t count, capacity;
};

static void groups_deinit(struct groups *groups)
{
    free(groups->members);
    free(groups->items);
}

static int compare_members(const void *a, const void *b)
{
    const struct member *left = a, *right = b;
    if (left->group != right->group)
        return left->group < right->group ? -1 : 1;
    if (left->due_ms != right->due_ms)
        return left->due_ms < right->due_ms ? -1 : 1;
    return ORDER_OF(left->entry, right->entry);
}

static struct groups sort_into_groups(const struct replay_guard *guard, bool by_pool)
{
    struct groups groups = {.members = base_alloc(guard->count + 1, sizeof *groups.members)};
    size_t count = 0;
    for (size_t i = 0; i < guard->count; i++) {
        struct replay_guard_entry *entry = &guard->entries[i];
        const struct replay_guard_shared *shared = &guard->shared[entry->shared];
        const uint64_t group = by_pool ? shared->pool : shared->series;
        const bool is_first = is_watermark(entry) && shared->series == group;
        if (group)
            groups.members[count++] = (struct member){group, is_first ? INT64_MIN : entry->due_ms, entry};
    }
    qsort(groups.members, count, sizeof *groups.members, compare_members);
    for (size_t at = 0; at < count;) {
        struct group group = {.members = &groups.members[at], .count = 1};
        for (at++; at < count && groups.members[at].group == group.members->group; at++, group.count++)
            group.spare_count += groups.members[at - 1].due_ms != INT64_MIN;
        *APPEND(groups.items, groups.count, groups.capacity) = group;
    }
    return groups;
}

// Returns how many entries each group may keep, so that at most `spare_max` spare ones remain in all.
static size_t fair_share(const struct groups *groups, size_t spare_max)
{
    size_t low = 0, high = spare_max;
    while (low < high) {
        const size_t middle = high - (high - low) / 2;
        size_t sum = 0;
        for (size_t i = 0; i < groups->count; i++)
            sum += MIN_OF(groups->items[i].spare_count, middle);
        if (sum <= spare_max)
            low = middle;
        else
            high = middle - 1;
    }
    return low + 1;
}

// Merges all but the newest `kept_count` members into the group's watermark, which takes the first one's
// place.
static void cut_down(struct replay_guard *guard, const struct group *group, size_t kept_count)
{
    if (group->count <= kept_count)
        return;
    struct replay_guard_key key = replay_guard_watermark_of(group->members->group);
    struct replay_guard_entry watermark = {.attempt = 1};
    for (size_t i = 0; i < group->count - kept_count; i++) {
        struct replay_guard_entry *entry = group->members[i].entry;
        extend(guard, &key, entry);
        watermark.at_ms = MAX_OF(watermark.at_ms, entry->at_ms);
        entry->attempt = 0;
    }
    set_key(guard, &watermark, &key);
    free(group->members->entry->attempts);
    *group->members->entry = watermark;
}

// Returns the start time of the oldest of the newest `count` entries, or INT64_MIN if there are no others.
static int64_t newest_since_ms(const struct replay_guard *guard, size_t count)
{
    if (guard->count <= count)
        return INT64_MIN;
    AUTO_FREE int64_t *times = base_alloc(guard->count, sizeof *times);
    for (size_t i = 0; i < guard->count; i++)
        times[i] = guard->entries[i].at_ms;
    qsort(times, guard->count, sizeof *times, sorted_by_int64);
    return times[guard->count - count];
}

// Removes a series if all its members have expired and were started before `kept_since_ms`.
static bool remove_if_expired(const struct replay_guard *guard, const struct group *series, int64_t wall_ms,
                              int64_t kept_since_ms)
{
    for (size_t i = 0; i < series->count; i++) {
        const struct replay_guard_entry *entry = series->members[i].entry;
        if (guard->shared[entry->shared].expires_ms > wall_ms || entry->at_ms >= kept_since_ms)
            return false;
    }
    for (size_t i = 0; i < series->count; i++)
        series->members[i].entry->attempt = 0;
    return true;
}

// Counts the members from the first that was started at or after `since_ms`; at least the newest.
static size_t count_recent(const struct group *series, int64_t since_ms)
{
    size_t old_count = 0;
    while (old_count + 1 < series->count && series->members[old_count].entry->at_ms < since_ms)
        old_count++;
    return series->count - old_count;
}

static void cut_down_series(struct replay_guard *guard, size_t count_max, int64_t wall_ms)
{
    const int64_t kept_since_ms = newest_since_ms(guard, MIN_OF(count_max, (size_t)REPLAY_GUARD_COUNT_KEPT));
    CLEANUP(groups_deinit) struct groups groups = sort_into_groups(guard, false);
    const size_t share = fair_share(&groups, count_max);
    const size_t disk_share = guard->disk_count_max ? fair_share(&groups, guard->disk_count_max) : share;
    for (size_t i = 0; i < groups.count; i++) {
        const struct group *series = &groups.items[i];
        if (remove_if_expired(guard, series, wall_ms, kept_since_ms))
            continue;
        const struct replay_guard_entry *newest = series->members[series->count - 1].entry;
        const size_t reserved_count = guard->lacks_space && newest->dating == REPLAY_GUARD_BY_SCHEDULE
                                          ? 1
                                          : guard->shared[newest->shared].reserved_count;
        const size_t allowed_count = MIN_OF(share, MAX_OF(disk_share, reserved_count));
        const size_t recent_count =
            count_recent(series, MIN_OF(wall_ms - REPLAY_GUARD_AGE_MS, kept_since_ms));
        cut_down(guard, series, MIN_OF(allowed_count, recent_count));
    }
    rebuild(guard);
}

static void cut_down_pools(struct replay_guard *guard, size_t count_max)
{
    if (guard->count <= count_max)
        return;
    CLEANUP(groups_deinit) struct groups groups = sort_into_groups(guard, true);
    const size_t share = fair_share(&groups, count_max);
    for (size_t i = 0; i < groups.count; i++)
        cut_down(guard, &groups.items[i], share);
    rebuild(guard);
}

void replay_guard_expire(struct replay_guard *guard, int64_t wall_ms)
{
    const size_t count_max = guard->count_max ? guard->count_max : REPLAY_GUARD_COUNT_MAX;
    cut_down_series(guard, count_max, wall_ms);
    cut_down_pools(guard, count_max * REPLAY_GUARD_POOL_FACTOR);
    guard->evict_at_count = guard->count + guard->count / 4;
}

void replay_guard_forget_ahead(struct replay_guard *guard, int64_t wall_ms)
{
    for (size_t i = 0; i < guard->count; i++) {
        struct replay_guard_entry *entry = &guard->entries[i];
        if (entry->due_ms <= wall_ms)
            continue;
        if (entry->dating == REPLAY_GUARD_BY_SCHEDULE)
            entry->attempt = 0;
        entry->due_ms = wall_ms;
        entry->at_ms = wall_ms - HOUR_MS; // no longer counts towards a rate limit
    }
    rebuild(guard);
}
