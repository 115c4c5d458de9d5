// poison_guard.h - the poison-job guard: keeps a job that seems to crash its nodes away from them.
//
// While the evidence of the last POISON_PAUSE_MS says so (ledger/crash_evidence.h), the job's runs wait. Due
// times pass as in an outage, so the catch-up policy says which of them still run. A manual run or a task
// answers only for the deaths during its own attempts. The guard keeps no state, and lifts with a success, a
// resume or an edit.
//
// A service is running at every death of its node, so a death is no evidence. It has its backoff instead.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_POISON_GUARD_H
#define NODE_CORE_SCHEDULING_SCHEDULER_POISON_GUARD_H

#include "proto/reason/reason.h"

struct job;
struct jobs_pending;
struct schedule;

enum { POISON_PAUSE_MS = 3600 * 1000 };

// Returns true if the guard holds back the job's due times and triggered runs. Searches all of its attempts.
bool poison_guard_suspects(const struct schedule *schedule, const struct job *job);
// Returns true, and why, if the attempt has to wait. `may_be_suspect` saves a search if
// poison_guard_suspects() is known to be false.
bool poison_guard_holds(const struct schedule *schedule, const struct job *job,
                        const struct jobs_pending *pending, bool may_be_suspect, struct reason *ret);
// Returns the wall time since which the guard holds something of the job on this node, and why; or 0.
int64_t poison_guard_find_problem(const struct schedule *schedule, const struct job *job, struct reason *ret);

#endif
