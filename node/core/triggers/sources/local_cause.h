// local_cause.h - finds the chains of per-node jobs that begin with a file change or a boot.
//
// Such a cause concerns one node. A chain that it starts has no tasks on the other nodes that follow their
// own upstream tasks, so nothing may wait for them.
#ifndef NODE_CORE_TRIGGERS_SOURCES_LOCAL_CAUSE_H
#define NODE_CORE_TRIGGERS_SOURCES_LOCAL_CAUSE_H

#include "proto/base/ids.h"

struct definition_trigger;
struct jobs;

// Returns true if, on `node`, the trigger follows a file change or a boot of the same node, directly or
// through other jobs on every node. Looks up at most 8 definitions.
bool local_cause_is_followed(const struct jobs *jobs, const struct definition_trigger *trigger,
                             const struct node_id *node);

#endif
