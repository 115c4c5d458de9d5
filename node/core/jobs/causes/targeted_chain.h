// targeted_chain.h - limits a chain of per-node jobs to the nodes that a run request names.
//
// `katydid run --on` and `katydid retry` run a per-node job on some of its nodes. The other nodes have no
// task to follow, so the downstream runs must not wait for them. The roots of those runs carry the request's
// id. A job on a single node drops the id, because every node follows its result.
#ifndef NODE_CORE_JOBS_CAUSES_TARGETED_CHAIN_H
#define NODE_CORE_JOBS_CAUSES_TARGETED_CHAIN_H

#include "node/core/jobs/causes/job_completions.h"

// Returns the root of the downstream run that belongs to the `count` results at indexes `chosen` of the view.
struct ledger_root targeted_chain_root(const struct upstream_trigger *of, const struct completions_view *view,
                                       const size_t *chosen, size_t count);
// Returns whether `node` takes part in the run of a dependent job that has this root. A node that the request
// does not name is left out if the trigger follows that node's own task of the requested job, directly or
// through other per-node jobs.
// So is any such node if `trigger` is NULL.
bool targeted_chain_includes(const struct jobs *jobs, const struct ledger_root *root, const struct job *job,
                             const struct definition_trigger *trigger, const struct node_id *node);

#endif
