// hand_back.h - gives this node's batch tasks and shards back to their owners while it has stepped aside
// (runner/loop/step_aside.c).
//
// Each ends as `lost` with a waived attempt (confirmed_starts.h), so its owner starts it elsewhere. So does
// any attempt that waits here. Other runs finish here, as in any drain, and so do tasks that may not be
// repeated.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_HAND_BACK_H
#define NODE_CORE_SCHEDULING_SCHEDULER_HAND_BACK_H

#include "proto/base/bytes.h"

struct schedule;

// Call for each heartbeat of the runner. `why` is its packed reason for stepping aside, or empty.
void hand_back_review(struct schedule *schedule, struct bytes why);

#endif
