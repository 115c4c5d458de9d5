#include "node/ledger/history_page.h"

#include "node/core/event.h"
#include "node/ledger/row_accessors.h"
#include "node/ledger/run_kind.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>
#include <string.h>

struct history_page *history_page_new(int64_t since_ms, int64_t until_ms, uint32_t limit)
{
    struct history_page *page = base_alloc(1, sizeof *page);
    assert(limit > 0);
    page->since_ms = since_ms;
    page->until_ms = until_ms;
    page->limit = limit;
    return page;
}

void history_page_free(struct history_page *page)
{
    if (!page)
        return;
    for (size_t i = 0; i < HISTORY_PAGE_BUCKETS; i++)
        history_deinit(&page->buckets[i].rows);
    hash_index_deinit(&page->tasks);
    free(page->ends);
    free(page);
}

// Adds `data` to an FNV-1a hash. A cryptographic hash is not needed: by forging a collision, a malicious node
// could only hide rows that it could withhold anyway.
static uint64_t mix(uint64_t hash, const void *data, size_t size)
{
    for (const uint8_t *at = data; size--; at++)
        hash = (hash ^ *at) * UINT64_C(0x100000001b3);
    return hash;
}

static uint64_t hash_job(const char *job)
{
    return mix(UINT64_C(0xcbf29ce484222325), job, strlen(job));
}

struct history *history_page_rows(struct history_page *page, const char *job)
{
    return &page->buckets[hash_job(job) % HISTORY_PAGE_BUCKETS].rows;
}

static uint64_t hash_series(const struct ledger_occurrence *of)
{
    uint8_t numbers[18];
    bytes_store(of->incarnation, numbers, 8);
    bytes_store(of->schedule_version, numbers + 8, 8);
    bytes_store(of->trigger, numbers + 16, 2);
    uint64_t hash = mix(hash_job(of->job), numbers, sizeof numbers);
    return mix(mix(hash, &of->target, sizeof of->target), &of->cause, sizeof of->cause);
}

int history_page_compare_ends(const void *element, const void *key)
{
    const struct history_page_end *left = element, *right = key;
    if (left->at_ms != right->at_ms)
        return left->at_ms > right->at_ms ? -1 : 1;
    return ORDER_OF(left->series, right->series);
}

static void add_end(struct history_page *page, struct history_page_end end)
{
    size_t at;
    if (sorted_find(SORTED(page->ends, page->end_count, history_page_compare_ends), &end, &at) ||
        at == page->limit)
        return;
    page->end_count -= page->end_count == page->limit;
    *SORTED_INSERT(page->ends, page->end_count, page->end_capacity, at) = end;
}

// Counts a task towards the end of its run. A node files a run without a due time under the first record that
// it has, and sends that one first. The latest of those times counts.
static void add_task(struct history_page *page, struct ledger_occurrence of, int64_t at_ms,
                     const struct node_id *source)
{
    const uint64_t task = hash_series(&of) + (of.due_ms ? (uint64_t)at_ms : 0);
    of.target = (struct node_id){{1}}; // apart from the records of the run itself
    struct history_page_end end = {at_ms, hash_series(&of), !hash_index_get(&page->tasks, task)};
    hash_index_put(&page->tasks, task, 1);
    const uint64_t copy = mix(end.series, source, sizeof *source);
    const bool is_first = !hash_index_get(&page->tasks, copy);
    hash_index_put(&page->tasks, copy, 1);
    page->has_undated_tasks |= is_first && !of.due_ms && at_ms == page->until_ms;
    for (size_t i = 0; i < page->end_count; i++) {
        const struct history_page_end known = page->ends[i];
        if (known.series != end.series || (of.due_ms && known.at_ms != at_ms))
            continue;
        end.at_ms = is_first ? MAX_OF(at_ms, known.at_ms) : known.at_ms;
        end.task_count += known.task_count;
        SORTED_REMOVE(page->ends, page->end_count, i);
        break;
    }
    add_end(page, end);
}

// Returns a time that history_page_cutoff_ms() will not be below.
static int64_t least_cutoff_ms(const struct history_page *page)
{
    return page->end_count == page->limit ? page->ends[page->limit - 1].at_ms : page->since_ms - 1;
}

int64_t history_page_cutoff_ms(const struct history_page *page)
{
    size_t count = 0;
    for (size_t i = 0; i < page->end_count; i++) {
        count += MAX_OF(page->ends[i].task_count, 1U);
        if (count >= page->limit && page->ends[i].at_ms < page->ends[0].at_ms)
            return page->ends[i].at_ms;
    }
    // Runs that outlast the window seem to share a millisecond, although a node may have stopped after them.
    const bool may_be_cut =
        count >= page->limit && page->has_undated_tasks && page->end_count >= HISTORY_PAGE_TIME_COUNT_MIN;
    return may_be_cut ? page->until_ms : least_cutoff_ms(page);
}

bool history_page_is_crowded(const struct history_page *page)
{
    return page->end_count && page->ends[0].at_ms == history_page_cutoff_ms(page);
}

// Adds a record to the page. A manual or event-triggered run is dated by its first record, so that record is
// kept however old it is. Otherwise the later records would look like a newer run, which would appear on two
// pages.
void history_page_row(struct history_page *page, const struct event_row *row, const struct node_id *source)
{
    const struct ledger_occurrence *of = row_occurrence(row);
    const struct ledger_round *round = row_round(row);
    int64_t last_ms = round->number ? round->time_ms
                      : of->due_ms  ? row_last_due_ms(row)
                                    : row_written_ms(row);
    bool is_inside = of->due_ms <= page->until_ms && last_ms >= MAX_OF(page->since_ms, least_cutoff_ms(page));
    if (is_inside && run_target_of(&of->target) == RUN_ONE_NODE)
        add_task(page, *of, MIN_OF(last_ms, page->until_ms), source);
    else if (is_inside)
        add_end(page, (struct history_page_end){MIN_OF(last_ms, page->until_ms), hash_series(of), 0});
    if (is_inside || !of->due_ms)
        history_row(history_page_rows(page, of->job), row, source);
}

static const struct history_item *top_of(const struct history_page_bucket *bucket)
{
    return bucket->next < bucket->rows.count ? &bucket->rows.items[bucket->next] : NULL;
}

const struct history_item *history_page_next(struct history_page *page)
{
    struct history_page_bucket *newest = NULL;
    // NOLINTNEXTLINE(*NullPointerArithm): the buckets are part of the page
    for (struct history_page_bucket *bucket = page->buckets; bucket < page->buckets + HISTORY_PAGE_BUCKETS;
         bucket++)
        if (top_of(bucket) && (!newest || history_time_ms(top_of(bucket)) > history_time_ms(top_of(newest))))
            newest = bucket;
    return newest ? &newest->rows.items[newest->next++] : NULL;
}
