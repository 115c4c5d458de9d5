// history_page.h - pagination of run history: finds the newest part of a time window that is known to be
// complete.
//
// Each node returns its newest `limit` records in the window, without saying whether there are more. Records
// are ordered by end time, the last due time that they cover. Any record that a node omitted ends no later
// than the `limit` records that it sent. So no record is missing after the `limit`-th newest end time of all
// replies. That part forms the page, and the next page starts at its boundary. A page never splits a
// millisecond: if all end times are equal, the nodes are queried again with a higher limit.
//
// The tasks of one run on many nodes share one end time. They fill the page, but it holds at least one whole
// run.
//
// Jobs are independent, so rows are hashed by job into buckets that can be processed in separate steps.
#ifndef NODE_LEDGER_HISTORY_PAGE_H
#define NODE_LEDGER_HISTORY_PAGE_H

#include "node/ledger/history_rows.h"

enum {
    HISTORY_PAGE_BUCKETS = BOUND(64, 2),
    HISTORY_PAGE_TIME_COUNT_MIN = 3, // distinct end times that a node returns, however many tasks they have
};

struct history_page_end { // the last due time of a record
    int64_t at_ms;
    // Identifies the run, so that its claim, its result and their copies from other nodes count only once
    uint64_t series;
    uint32_t task_count; // tasks that are bound to nodes
};

struct history_page_bucket {
    struct history rows;
    size_t next;
};

struct history_page {
    int64_t since_ms, until_ms; // the window, inclusive at both ends
    uint32_t limit;
    struct history_page_end *ends; // owned; the newest `limit` end times, newest first
    size_t end_count, end_capacity;
    struct hash_index tasks; // those that are counted in `ends`, and each pair of run and source
    bool has_undated_tasks;  // a run without a due time has tasks that outlast the window
    struct history_page_bucket buckets[HISTORY_PAGE_BUCKETS];
    size_t sorted_count; // number of buckets sorted so far; maintained by the caller
};

struct history_page *history_page_new(int64_t since_ms, int64_t until_ms, uint32_t limit);
void history_page_free(struct history_page *page); // accepts NULL

// Returns the rows of the bucket to which the job belongs.
struct history *history_page_rows(struct history_page *page, const char *job);
// Adds a claim, result or skip record, like history_row().
void history_page_row(struct history_page *page, const struct event_row *row, const struct node_id *source);
// Returns the time after which the page is complete. If it is below since_ms, the entire window is complete.
int64_t history_page_cutoff_ms(const struct history_page *page);
// Returns true if so many records share one millisecond that the query must be repeated with a higher
// `limit`.
bool history_page_is_crowded(const struct history_page *page);
// Returns the next row from the sorted buckets, newest first, or NULL at the end. Its task rows follow it in
// memory.
const struct history_item *history_page_next(struct history_page *page);
// Orders two `struct history_page_end`, newest first, for sorted_find().
int history_page_compare_ends(const void *element, const void *key);

#endif
