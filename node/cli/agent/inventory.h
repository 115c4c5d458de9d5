// inventory.h - what a fleet consists of, counted for the person who keeps a backup or brings one back.
#ifndef NODE_CLI_AGENT_INVENTORY_H
#define NODE_CLI_AGENT_INVENTORY_H

#include "crdt/table.h"
#include "node/cli/output/document.h"
#include "node/cli/output/print.h"

struct inventory {
    size_t jobs, paused, operators, machines;
    size_t history; // records
};

// Of jobs and operators; the rest is the caller's.
void inventory_count(struct inventory *inventory, const struct authority_log *log, const struct table *table);
// "7 jobs (1 paused), 3 operators, 4 machines, no history"
struct print_text inventory_print(const struct inventory *inventory);
json_t *inventory_document(const struct inventory *inventory);

#endif
