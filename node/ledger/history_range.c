#include "node/ledger/history_rows.h"

#include "node/calendar/due_times.h"
#include "proto/base/ids.h"
#include "proto/base/sorted_array.h"
#include "proto/record/ledger_records.h"

#include <stdlib.h>
#include <string.h>

static int compare_series(const struct history_item *a, const struct history_item *b)
{
    int order = strcmp(a->job, b->job);
    if (!order)
        order = ORDER_OF(a->incarnation, b->incarnation);
    return order ? order : attempts_key_compare_series(&a->key, &b->key);
}

static int by_series(const void *a, const void *b)
{
    const struct history_item *left = a, *right = b;
    int order = compare_series(left, right);
    return order ? order : attempts_key_compare(&left->key, &right->key);
}

static const char *reason_of(const struct history_item *due)
{
    return due->reason ? due->reason : "";
}

// --- splitting ---

// The due times that one history row covers. They are computed from the trigger if it is known, and otherwise
// assumed to be evenly spaced.
struct series {
    const struct due *trigger; // the schedule that produced the due times, or NULL if they are evenly spaced
    int64_t first_ms, step_ms;
};

static int64_t steps_to(const struct series *series, int64_t at_ms)
{
    return at_ms < series->first_ms ? 0 : (at_ms - series->first_ms) / series->step_ms + 1;
}

// Returns the number of due times in (after_ms, until_ms], and outputs the first and last of them.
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

static bool find_series(const struct history_item *range, const struct due *trigger,
                        struct series *ret_series)
{
    int64_t length_ms = range->last_due_ms - range->key.due_ms, steps = (int64_t)range->count - 1;
    if (length_ms < 0 || steps > length_ms || (!trigger && length_ms % steps != 0))
        return false;
    *ret_series =
        (struct series){.trigger = trigger, .first_ms = range->key.due_ms, .step_ms = length_ms / steps};
    assert(ret_series->step_ms > 0);
    return true;
}

static bool overlap(const struct history_item *a, const struct history_item *b)
{
    return a->key.due_ms <= b->last_due_ms && b->key.due_ms <= a->last_due_ms && compare_series(a, b) == 0;
}

struct neighbours { // the rows [first, end) of a history that is sorted by_series()
    size_t first, end;
};

// Moves `near` on to the rows that may overlap row `at`, among the first `count`. Call with ascending `at`.
static void find_neighbours(const struct history_item *rows, size_t count, size_t at, struct neighbours *near)
{
    while (near->first < at && !overlap(&rows[near->first], &rows[at]))
        near->first++;
    near->end = at + 1;
    while (near->end < count && overlap(&rows[near->end], &rows[at]))
        near->end++;
}

// Returns true if row `a` takes precedence over the overlapping row `b`. A row for one due time beats a row
// for several; then the higher status wins, then the earlier start, then the later end.
static bool takes_precedence(const struct history_item *a, const struct history_item *b)
{
    if ((a->count == 1) != (b->count == 1))
        return a->count == 1;
    if (a->skip != b->skip)
        return a->skip > b->skip;
    if (a->key.due_ms != b->key.due_ms)
        return a->key.due_ms < b->key.due_ms;
    if (a->last_due_ms != b->last_due_ms)
        return a->last_due_ms > b->last_due_ms;
    return a->count > b->count;
}

static void raise_skip(struct history_item *single, const struct history_item *range)
{
    if (range->skip <= single->skip || single->root.round.number)
        return;
    single->skip = range->skip;
    single->skipped_by = range->skipped_by;
    single->skip_holders = range->skip_holders;
    single->at_ms = range->at_ms;
    free(single->reason);
    single->reason = base_copy_text(reason_of(range));
}

struct span {
    int64_t first_ms, last_ms; // first_ms must come first, for sorted_by_int64()
};

// For a row that covers several skipped due times, returns the time spans that rows of higher precedence also
// cover, sorted by start. Each of those rows that is for a single due time inherits this row's skip status if
// that is higher than its own.
static struct span *find_covered(struct history *history, struct neighbours near,
                                 const struct history_item *range, size_t *ret_count)
{
    struct span *covered = NULL;
    size_t count = 0, capacity = 0;
    for (size_t i = near.first; i < near.end; i++) {
        struct history_item *other = &history->items[i];
        if (other == range || !overlap(other, range) || !takes_precedence(other, range))
            continue;
        *APPEND(covered, count, capacity) = (struct span){other->key.due_ms, other->last_due_ms};
        if (other->count == 1 &&
            run_kind_of_key(&other->key) != RUN_BACKFILL) // that has an outcome of its own
            raise_skip(other, range);
    }
    if (count)
        qsort(covered, count, sizeof *covered, sorted_by_int64);
    *ret_count = count;
    return covered;
}

static void add_piece(struct history *history, const struct history_item *range, const struct span *span,
                      uint64_t count)
{
    assert(count > 0 && span->first_ms <= span->last_ms);
    struct history_item *piece = APPEND(history->items, history->count, history->capacity);
    *piece = *range;
    piece->reason = base_copy_text(reason_of(range));
    piece->key.due_ms = span->first_ms;
    piece->last_due_ms = span->last_ms;
    piece->count = count;
}

// Adds a row for each part of `range`, a row of skipped due times, that no row of higher precedence covers.
static void add_pieces(struct history *history, const struct history_item *range, const struct series *series,
                       const struct span *covered, size_t covered_count)
{
    int64_t after_ms = range->key.due_ms - 1;
    for (size_t i = 0; i <= covered_count; i++) {
        struct span piece;
        int64_t until_ms = i < covered_count ? covered[i].first_ms - 1 : range->last_due_ms;
        uint64_t count = find_between(series, after_ms, until_ms, &piece.first_ms, &piece.last_ms);
        if (count)
            add_piece(history, range, &piece, count);
        if (i < covered_count)
            after_ms = MAX_OF(after_ms, covered[i].last_ms);
    }
}

static void remove_marked(struct history *history)
{
    size_t kept = 0;
    for (size_t i = 0; i < history->count; i++) {
        if (history->items[i].count) {
            history->items[kept++] = history->items[i];
            continue;
        }
        history_drop_attempts(&history->items[i]);
        free(history->items[i].reason);
    }
    history->count = kept;
    hash_index_deinit(&history->index);
}

// Returns true if the longer skip record `range` covers all due times of `due`. That happens because a skip
// record is rewritten as more due times are skipped.
static bool contains(const struct history_item *range, const struct history_item *due)
{
    return !due->run_count && !due->root.round.number && range->count > due->count &&
           range->skip >= due->skip && range->key.due_ms <= due->key.due_ms &&
           range->last_due_ms >= due->last_due_ms && overlap(range, due) &&
           hash_equal(&range->key.cause, &due->key.cause);
}

// Removes each row of skipped due times that lies entirely within a longer one. It is safe to mark rows as
// removed during the scan: any row contained in a removed row is also contained in the longer row, which
// remains.
static void remove_contained(struct history *history)
{
    struct neighbours near = {0};
    for (size_t i = 0; i < history->count; i++) {
        if (history->items[i].count <= 1)
            continue;
        find_neighbours(history->items, history->count, i, &near);
        for (size_t k = near.first; k < near.end; k++)
            if (contains(&history->items[i], &history->items[k]))
                history->items[k].count = 0;
    }
    remove_marked(history);
}

void history_split(struct history *history, history_find_trigger *find_trigger, const void *context)
{
    struct neighbours near = {0};
    if (!history->count)
        return;
    qsort(history->items, history->count, sizeof *history->items, by_series);
    remove_contained(history);
    size_t original_count = history->count;
    AUTO_FREE bool *is_split = base_alloc(original_count + 1, sizeof *is_split);
    for (size_t i = 0; i < original_count; i++) {
        const struct history_item range = history->items[i];
        struct series series;
        size_t covered_count = 0;
        if (range.count == 1 || !find_series(&range, find_trigger(context, &range), &series))
            continue;
        find_neighbours(history->items, original_count, i, &near);
        AUTO_FREE struct span *covered = find_covered(history, near, &history->items[i], &covered_count);
        is_split[i] = covered_count > 0;
        if (is_split[i])
            add_pieces(history, &range, &series, covered, covered_count);
    }
    for (size_t i = 0; i < original_count; i++)
        if (is_split[i])
            history->items[i].count = 0;
    remove_marked(history);
}

// Returns the due times of the rows in [first, end) that `range` covers on its own target, sorted.
static struct span *find_isolated(const struct history_item *first, const struct history_item *end,
                                  struct history_item range, size_t *ret_count)
{
    struct span *spans = NULL;
    size_t capacity = 0;
    *ret_count = 0;
    for (const struct history_item *row = first; row < end; row++) {
        range.key.target = row->key.target;
        if (run_kind_of_key(&row->key) == RUN_CALENDAR && overlap(row, &range))
            *APPEND(spans, *ret_count, capacity) = (struct span){row->key.due_ms, row->key.due_ms};
    }
    if (*ret_count)
        qsort(spans, *ret_count, sizeof *spans, sorted_by_int64);
    return spans;
}

void history_isolate(struct history *history, size_t first, history_find_trigger *find_trigger,
                     const void *context)
{
    const size_t end = history->count;
    for (size_t i = 0; i < first; i++) {
        const struct history_item range = history->items[i];
        struct series series;
        size_t count = 0;
        if (range.count == 1 || !find_series(&range, find_trigger(context, &range), &series))
            continue;
        AUTO_FREE struct span *spans =
            find_isolated(history->items + first, history->items + end, range, &count);
        if (!count)
            continue;
        add_pieces(history, &range, &series, spans, count);
        for (size_t k = 0; k < count; k++)
            add_piece(history, &range, &spans[k], 1);
        history->items[i].count = 0;
    }
    remove_marked(history);
}

// Trims a row to the window and returns the number of due times left in it.
static uint64_t clip(struct history_item *due, const struct due *trigger, int64_t after_ms, int64_t until_ms)
{
    struct series series;
    if (!due->key.due_ms || (due->key.due_ms > after_ms && due->last_due_ms <= until_ms))
        return due->count;
    if (due->count == 1 || !find_series(due, trigger, &series))
        return due->last_due_ms > after_ms && due->last_due_ms <= until_ms ? due->count : 0;
    return find_between(&series, MAX_OF(after_ms, due->key.due_ms - 1), MIN_OF(until_ms, due->last_due_ms),
                        &due->key.due_ms, &due->last_due_ms);
}

void history_clip(struct history *history, history_find_trigger *find_trigger, const void *context,
                  int64_t after_ms, int64_t until_ms)
{
    for (size_t i = 0; i < history->count; i++) {
        struct history_item *due = &history->items[i];
        due->count = clip(due, due->count > 1 ? find_trigger(context, due) : NULL, after_ms, until_ms);
        if (!due->count)
            history_drop_attempts(due);
    }
    remove_marked(history);
}

void history_keep(struct history *history, history_filter *is_kept, const void *context)
{
    for (struct history_item *due = history->items; due && due < history->items + history->count; due++) {
        if (is_kept(context, due))
            continue;
        due->count = 0;
        history_drop_attempts(due);
    }
    remove_marked(history);
}

// --- merging ---

bool history_never_ran(const struct history_item *due)
{
    bool ran = due->skip == LEDGER_OPEN || due->count == 0 || run_kind_of_key(&due->key) != RUN_CALENDAR ||
               due->is_task || due->task_count || due->root.round.number;
    for (size_t i = 0; i < due->run_count; i++)
        ran |= due->runs[i].status != LEDGER_OPEN || history_may_have_executed(due, &due->runs[i]);
    return !ran;
}

static int64_t step_ms(const struct history_item *range)
{
    return range->count > 1 ? (range->last_due_ms - range->key.due_ms) / ((int64_t)range->count - 1) : 0;
}

static bool is_next(const struct due *trigger, int64_t after_ms, int64_t due_ms)
{
    int64_t next_ms;
    return due_next(trigger, after_ms, &next_ms) && next_ms == due_ms;
}

// Returns true if no due time lies between the end of `a` and the start of `b`.
static bool are_adjacent(const struct history_item *a, const struct history_item *b,
                         const struct due *trigger)
{
    int64_t last_ms = a->count > 1 ? a->last_due_ms : a->key.due_ms;
    // Also check that last_ms is a due time of this schedule: a slow clock can produce due times from before
    // the schedule began.
    if (trigger)
        return is_next(trigger, last_ms - 1, last_ms) && is_next(trigger, last_ms, b->key.due_ms);
    int64_t step = step_ms(a) ? step_ms(a) : step_ms(b);
    return step > 0 && b->key.due_ms - last_ms == step;
}

static void extend_range(struct history_item *range, struct history_item *due)
{
    assert(due->key.due_ms > range->key.due_ms); // the rows are sorted and adjacent
    range->last_due_ms = due->count > 1 ? due->last_due_ms : due->key.due_ms;
    range->count += due->count;
    range->at_ms = MAX_OF(range->at_ms, due->at_ms);
    range->skip_holders &= due->skip_holders;
    history_drop_attempts(range);
    history_drop_attempts(due);
    free(due->reason);
}

void history_merge(struct history *history, history_find_trigger *find_trigger, const void *context)
{
    size_t kept = 0, skip_count = 0;
    for (size_t i = 0; i < history->count; i++)
        skip_count +=
            history->items[i].skip != LEDGER_OPEN && run_kind_of_key(&history->items[i].key) == RUN_CALENDAR;
    if (!skip_count)
        return;
    history_sort_by_run(
        history); // sorting also marks the fan-out runs and their tasks, which must not be merged
    qsort(history->items, history->count, sizeof *history->items, by_series);
    for (size_t i = 1; i < history->count; i++) {
        struct history_item *range = &history->items[kept], *due = &history->items[i];
        bool can_merge = history_never_ran(range) && history_never_ran(due) &&
                         compare_series(range, due) == 0 && range->skip == due->skip &&
                         strcmp(reason_of(range), reason_of(due)) == 0 &&
                         are_adjacent(range, due, find_trigger(context, due));
        if (can_merge)
            extend_range(range, due);
        else
            history->items[++kept] = *due;
    }
    assert(kept < history->count);
    history->count = kept + 1;
}
