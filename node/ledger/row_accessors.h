// row_accessors.h - uniform accessors for ledger items of any kind.
//
// Claims, results, skip records and cursors keep their job, due times and timestamp in different fields. The
// attempt table (attempt_table.h), the history (history_rows.h) and the store all read them
// through these functions.
#ifndef NODE_LEDGER_ROW_ACCESSORS_H
#define NODE_LEDGER_ROW_ACCESSORS_H

#include "node/core/event.h"

struct envelope;

struct row_list { // the items of one record
    enum event_row_kind kind;
    size_t count, item_size;
    union {
        const void *any;
        struct ledger_claim *claims;
        struct ledger_result *results;
        struct ledger_skip *skips;
        struct ledger_cursor *cursors;
        struct ledger_segment *segments;
    };
};

#define ROW_LIST(row_kind, array, length)                                                                    \
    ((struct row_list){.kind = (row_kind), .count = (length), .item_size = sizeof *(array), .any = (array)})

struct row_run { // one attempt of one due time, as identified by a claim or result
    int64_t due_ms;
    uint32_t attempt;
    struct run_id id;
    struct node_id executor;
    uint64_t generation;
};

// Decodes a record's items into `arena`. Returns 0, or LEDGER_MALFORMED if it is invalid or not a ledger
// record.
int row_list_decode(const struct envelope *envelope, struct arena *arena, struct row_list *list) WARN_UNUSED;
// Copies item `index` into `row`, leaving the fields that describe the record unchanged.
void row_list_get(const struct row_list *list, size_t index, struct event_row *row);

// Returns the row's job name. Must not be called for an output segment.
const char *row_job(const struct event_row *row);
// Returns the occurrence of a claim, result or skip record, or NULL for any other kind of row.
const struct ledger_occurrence *row_occurrence(const struct event_row *row);
struct bytes row_cause_record(const struct event_row *row); // of a claim, result or skip; may be empty
struct bytes row_parameters(const struct event_row *row);   // likewise
bool row_is_private(const struct event_row *row);           // see struct ledger_skip
// Returns the root that a result or skip record passes downstream: that of its first run, if it has several.
struct ledger_root row_root(const struct event_row *row);
const struct ledger_round *row_round(const struct event_row *row); // of a claim, result or skip record
bool row_is_summary(const struct event_row *row);                  // see struct ledger_result
int64_t row_last_due_ms(const struct event_row *row);              // the last due time that the row covers
// Returns the wall time at which the row was written, by its writer's clock. Also works for output segments.
int64_t row_written_ms(const struct event_row *row);
// These return the Unix time by which a job's health orders the record's last run: its due time, or else its
// start. A further round keeps the place of the run that it repeats, and so hides no later failure.
int64_t row_result_order_ms(const struct ledger_result *result);
int64_t row_skip_order_ms(const struct ledger_skip *skip);
// Returns the values of the task of an item as text, which the caller frees. Returns NULL for other results,
// and if there are none.
char *row_copy_item_values(const struct ledger_result *result);
// Returns the status of a result or skip record, and LEDGER_OPEN for other rows.
enum ledger_status row_status(const struct event_row *row);

// Gets the run for due time number `index` of a claim or result. Only the first run id is stored; the others
// are derived. Returns false if `index` is out of range or the row is of another kind.
bool row_run(const struct event_row *row, uint32_t index, struct row_run *ret);
// Gets run number `position` of a result as a result of its own. A skip record counts as one run, whatever it
// covers. Returns false if `position` is out of range.
bool row_single(const struct event_row *row, uint32_t position, struct event_row *ret);
// Defines the order of an occurrence's runs: by attempt number, then by run id.
bool row_run_is_before(const struct row_run *run, uint32_t attempt, const struct run_id *id);

// Fills in a ledger row of which only the envelope, its id and the index are set. Does not verify the
// signature. The row points into `arena`. Returns false if the record is malformed.
bool row_decode(struct arena *arena, struct event_row *row);
// Hashes the item at `index` of a record. The sum over a set of items is the same on every node.
uint64_t row_digest(const struct hash *record, uint32_t index);
// Returns true for a page of a run record (node/core/jobs/job/run_record.h), for which row_is_summary() holds
// too.
bool row_is_run_record(const struct event_row *row);
struct node_id row_record_page(size_t index); // returns the target of that page, counted from 0
// Returns the occurrence at the cursor's position.
struct ledger_occurrence row_cursor_subject(const struct ledger_cursor *cursor);

#endif
