// rollouts.h - brings a new release of a service, or of a job with `ensure`, to its nodes.
//
// Each node prepares, tries and commits the release by itself (rollout_trial.h), and reports its phase to one
// peer, the arbiter. That admits the nodes stage by stage and decides the outcome (rollout_arbiter.h), in a
// record that all peers store (rollout_sync.h). Reports are repeated until the outcome is known, which makes
// up for any lost message.
#ifndef NODE_CORE_SCHEDULING_ROLLOUTS_ROLLOUTS_H
#define NODE_CORE_SCHEDULING_ROLLOUTS_ROLLOUTS_H

#include "proto/base/bytes.h"
#include "proto/base/ids.h"

struct job;
struct schedule;

void rollouts_on_job(struct schedule *schedule, struct job *job); // call when any job has changed
// Handles MESSAGE_ROLLOUT. Returns false if the message is malformed.
bool rollouts_receive(struct schedule *schedule, const struct node_id *from, struct bytes body);

#endif
