// delivery_table.h - the tables `delivery`, `settled` and `delivery_id`. All functions return 0 or an error
// of database_run.
#ifndef NODE_IO_STORE_DELIVERY_TABLE_H
#define NODE_IO_STORE_DELIVERY_TABLE_H

#include "node/core/effect.h"
#include "node/ledger/delivery_row.h"

struct database;
struct ledger_occurrence;
struct ledger_root;
struct result_set;

// An SQL expression for the approximate bytes in these tables.
#define DELIVERY_TABLE_SIZE                                                                                  \
    "(SELECT TOTAL(length(encoded) + 400) FROM delivery) + 128 * (SELECT COUNT(*) FROM delivery_id)"

// Stores a row of the backlog with its delivery id and signed hash, and deletes the job's ids that no waiting
// delivery can repeat.
int delivery_table_add(struct database *database, const char *job, const struct backlog_row *row,
                       struct bytes encoded) WARN_UNUSED;
// Gives a manual run the delivery id of the request that it repeats, if `root` is one.
int delivery_table_add_retry(struct database *database, const struct ledger_occurrence *retry,
                             const struct ledger_root *root) WARN_UNUSED;
int delivery_table_change(struct database *database,
                          struct bytes encoded) WARN_UNUSED; // EFFECT_WRITE_DELIVERIES

// Keeps ids and signatures within an eighth of `size_max_bytes`, of which signatures may take half. No id
// displaces a signature. The largest job of the largest namespace loses its oldest. Adds the number of
// deleted rows to `*dropped`.
int delivery_table_limit_ids(struct database *database, uint64_t size_max_bytes,
                             uint64_t *dropped) WARN_UNUSED;

int delivery_table_load(struct result_set *set) WARN_UNUSED; // emits the rows of DELIVERY_META
int delivery_table_read(struct result_set *set, const struct effect_query *query) WARN_UNUSED;
int delivery_table_find_id(struct result_set *set, const struct effect_query *query) WARN_UNUSED;

#endif
