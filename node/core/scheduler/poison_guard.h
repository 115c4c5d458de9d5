// poison_guard.h - the poison-job guard: keeps a job that seems to crash its nodes away from them.
//
// While the evidence of the last POISON_PAUSE_MS says so (ledger/crash_evidence.h), the job's due times are
// skipped and the job shows a warning. A manual run or a new definition overrides the guard. It keeps no
// state but the warnings, so every owner decides alike, and it lifts as soon as the evidence is refuted.
//
// A service is running at every death of its node, so a death is no evidence. It has its backoff instead.
#ifndef NODE_CORE_SCHEDULER_POISON_GUARD_H
#define NODE_CORE_SCHEDULER_POISON_GUARD_H

#include "node/ledger/crash_evidence.h"
#include "proto/base/name_validation.h"

struct job;
struct jobs_pending;
struct schedule;

enum { POISON_PAUSE_MS = 3600 * 1000 };

// Returns the input of the functions in crash_evidence.h, which refers to this node's view of the fleet.
struct crash_evidence poison_guard_evidence(const struct schedule *schedule);
// If the guard holds the attempt back, records it as skipped and returns true.
bool poison_guard_skip(struct schedule *schedule, struct job *job, const struct jobs_pending *pending);
// Returns false if poison_guard_skip() would skip no attempt of the job. Both search all of its attempts.
bool poison_guard_suspects(const struct schedule *schedule, const struct job *job);
// Removes the warning once the job is no longer held back or has another owner.
void poison_guard_review(const struct schedule *schedule, struct job *job);

#endif
