#include "node/core/scheduling/scheduler/removed_tasks.h"

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/task_nodes.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/run_kind.h"

// Returns false for a due time that came, or will come, after the removal. A worker does not get the version
// that removes it, so it can only go by when it noticed that.
static bool is_owed(const struct schedule *schedule, const struct job *job,
                    const struct jobs_pending *pending)
{
    const struct self *self = schedule->self;
    const uint64_t since_ms = job->ranking.removed_ms ? self->now_ms - job->ranking.removed_ms : 0;
    const int64_t due_ms = pending->key.due_ms, noticed_ms = self->wall_ms - (int64_t)since_ms;
    return run_kind_of_key(&pending->key) != RUN_CALENDAR || pending->attempt > 1 ||
           (due_ms <= noticed_ms && task_nodes_include_self(schedule->jobs, job, due_ms));
}

static void close_pending(struct schedule *schedule, struct job *job, bool is_grace_over)
{
    const struct ledger_skip missed = {.status = LEDGER_MISSED, .reason = REASON_CONST(REMOVED_BEFORE_START)},
                             skipped = {.status = LEDGER_SKIPPED, .reason = REASON_CONST(REMOVED_BEFORE_DUE)};
    for (size_t i = 0; i < job->pending.count; i++) {
        const struct jobs_pending *pending = &job->pending.items[i];
        const bool is_missed = is_owed(schedule, job, pending);
        if (!is_grace_over && (is_missed || pending->key.due_ms > schedule->self->wall_ms))
            continue;
        schedule_close_due(schedule, job, &pending->key, pending->step_ms, is_missed ? &missed : &skipped);
        (void)jobs_remove_pending(schedule->jobs, job, i--);
    }
}

// Returns true for an open claim from before a restart, which only a node of the job recovers.
static bool is_unrecovered(const struct schedule *schedule, const struct attempts_row *row)
{
    const struct attempt *open = row->skip ? NULL : attempts_open_attempt(row);
    return open && node_id_equal(&row->key.target, &schedule->self->id) &&
           open->generation != schedule->self->generation && !runs_has(schedule->runs, &open->run);
}

// Such a claim may have started, so it ends as `lost`.
static void close_unrecovered(struct schedule *schedule, struct job *job)
{
    const struct self *self = schedule->self;
    const struct reason reason =
        reason_make(REASON_EXECUTOR_DIED, fleet_node_name(schedule->fleet, &self->id));
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_key key = job->attempts.items[i].key;
        if (is_unrecovered(schedule, &job->attempts.items[i]))
            schedule_close(schedule, job, &key, LEDGER_LOST, reason.packed);
    }
}

bool removed_tasks_are_waiting(const struct schedule *schedule, const struct job *job)
{
    if (!job->row || !job->spec.is_per_node || !job->ranking.removed_ms)
        return false;
    bool is_waiting = job->pending.count > 0;
    for (size_t i = 0; !is_waiting && i < job->attempts.count; i++)
        is_waiting = is_unrecovered(schedule, &job->attempts.items[i]);
    return is_waiting;
}

uint64_t removed_tasks_maintain(struct schedule *schedule, struct job *job)
{
    if (!removed_tasks_are_waiting(schedule, job) || schedule->self->storage == EVENT_STORAGE_FAILED)
        return UINT64_MAX;
    const uint64_t until_ms = job->ranking.removed_ms + TASK_NODES_GRACE_MS;
    close_pending(schedule, job, schedule->self->now_ms >= until_ms);
    if (schedule->self->now_ms < until_ms)
        return until_ms;
    close_unrecovered(schedule, job);
    return UINT64_MAX;
}

void removed_tasks_close_all(struct schedule *schedule)
{
    JOBS_FOR_EACH (i, schedule->jobs) {
        struct job *job = schedule->jobs->items[i];
        if (job->row && job->spec.is_per_node && schedule->self->storage != EVENT_STORAGE_FAILED)
            close_pending(schedule, job, true);
    }
}
