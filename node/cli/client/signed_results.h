// signed_results.h - the results of one job in one chain run, and whether a node with a say has signed each.
//
// The rows of `runs` are the agent's word. A runner takes the files and values in an operator's request on
// trust, so a command that copies them there first applies the runner's own rule (ledger/record_signer.h).
#ifndef NODE_CLI_CLIENT_SIGNED_RESULTS_H
#define NODE_CLI_CLIENT_SIGNED_RESULTS_H

#include "node/cli/client/result_fields.h"
#include "node/cli/client/session.h"
#include "node/core/jobs/causes/upstream_fan_in.h"

struct signed_result {
    struct ledger_result result; // of a single run
    const char *node; // the name of the node whose signature is valid, or NULL; borrowed from the session
    bool is_proven;   // its signature is valid, and the job's present version gives that node a say
};

struct signed_results {          // starts zeroed
    struct signed_result *items; // owned; sorted by target. What they point to is in the caller's arena.
    size_t count, capacity;
};

struct signed_results_filter {
    struct node_id target;           // of a task, or zero for the whole run
    enum ledger_status status;       // LEDGER_OPEN matches any
    const struct content_ref *files; // NULL matches any
    const struct run_id *run;        // NULL matches any
};

// Adds the results with `key` among the records that `query` fetches. A failed fetch adds none. `arena` must
// have no ceiling. Returns a command_status and prints errors.
int signed_results_load(struct session *session, const struct result_query *query,
                        const struct upstream_key *key, struct arena *arena,
                        struct signed_results *results) WARN_UNUSED;
void signed_results_deinit(struct signed_results *results);
// Returns a result that matches, a proven one if there is any, or NULL.
const struct signed_result *signed_results_find(const struct signed_results *results,
                                                const struct signed_results_filter *filter);
// Returns true if a proven result matches.
bool signed_results_prove(const struct signed_results *results, const struct signed_results_filter *filter);

#endif
