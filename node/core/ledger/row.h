// row.h - what an item of the ledger speaks of, whatever its kind.
//
// Claims, results, verdicts and cursors each say in fields of their own which job and due times they are
// about, and when they were written. Who treats them alike asks here: what the scheduler knows (known.h),
// what people are told (history.h) and the disk all read the ledger through these functions.
#ifndef NODE_CORE_LEDGER_ROW_H
#define NODE_CORE_LEDGER_ROW_H

#include "node/core/event.h"

struct envelope;

struct row_list { // the items of one record
    enum event_row_kind kind;
    size_t count, item_size;
    union {
        const void *any;
        struct ledger_claim *claims;
        struct ledger_result *results;
        struct ledger_verdict *verdicts;
        struct ledger_cursor *cursors;
        struct ledger_segment *segments;
    };
};

#define ROW_LIST(row_kind, array, length)                                                                    \
    ((struct row_list){.kind = (row_kind), .count = (length), .item_size = sizeof *(array), .any = (array)})

struct row_run { // one attempt at one due time, as a claim or result names it
    int64_t due_ms;
    uint32_t attempt;
    struct run_id id;
    struct node_id executor;
    uint64_t generation;
};

// 0, or LEDGER_MALFORMED, also for a record of another kind. The items live in the arena.
int row_list_decode(const struct envelope *envelope, struct arena *arena, struct row_list *list) WARN_UNUSED;
// Makes `row` that of the index-th item. What it says of the record stays.
void row_list_get(const struct row_list *list, size_t index, struct event_row *row);

const char *row_job(const struct event_row *row);                            // of those four kinds only
const struct ledger_occurrence *row_occurrence(const struct event_row *row); // NULL: a cursor, which has none
int64_t row_last_due_ms(const struct event_row *row);                        // of the due times it speaks of
// Wall: when it was written, by the clock there. Output as well.
int64_t row_written_ms(const struct event_row *row);
enum ledger_status row_status(const struct event_row *row); // of a result or verdict; else open

// The run of the index-th due time that a claim or result covers: only the id of the first stands there.
// False: it covers no more, or is of another kind.
bool row_run(const struct event_row *row, uint32_t index, struct row_run *ret);
// The order in which the runs of one due time are listed: by attempt, then by id.
bool row_run_is_before(const struct row_run *run, uint32_t attempt, const struct run_id *id);

#endif
