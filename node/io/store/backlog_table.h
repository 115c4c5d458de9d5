// backlog_table.h - the table of the runs that wait for their claim (core/jobs/causes/backlog.h).
//
// The functions work inside the caller's transaction, and return 0 or an error of database_run().
#ifndef NODE_IO_STORE_BACKLOG_TABLE_H
#define NODE_IO_STORE_BACKLOG_TABLE_H

#include "node/core/effect.h"
#include "node/io/store/result_set.h"
#include "node/io/store/series.h"

// Performs one of the EFFECT_WRITE_BACKLOG kinds.
int backlog_table_write(struct database *database, const struct effect_write *write) WARN_UNUSED;
// Deletes the rows that a result or skip record settles: that of its cause, or else those in its range of
// time.
int backlog_table_settle(struct database *database, const struct series *outcome) WARN_UNUSED;
// Answers EFFECT_QUERY_BACKLOG and EFFECT_QUERY_PINNED.
int backlog_table_read(struct result_set *set, const struct effect_query *query) WARN_UNUSED;

#endif
