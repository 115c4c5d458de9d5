// result_set.h - the result set of one query: collects item references, then emits their rows.
#ifndef NODE_IO_STORE_RESULT_SET_H
#define NODE_IO_STORE_RESULT_SET_H

#include "node/io/store/database.h"
#include "node/io/store/decoded_record.h"

struct result_set_sink {
    // Receives one row. The row points into `record`, or into temporary memory if `record` is NULL. Returns
    // false to stop the query.
    bool (*on_row)(void *context, const struct event_row *row, struct decoded_record *record);
    void *context;
};

struct result_set_reference { // location of one item
    int64_t ledger;
    int64_t position;
};

struct result_set {
    struct database *database;
    const struct result_set_sink *sink;
    struct result_set_reference *references; // owned
    size_t count;
    size_t capacity;
    uint64_t step_count; // SQLite steps used; see LOOKUP_STEP_COUNT_MAX
    bool is_ordered;     // emit rows in the order found instead of storage order
    bool stopped;        // the row callback returned false, which ends the query
};

// Runs a statement and collects the references in its first two columns (ledger, position).
int result_set_gather(struct result_set *set, sqlite3_stmt *statement) WARN_UNUSED;
// Adds the row_digest() of each collected item to `*digest`, without decoding any. Sorts the items.
int result_set_digest(struct result_set *set, uint64_t *digest) WARN_UNUSED;
void result_set_emit(struct result_set *set, const struct event_row *row, struct decoded_record *record);
void result_set_emit_list(struct result_set *set, struct bytes list); // a row of kind EVENT_ROW_LIST
// If `outcome` is 0, emits each collected item once, decoding each record once. Always frees the references.
// Returns the final outcome.
int result_set_finish(struct result_set *set, int outcome) WARN_UNUSED;

#endif
