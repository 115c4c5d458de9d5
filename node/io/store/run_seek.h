// run_seek.h - searches the history by the columns of `item` alone: for the newest due time that may match a
// filter, and for the runs that have ended in a period.
#ifndef NODE_IO_STORE_RUN_SEEK_H
#define NODE_IO_STORE_RUN_SEEK_H

#include "node/io/store/result_set.h"

// Answers an EFFECT_QUERY_RUNS that has a filter with one list row (ledger/history_seek.h). A long search
// stops early and names the time that it has reached, because writes wait meanwhile. Returns 0 or a database
// error.
int run_seek(struct result_set *set, const struct effect_query *query) WARN_UNUSED;
// Answers EFFECT_QUERY_ENDED. A page also ends after a bounded number of other jobs' outcomes, so it may be
// empty without being the last. Returns 0 or a database error.
int run_seek_ended(struct result_set *set, const struct effect_query *query) WARN_UNUSED;
// Returns the value of the column `node` for an executor: a prefix of its id, never 0.
int32_t run_seek_node_tag(const struct node_id *node);

#endif
