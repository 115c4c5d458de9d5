// backup_inventory.h - counts a fleet's jobs, operators and nodes for the summary that `backup` and `restore`
// print.
#ifndef NODE_CLI_CLIENT_BACKUP_INVENTORY_H
#define NODE_CLI_CLIENT_BACKUP_INVENTORY_H

#include "crdt/job_table.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"

struct inventory {
    size_t jobs, paused, secrets, operators, nodes;
    size_t attaching; // jobs with attached files
    size_t history;   // number of history records
    size_t left_out;  // see inventory_admits()
};

// Returns false if `outcome`, of table_add() for the record, discredits its source. A record that is
// malformed or not permitted does not, because 1.1.0 has stored such ones; this counts it, and names it on
// stderr.
bool inventory_admits(struct inventory *inventory, struct bytes record, int outcome);
// Counts the jobs and operators. The caller fills in the other fields.
void inventory_count(struct inventory *inventory, const struct authority_log *log, const struct table *table);
// Formats the counts, for example "7 jobs (1 paused), 3 operators, 4 nodes, no history".
struct print_text inventory_print(const struct inventory *inventory);
json_t *inventory_document(const struct inventory *inventory);

#endif
