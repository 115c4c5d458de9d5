#include "node/core/ledger/history.h"

#include "node/core/calendar/due.h"
#include "proto/ids.h"
#include "proto/ledger.h"

#include <stdlib.h>
#include <string.h>

static int compare_series(const struct history_due *a, const struct history_due *b)
{
    int order = strcmp(a->job, b->job);
    if (!order)
        order = (a->life > b->life) - (a->life < b->life);
    return order ? order : known_key_compare_series(&a->key, &b->key);
}

static const char *reason_of(const struct history_due *due)
{
    return due->reason ? due->reason : "";
}

// --- parting ---

// The due times of one stretch: as its trigger says, or evenly spaced where the trigger is not known here.
struct series {
    const struct due *trigger; // NULL: evenly spaced
    int64_t first_ms, step_ms;
};

static int64_t steps_to(const struct series *series, int64_t at_ms)
{
    return at_ms < series->first_ms ? 0 : (at_ms - series->first_ms) / series->step_ms + 1;
}

// How many due times lie in (after, until]; the first and the last of them.
static uint64_t find_between(const struct series *series, int64_t after_ms, int64_t until_ms,
                             int64_t *ret_first_ms, int64_t *ret_last_ms)
{
    if (after_ms >= until_ms)
        return 0;
    if (series->trigger) {
        if (!due_next(series->trigger, after_ms, ret_first_ms))
            return 0;
        return due_count_between(series->trigger, after_ms, until_ms, UINT32_MAX, ret_last_ms);
    }
    int64_t before = steps_to(series, after_ms), until = steps_to(series, until_ms);
    *ret_first_ms = series->first_ms + before * series->step_ms;
    *ret_last_ms = series->first_ms + (until - 1) * series->step_ms;
    return (uint64_t)(until - before);
}

static bool find_series(const struct history_due *stretch, const struct due *trigger,
                        struct series *ret_series)
{
    int64_t length_ms = stretch->last_due_ms - stretch->key.due_ms, steps = (int64_t)stretch->count - 1;
    if (length_ms < 0 || steps > length_ms || (!trigger && length_ms % steps != 0))
        return false;
    *ret_series =
        (struct series){.trigger = trigger, .first_ms = stretch->key.due_ms, .step_ms = length_ms / steps};
    assert(ret_series->step_ms > 0);
    return true;
}

static bool overlap(const struct history_due *a, const struct history_due *b)
{
    return a->key.due_ms <= b->last_due_ms && b->key.due_ms <= a->last_due_ms && compare_series(a, b) == 0;
}

// Of two that overlap: a single due time tells of itself, whatever a stretch says; else the higher
// verdict; else the one that began earlier and goes further.
static bool is_told_before(const struct history_due *a, const struct history_due *b)
{
    if ((a->count == 1) != (b->count == 1))
        return a->count == 1;
    if (a->verdict != b->verdict)
        return a->verdict > b->verdict;
    if (a->key.due_ms != b->key.due_ms)
        return a->key.due_ms < b->key.due_ms;
    if (a->last_due_ms != b->last_due_ms)
        return a->last_due_ms > b->last_due_ms;
    return a->count > b->count;
}

static void raise_verdict(struct history_due *single, const struct history_due *stretch)
{
    if (stretch->verdict <= single->verdict)
        return;
    single->verdict = stretch->verdict;
    single->judge = stretch->judge;
    single->verdict_holders = stretch->verdict_holders;
    single->at_ms = stretch->at_ms;
    free(single->reason);
    single->reason = base_copy_text(reason_of(stretch));
}

struct span {
    int64_t first_ms, last_ms;
};

static int by_start(const void *a, const void *b)
{
    const struct span *left = a, *right = b;
    return (left->first_ms > right->first_ms) - (left->first_ms < right->first_ms);
}

// What others tell of the stretch's due times, by start. Single ones learn its verdict.
static struct span *find_told(struct history *gather, size_t original_count,
                              const struct history_due *stretch, size_t *ret_count)
{
    struct span *told = NULL;
    size_t count = 0, capacity = 0;
    for (size_t i = 0; i < original_count; i++) {
        struct history_due *other = &gather->items[i];
        if (other == stretch || !overlap(other, stretch) || !is_told_before(other, stretch))
            continue;
        *APPEND(told, count, capacity) = (struct span){other->key.due_ms, other->last_due_ms};
        if (other->count == 1)
            raise_verdict(other, stretch);
    }
    if (count)
        qsort(told, count, sizeof *told, by_start);
    *ret_count = count;
    return told;
}

static void add_piece(struct history *gather, const struct history_due *stretch, const struct span *span,
                      uint64_t count)
{
    assert(count > 0 && span->first_ms <= span->last_ms);
    struct history_due *piece = APPEND(gather->items, gather->count, gather->capacity);
    *piece = *stretch;
    piece->reason = base_copy_text(reason_of(stretch));
    piece->key.due_ms = span->first_ms;
    piece->last_due_ms = span->last_ms;
    piece->count = count;
}

// Adds what is left of a stretch between what is told elsewhere.
static void add_pieces(struct history *gather, const struct history_due *stretch, const struct series *series,
                       const struct span *told, size_t told_count)
{
    int64_t after_ms = stretch->key.due_ms - 1;
    for (size_t i = 0; i <= told_count; i++) {
        struct span piece;
        int64_t until_ms = i < told_count ? told[i].first_ms - 1 : stretch->last_due_ms;
        uint64_t count = find_between(series, after_ms, until_ms, &piece.first_ms, &piece.last_ms);
        if (count)
            add_piece(gather, stretch, &piece, count);
        if (i < told_count)
            after_ms = MAX_OF(after_ms, told[i].last_ms);
    }
}

static void remove_parted(struct history *gather)
{
    size_t kept = 0;
    for (size_t i = 0; i < gather->count; i++) {
        if (gather->items[i].count)
            gather->items[kept++] = gather->items[i];
        else
            free(gather->items[i].reason);
    }
    gather->count = kept;
}

// A stretch that goes on is written anew with a later end: what was written of it before lies in it.
static bool is_outgrown(const struct history *gather, const struct history_due *due)
{
    for (size_t i = 0; !due->run_count && i < gather->count; i++) {
        const struct history_due *other = &gather->items[i];
        if (!other->run_count && other->count > due->count && other->verdict >= due->verdict &&
            other->key.due_ms <= due->key.due_ms && other->last_due_ms >= due->last_due_ms &&
            overlap(other, due) && hash_equal(&other->key.cause, &due->key.cause))
            return true;
    }
    return false;
}

// What outgrows one that is marked outgrows all that this one does.
static void remove_outgrown(struct history *gather)
{
    for (size_t i = 0; i < gather->count; i++)
        if (is_outgrown(gather, &gather->items[i]))
            gather->items[i].count = 0;
    remove_parted(gather);
}

void history_part(struct history *gather, history_find_trigger *find_trigger, const void *context)
{
    remove_outgrown(gather);
    size_t original_count = gather->count;
    AUTO_FREE bool *is_parted = base_alloc(original_count + 1, sizeof *is_parted);
    for (size_t i = 0; i < original_count; i++) {
        const struct history_due stretch = gather->items[i];
        struct series series;
        size_t told_count = 0;
        if (stretch.count == 1 || !find_series(&stretch, find_trigger(context, &stretch), &series))
            continue;
        AUTO_FREE struct span *told = find_told(gather, original_count, &gather->items[i], &told_count);
        is_parted[i] = told_count > 0;
        if (is_parted[i])
            add_pieces(gather, &stretch, &series, told, told_count);
    }
    for (size_t i = 0; i < original_count; i++)
        if (is_parted[i])
            gather->items[i].count = 0;
    remove_parted(gather);
}

static void drop_runs(struct history_due *due)
{
    for (size_t i = 0; i < due->run_count; i++)
        free(due->runs[i].reason);
    free(due->runs);
    due->runs = NULL;
    due->run_count = due->run_capacity = 0;
}

// How many due times are left of it.
static uint64_t clip(struct history_due *due, const struct due *trigger, int64_t after_ms, int64_t until_ms)
{
    struct series series;
    if (!due->key.due_ms || (due->key.due_ms > after_ms && due->last_due_ms <= until_ms))
        return due->count;
    if (due->count == 1 || !find_series(due, trigger, &series))
        return due->last_due_ms > after_ms && due->last_due_ms <= until_ms ? due->count : 0;
    return find_between(&series, MAX_OF(after_ms, due->key.due_ms - 1), MIN_OF(until_ms, due->last_due_ms),
                        &due->key.due_ms, &due->last_due_ms);
}

void history_clip(struct history *gather, history_find_trigger *find_trigger, const void *context,
                  int64_t after_ms, int64_t until_ms)
{
    for (size_t i = 0; i < gather->count; i++) {
        struct history_due *due = &gather->items[i];
        due->count = clip(due, due->count > 1 ? find_trigger(context, due) : NULL, after_ms, until_ms);
        if (!due->count)
            drop_runs(due);
    }
    remove_parted(gather);
}

void history_keep(struct history *gather, history_filter *is_kept, const void *context)
{
    for (struct history_due *due = gather->items; due && due < gather->items + gather->count; due++) {
        if (is_kept(context, due))
            continue;
        due->count = 0;
        drop_runs(due);
    }
    remove_parted(gather);
}

// --- joining ---

static int by_series(const void *a, const void *b)
{
    const struct history_due *left = a, *right = b;
    int order = compare_series(left, right);
    return order ? order : known_key_compare(&left->key, &right->key);
}

static bool never_ran(const struct history_due *due)
{
    bool ran = due->verdict == LEDGER_OPEN || due->count == 0 || !hash_is_zero(&due->key.cause) ||
               due->is_part || due->part_count;
    for (size_t i = 0; i < due->run_count; i++)
        ran |= due->runs[i].status != LEDGER_OPEN || due->runs[i].is_live;
    return !ran;
}

static int64_t step_ms(const struct history_due *stretch)
{
    return stretch->count > 1 ? (stretch->last_due_ms - stretch->key.due_ms) / ((int64_t)stretch->count - 1)
                              : 0;
}

static bool is_next(const struct due *trigger, int64_t after_ms, int64_t due_ms)
{
    int64_t next_ms;
    return due_next(trigger, after_ms, &next_ms) && next_ms == due_ms;
}

// Nothing is due between the end of the one and the beginning of the other.
static bool adjoin(const struct history_due *a, const struct history_due *b, const struct due *trigger)
{
    int64_t last_ms = a->count > 1 ? a->last_due_ms : a->key.due_ms;
    if (trigger) // a clock that was behind made due what lies before the schedule
        return is_next(trigger, last_ms - 1, last_ms) && is_next(trigger, last_ms, b->key.due_ms);
    int64_t step = step_ms(a) ? step_ms(a) : step_ms(b);
    return step > 0 && b->key.due_ms - last_ms == step;
}

static void add(struct history_due *stretch, struct history_due *due)
{
    assert(due->key.due_ms > stretch->key.due_ms); // they were sorted, and adjoin
    stretch->last_due_ms = due->count > 1 ? due->last_due_ms : due->key.due_ms;
    stretch->count += due->count;
    stretch->at_ms = MAX_OF(stretch->at_ms, due->at_ms);
    stretch->verdict_holders &= due->verdict_holders;
    drop_runs(stretch);
    drop_runs(due);
    free(due->reason);
}

void history_join(struct history *gather, history_find_trigger *find_trigger, const void *context)
{
    size_t kept = 0;
    if (!gather->count)
        return;
    history_sort(gather); // parts stay with their whole
    qsort(gather->items, gather->count, sizeof *gather->items, by_series);
    for (size_t i = 1; i < gather->count; i++) {
        struct history_due *stretch = &gather->items[kept], *due = &gather->items[i];
        bool is_one = never_ran(stretch) && never_ran(due) && compare_series(stretch, due) == 0 &&
                      stretch->verdict == due->verdict && strcmp(reason_of(stretch), reason_of(due)) == 0 &&
                      adjoin(stretch, due, find_trigger(context, due));
        if (is_one)
            add(stretch, due);
        else
            gather->items[++kept] = *due;
    }
    assert(kept < gather->count);
    gather->count = kept + 1;
}
