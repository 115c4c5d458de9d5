// rollout_reply.h - describes a job's rollout to a client, in a size that does not grow with the fleet.
#ifndef NODE_CORE_REQUESTS_API_ROLLOUT_REPLY_H
#define NODE_CORE_REQUESTS_API_ROLLOUT_REPLY_H

#include "proto/local/control_protocol.h"

struct job;
struct schedule;

// Returns the rollout as this node knows it, or zeroes if the job has none. The result points into `arena`.
struct control_rollout rollout_reply_build(const struct schedule *schedule, const struct job *job,
                                           bool lists_nodes, struct arena *arena);

#endif
