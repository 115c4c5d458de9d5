// self_pause.h - circuit breaker: suspends a job after too many consecutive failures, until an operator
// resumes or redefines it.
//
// Nodes cannot sign pauses, so there is no pause record. The owner derives the state from the ledger
// (ledger/circuit_breaker.h), and the job is suspended like a paused one (suspension_skips.h). Failures that
// are days old may not be in memory, so an owner starts no run of such a job before reading the newest due
// times from its disk, and peers send theirs during a takeover (ownership/takeover.h). Only the owner
// decides, because other nodes may have missed a successful run.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_SELF_PAUSE_H
#define NODE_CORE_SCHEDULING_SCHEDULER_SELF_PAUSE_H

#include "proto/base/name_validation.h"

#include <stdint.h>

struct job;
struct schedule;

// Creates, updates or frees the job's circuit breaker state. Call when the job's records or owner may have
// changed.
void self_pause_update(struct schedule *schedule, struct job *job);
// Returns the wall time of the failure that tripped the breaker, or 0 if it has not tripped or this node is
// not the owner.
int64_t self_pause_ms(const struct schedule *schedule, const struct job *job);

#endif
