// job_graph.h - the fleet's jobs and the dependencies between them, for `graph`, `run --chain` and `rm`.
#ifndef NODE_CLI_CLIENT_JOB_GRAPH_H
#define NODE_CLI_CLIENT_JOB_GRAPH_H

#include "node/cli/client/session.h"

struct graph_job {
    const char *name; // "namespace/name"
    const char *when; // its triggers, as `katydid jobs` shows them
    uint64_t incarnation;
    const struct definition *definition; // NULL unless the job depends on another
    enum ledger_status last;             // outcome of the last run, or LEDGER_OPEN
    bool is_last_incomplete;             // `last` is the result of only one of the job's nodes
    enum health_state health;
    bool is_paused, is_hook;
};

struct graph {              // a zeroed struct is empty
    struct graph_job *jobs; // owned, in name order
    size_t count, capacity;
    struct arena arena;
};

// Fetches and verifies all jobs. Returns a command_status and prints errors to stderr.
int graph_load(struct graph *graph, struct session *session) WARN_UNUSED;
void graph_deinit(struct graph *graph);
const struct graph_job *graph_find(const struct graph *graph, const char *name);

#endif
