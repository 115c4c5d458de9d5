// concurrency_policy.h - the concurrency policy: what happens to a run that is due while an earlier one is
// still active.
//
// The definition's `busy` field selects one of these policies:
//
//     skip     the new run is recorded as skipped
//     queue    the new run waits; at most SCHEDULE_QUEUE_MAX can wait
//     replace  the earlier run is cancelled, and the new one waits for it to end
//     allow    both run
//
// A run in the run queue counts as active, and up to `max_parallel` runs may be active. By default, calendar
// due times are skipped, since more will follow, and event-triggered runs are queued. Catch-up runs wait even
// under `skip`, and so does a run that becomes due behind catch-up runs or during a backfill.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_CONCURRENCY_POLICY_H
#define NODE_CORE_SCHEDULING_SCHEDULER_CONCURRENCY_POLICY_H

#include <stdint.h>

struct attempts_row;
struct job;
struct jobs_pending;
struct schedule;

enum { CONCURRENCY_PILE_COUNT = 32 }; // beyond the runs that a job may have at once

enum start_decision { START_NOW, START_LATER, START_NEVER };

// Returns true if the queued attempt would be cancelled as soon as it started, because the job's concurrency
// policy is `replace` and a later attempt is already due. So is any attempt with a pile of later ones:
// skipping those one at a time, as each is queued, would take cubic time.
bool concurrency_is_replaced(const struct schedule *schedule, const struct job *job,
                             const struct jobs_pending *pending);
// Applies the job's concurrency policy to a due attempt. Returns START_NOW if the attempt may enter the run
// queue, START_NEVER if it was recorded as skipped, or START_LATER if it stays pending; *pending is then
// updated.
enum start_decision concurrency_decide(struct schedule *schedule, struct job *job,
                                       struct jobs_pending *pending);

// Returns true if a run whose cause arose at wall time `caused_ms` may be claimed: few claimed runs wait
// ahead of it, or the job's settings keep their number small anyway.
bool concurrency_has_room(const struct schedule *schedule, const struct job *job, int64_t caused_ms);
// Returns false while SPREAD_COUNT_MAX unstarted tasks of the job are ahead of `run`, which has none yet,
// because each wake of a job visits all its tasks. An older run that waits too counts as `task_count`.
bool concurrency_may_split(const struct job *job, const struct attempts_row *run, uint32_t task_count);

#endif
