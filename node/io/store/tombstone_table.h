// tombstone_table.h - the table of the keys for which joins have run (ledger/join_tombstone.h).
//
// The functions work inside the caller's transaction, and return 0 or an error of database_run().
#ifndef NODE_IO_STORE_TOMBSTONE_TABLE_H
#define NODE_IO_STORE_TOMBSTONE_TABLE_H

#include "node/core/effect.h"
#include "node/io/store/result_set.h"

// Performs EFFECT_WRITE_TOMBSTONE.
int tombstone_table_write(struct database *database, struct bytes encoded) WARN_UNUSED;
// Emits the struct tombstone_answer for an EFFECT_QUERY_JOIN.
int tombstone_table_read(struct result_set *set, const struct effect_query *query) WARN_UNUSED;

#endif
