// targeted_chain.h - limits a chain of per-node jobs to the nodes that a run request names.
//
// `katydid run --on` and `katydid retry` run a per-node job on some of its nodes. The other nodes have no
// task to follow, so the downstream runs must not wait for them. The roots of those runs carry the request's
// id. A job on a single node drops the id, because every node follows its result.
#ifndef NODE_CORE_TRIGGERS_SOURCES_TARGETED_CHAIN_H
#define NODE_CORE_TRIGGERS_SOURCES_TARGETED_CHAIN_H

#include "node/core/triggers/sources/job_completions.h"

struct run_request;

// Returns the root of the downstream run that belongs to the `count` results at indexes `chosen` of the view.
struct ledger_root targeted_chain_root(const struct upstream_trigger *of, const struct completions_view *view,
                                       const size_t *chosen, size_t count);
// Returns true if the request leaves out `node`, and the trigger of the `run` of `job` follows that node's
// own task of the requested job, directly or through other per-node jobs. If edits have made that unknown,
// returns true for every node that the request leaves out.
bool targeted_chain_excludes(const struct jobs *jobs, const struct run_request *request,
                             const struct job *job, const struct attempts_key *run,
                             const struct node_id *node);

#endif
