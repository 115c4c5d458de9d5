// upstream_runs.h - finds the upstream runs that belong to one run of a dependent job, from the run history.
#ifndef NODE_CLI_CLIENT_UPSTREAM_RUNS_H
#define NODE_CLI_CLIENT_UPSTREAM_RUNS_H

#include "node/cli/client/client.h"
#include "node/core/jobs/causes/upstream_fan_in.h"

struct upstream_run {
    char job[NAME_JOB_SIZE];
    bool is_found;             // the job has a run with the key; the fields below are unset otherwise
    bool fits;                 // that run has ended with the outcome that the trigger needs
    bool is_task;              // it is the task of the query's node
    enum ledger_status status; // LEDGER_OPEN if it has not ended
    struct run_id run;         // zero if it never started
    struct hash cause;         // zero for a plain due time
    int64_t listed_ms;         // the time under which the history lists it
    int64_t due_ms;            // 0 if it has no due time
    int64_t ended_ms;
    struct content_ref files;
    bool has_task_files; // some of its tasks have collected files
};

struct upstream_runs {
    struct upstream_key key;
    struct hash cause; // for a join: the cause of the run that this key starts
    // One item per upstream job for a join, and one item in all for other triggers
    struct upstream_run items[LIMIT_UPSTREAM_COUNT_MAX];
    size_t count;
    bool is_complete;   // every item fits
    bool has_node_runs; // some upstream job runs on every node
};

struct upstream_runs_query {
    const struct definition *definition; // of the dependent job
    size_t trigger;                      // index of one of its `after` triggers
    // A run with this root decides the key. If NULL, the latest run of any of a join's upstream jobs does.
    const struct ledger_root *root;
    int64_t until_ms; // later runs are ignored; 0 for no limit
    const char *node; // for a job on every node: this node's task stands for an upstream run on every node
};

// Finds each upstream job's latest run with the key, preferring one that fits. A failed query counts as no
// run.
void upstream_runs_find(struct client *client, const struct upstream_runs_query *query,
                        struct upstream_runs *ret);

#endif
