// split_retry.h - finishes a run that follows a retry, when some of its nodes have joined the original run.
//
// After a retry, each node decides by its own history whether its downstream task completes the original run
// or starts a new one (causes/retried_task.h). If they decide differently, neither run has all of
// its tasks. The new run then succeeds once each node that it lacks has succeeded in the original one.
#ifndef NODE_CORE_REQUESTS_RECONCILE_SPLIT_RETRY_H
#define NODE_CORE_REQUESTS_RECONCILE_SPLIT_RETRY_H

#include <stdbool.h>

struct ingest;
struct history;
struct history_item;

// Both functions take a run of a per-node job from a grouped history (ledger/history_node_runs.h).

// Returns true if the run lacks tasks that may have joined the original run.
bool split_retry_is_possible(const struct ingest *ingest, const struct history_item *run);
// Returns true if every node of `run` has succeeded, in `run` or in the original run. `history` must hold the
// job's outcomes that share the root of `run`.
bool split_retry_has_succeeded(const struct ingest *ingest, const struct history *history,
                               const struct history_item *run);

#endif
