// local_cause.h - finds the chains of per-node jobs that begin with a file change or a boot.
//
// Such a cause concerns one node. A chain that it starts has no tasks on the other nodes that follow their
// own upstream tasks, so nothing may wait for them.
#ifndef NODE_CORE_JOBS_CAUSES_LOCAL_CAUSE_H
#define NODE_CORE_JOBS_CAUSES_LOCAL_CAUSE_H

#include "proto/base/ids.h"

struct definition_trigger;
struct job;
struct jobs;

// If, on `node`, the trigger of `job` follows a file change or a boot of the same node, directly or through
// other jobs on every node, returns the job that has the file or boot trigger. Otherwise returns NULL.
const struct job *local_cause_find_origin(const struct jobs *jobs, const struct job *job,
                                          const struct definition_trigger *trigger,
                                          const struct node_id *node);
// Returns true if `origin` has a task for this cause on `node`, among the occurrences in memory.
bool local_cause_has_task(const struct job *origin, const struct hash *cause, const struct node_id *node);

#endif
