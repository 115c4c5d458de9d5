// history_node_runs.h - groups the history of a job that runs on every node into runs with one task per node.
//
// Each node fires such a job for itself, so the ledger has records only of the tasks. The row of the run is
// derived here, and so is a row for each node that should have a task but has written nothing.
#ifndef NODE_LEDGER_HISTORY_NODE_RUNS_H
#define NODE_LEDGER_HISTORY_NODE_RUNS_H

#include "node/ledger/history_rows.h"

struct history_nodes {
    const void *context;
    history_find_trigger *find_trigger;
    history_filter *is_per_node; // false for a row of a rolling job, whose run has records of its own
    // Returns nodes that should have a task in `run`, besides those of its record, as an array that the
    // caller frees.
    struct node_id *(*find_expected)(const void *context, const struct history_item *run, size_t *ret_count);
    const struct history_item *wanted; // a run to list even if it has fewer than two tasks, or NULL
    int64_t complete_ms; // tasks of runs up to this Unix time may be missing, so run records do not apply
    int64_t wall_ms;
};

// Adds the derived rows, replacing any from an earlier call, and sorts the history. A run with a single task
// stays a plain row, and so do due times at which no node started anything.
void history_group_nodes(struct history *history, const struct history_nodes *nodes);
// Removes the derived rows. Call it before adding further records to a grouped history.
void history_drop_derived(struct history *history);

#endif
