// query_lookup.h - executes store queries: finds the matching items, decodes each record once, and emits
// rows.
#ifndef NODE_IO_STORE_QUERY_LOOKUP_H
#define NODE_IO_STORE_QUERY_LOOKUP_H

#include "node/io/store/result_set.h"

enum {
    LOOKUP_LIMIT_MAX = 10000, // maximum number of due times, segments or event-log entries per reply
    LOOKUP_STEP_COUNT_MAX = 50 * 1000 * 1000, // SQLite VM steps allowed per query; a few seconds of work
    // A reply with this many items lists no further run that has tasks, once it has the runs of
    // HISTORY_PAGE_TIME_COUNT_MIN milliseconds
    LOOKUP_TASK_ITEM_COUNT_MAX = 32 * 1024,
    LOOKUP_ITEM_COUNT_MAX = 256 * 1024,
    // When searching for a run id, at most this many of the newest records that cover several due times are
    // examined.
    LOOKUP_RANGE_COUNT_MAX = 20000,
};

// Emits everything that a node loads at startup (see store_start). Sets `*ret_more` if it left out old open
// claims (open_claims.h). Returns 0 or an error of database_run.
int lookup_load(struct database *database, int64_t wall_ms, const struct result_set_sink *sink,
                bool *ret_more) WARN_UNUSED;

// Runs a query and emits its rows. With each matching item come all other items of the same due times and of
// their tasks (proto/record/spread_settings.h), which do not count towards the limit. Sets `*ret_more` if the
// limit truncated the result. Returns STORE_TOO_COSTLY, without rows, if the query is too expensive.
int lookup_query(struct database *database, const struct effect_query *query,
                 const struct result_set_sink *sink, bool *ret_more) WARN_UNUSED;

#endif
