#include "node/core/scheduling/scheduler/concurrency_policy.h"

#include "node/calendar/due_times.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/scheduler/misfire_catch_up.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/scheduler/vote_wait.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/rollout_batches.h"
#include "node/ledger/run_outcome.h"
#include "proto/local/runner_frame.h"
#include "proto/reason/reason.h"

#include <string.h>

#define MODULE concurrency_policy

enum { UNVOTED_COUNT_MAX = 8 };

// Counts the job's attempts that are waiting for an earlier run to end and are ahead of `pending` in line.
static size_t count_before(const struct job *job, const struct jobs_pending *pending)
{
    size_t count = 0;
    for (size_t i = 0; i < job->pending.count && count <= SCHEDULE_QUEUE_MAX; i++)
        count += job->pending.items[i].cause == FRAME_QUEUED &&
                 job->pending.items[i].start_ms <= pending->start_ms;
    return count;
}

// Returns true if all of the job's active runs on this node are backfill runs.
static bool runs_backfill_only(const struct schedule *schedule, const struct job *job)
{
    size_t count = 0;
    for (size_t i = 0; i < schedule->runs->count; i++) {
        const struct run *run = schedule->runs->items[i];
        count += run->incarnation == job->incarnation && run_kind_of_key(&run->key) == RUN_BACKFILL &&
                 strcmp(run->job, job->name) == 0;
    }
    for (size_t i = 0; job->pending.queued_count && i < job->pending.count; i++)
        count += job->pending.items[i].entry && run_kind_of_key(&job->pending.items[i].key) == RUN_BACKFILL;
    return count > 0 && count >= job->run_count + job->pending.queued_count;
}

// Returns true if a run that had to wait is in progress here. Tasks always start as queued, and do not count.
static bool has_delayed_run(const struct schedule *schedule, const struct job *job)
{
    for (size_t i = 0; i < schedule->runs->count; i++)
        if (schedule->runs->items[i]->start.cause == FRAME_QUEUED &&
            strcmp(schedule->runs->items[i]->job, job->name) == 0 &&
            !jobs_is_task(job, &schedule->runs->items[i]->key.target))
            return true;
    return false;
}

// Returns true if the run is being repeated because its last attempt was lost with a node.
static bool has_open_rerun(const struct job *job, const struct attempts_row *due)
{
    if (run_status_so_far(due) > LEDGER_LOST || due->skip != LEDGER_OPEN ||
        jobs_is_task(job, &due->key.target))
        return false;
    const struct attempt *ended = attempts_last_ended(due);
    const struct attempt *open = attempts_open_above(due, ended ? ended->number : 0);
    return open && due->key.due_ms && attempts_is_rerun(&job->attempts, &due->key, open->number);
}

// Returns true if the run was claimed after its due time, however briefly, instead of ahead of it.
static bool is_open_and_claimed_late(const struct job *job, const struct attempts_row *due)
{
    return run_status_so_far(due) == LEDGER_OPEN && due->attempt_count && due->key.due_ms &&
           !jobs_is_task(job, &due->key.target) && attempts_first_claimed_ms(due) > due->key.due_ms;
}

// Returns the period of the attempt's trigger if the job's runs are shorter than that, so that a backlog
// would shrink. Otherwise returns 0.
static int64_t spare_period_ms(const struct job *job, const struct attempts_key *key)
{
    const struct due *calendar =
        key->trigger < job->trigger_count ? job->triggers[key->trigger].compiled : NULL;
    const int64_t period_ms = calendar ? due_period_ms(calendar, key->due_ms) : 0;
    return (int64_t)outcomes_of(job)->estimate.mean_ms < period_ms ? period_ms : 0;
}

// Returns true if the next due time has come before this one got its turn, and all of them must run. Due
// times pile up after their claim too, for example while the clock is being checked.
static bool is_piled_up(const struct schedule *schedule, const struct job *job,
                        const struct attempts_key *key)
{
    const int64_t period_ms = misfire_runs_all(schedule, job, key) ? spare_period_ms(job, key) : 0;
    return period_ms && schedule->self->wall_ms - key->due_ms >= period_ms;
}

// Returns true while the job works off due times that passed during an outage, on any node. The runs that
// had to wait for those belong to the backlog too, unless the job takes so long that it would never shrink.
static bool is_catching_up(const struct schedule *schedule, const struct job *job,
                           const struct jobs_pending *pending)
{
    const bool runs_all = misfire_runs_all(schedule, job, &pending->key);
    const bool has_waiting = count_before(job, pending) > 0;
    if (has_waiting && !runs_all) // the waiting run stands for all later due times
        return false;
    const bool can_shrink = spare_period_ms(job, &pending->key) > 0;
    if (is_piled_up(schedule, job, &pending->key) ||
        (runs_all && can_shrink && (has_waiting || has_delayed_run(schedule, job))))
        return true;
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (run_status_so_far(due) == LEDGER_OPEN && due->attempt_count &&
            !jobs_is_task(job, &due->key.target) &&
            (start_time_is_caught_up(&due->key, attempts_first_claimed_ms(due)) ||
             (can_shrink && due->key.due_ms &&
              due->key.due_ms == job->triggers[pending->key.trigger].behind_ms)))
            return true;
        if (runs_all && (has_open_rerun(job, due) || (can_shrink && is_open_and_claimed_late(job, due))))
            return true;
        if (attempts_find_fanout(due) && rollout_awaits_nodes(due)) // a node that returned runs its task
            return true;
    }
    return false;
}

// Returns true if a later due time is in progress. For a first attempt, such as a catch-up run, one that has
// yet to start does not count.
static bool follows_later_due(const struct schedule *schedule, const struct job *job,
                              const struct jobs_pending *pending)
{
    for (size_t i = 0; pending->key.due_ms && i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (due->key.due_ms > pending->key.due_ms && due->key.due_ms <= schedule->self->wall_ms &&
            !due->skip && attempts_open_attempt(due) &&
            (pending->attempt > 1 || !jobs_find_pending(job, &due->key)))
            return true;
    }
    return false;
}

// Returns the concurrency policy that applies to this attempt. Catch-up runs are queued rather than skipped.
// By default so are manual and triggered runs, because no later due time would make up for them. Their
// retries always are.
static enum definition_busy policy_of(const struct schedule *schedule, const struct job *job,
                                      const struct jobs_pending *pending)
{
    enum definition_busy busy = jobs_definition(schedule->jobs, job)->busy;
    if (run_kind_of_key(&pending->key) == RUN_BACKFILL || schedule_is_admitted(job, pending))
        return DEFINITION_BUSY_QUEUE;
    if (busy == DEFINITION_BUSY_REPLACE &&
        follows_later_due(schedule, job, pending)) // only the newer replaces
        return DEFINITION_BUSY_QUEUE;
    if (pending->progress.caused_ms && busy == DEFINITION_BUSY_DEFAULT && !job->spec.is_service)
        return DEFINITION_BUSY_QUEUE;
    const bool is_crowded =
        table_shares_is_crowded(&schedule->self->table.shares, &schedule->self->authority, &job->spec.signer);
    if (!pending->progress.caused_ms &&
        count_before(job, pending) > (is_crowded && pending->cause != FRAME_QUEUED ? 0 : SCHEDULE_QUEUE_MAX))
        return DEFINITION_BUSY_SKIP;
    bool waits =
        pending->cause == FRAME_CATCH_UP || pending->cause == FRAME_QUEUED ||
        (pending->attempt > 1 && run_kind_of_key(&pending->key) == RUN_EVENT) ||
        (pending->progress.caused_ms && !schedule_count_active(schedule, job)) || // it follows a retry
        runs_backfill_only(schedule, job) || vote_wait_is_behind(schedule, job) ||
        is_catching_up(schedule, job, pending);
    bool skips = busy == DEFINITION_BUSY_DEFAULT || busy == DEFINITION_BUSY_SKIP;
    return skips && waits ? DEFINITION_BUSY_QUEUE : busy;
}

// Returns true for a new try that would run after the run of a later cause, which replaces it.
static bool is_overtaken(const struct schedule *schedule, const struct job *job,
                         const struct jobs_pending *pending)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    const bool has_tried = pending->attempt > 1 || pending->progress.hold == ATTEMPT_HOLD_OBSTACLE;
    if (!has_tried || !pending->progress.caused_ms || pending->key.due_ms ||
        definition->busy != DEFINITION_BUSY_REPLACE || definition_parallel_count(definition) > 1)
        return false;
    const struct attempts_row *own = attempts_find(&job->attempts, &pending->key);
    for (size_t i = 0; own && i < job->attempts.count && !job->attempts.items[i].key.due_ms; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (due->earliest_claim_ms > own->earliest_claim_ms && !due->skip &&
            !jobs_is_task(job, &due->key.target))
            return true;
    }
    return false;
}

bool concurrency_is_replaced(const struct schedule *schedule, const struct job *job,
                             const struct jobs_pending *pending)
{
    if (is_overtaken(schedule, job, pending))
        return true;
    if (jobs_definition(schedule->jobs, job)->busy != DEFINITION_BUSY_REPLACE ||
        schedule_is_admitted(job, pending) || run_kind_of_key(&pending->key) == RUN_BACKFILL)
        return false;
    const uint32_t parallel_count = definition_parallel_count(jobs_definition(schedule->jobs, job));
    const size_t pile_count = parallel_count + CONCURRENCY_PILE_COUNT;
    size_t due_count = 0;
    for (size_t i = 0; (pending->entry || job->pending.count > pile_count) && i < job->pending.count; i++) {
        const struct jobs_pending *other = &job->pending.items[i];
        // A catch-up run starts later than one that is on time, but is the older of the two
        const bool is_later = other->key.due_ms && pending->key.due_ms
                                  ? other->key.due_ms > pending->key.due_ms
                                  : other->start_ms > pending->start_ms;
        due_count += other->start_ms <= schedule->self->wall_ms && !other->entry && is_later &&
                     run_kind_of_key(&other->key) != RUN_BACKFILL;
    }
    const bool is_next = pending->entry && job->run_count + job->pending.queued_count >= parallel_count;
    return due_count >= (is_next ? 1 : pile_count) &&
           policy_of(schedule, job, pending) == DEFINITION_BUSY_REPLACE;
}

enum start_decision concurrency_decide(struct schedule *schedule, struct job *job,
                                       struct jobs_pending *pending)
{
    // The attempt must already be due; otherwise it could start ahead of attempts that are due.
    assert(pending->start_ms <= schedule->self->wall_ms);
    if (schedule_is_unblocked(schedule, job, pending)) {
        if (pending->cause == FRAME_SCHEDULED && is_piled_up(schedule, job, &pending->key))
            OWN(&job->triggers[pending->key.trigger], behind_ms) = pending->key.due_ms;
        return START_NOW;
    }
    switch (policy_of(schedule, job, pending)) {
    case DEFINITION_BUSY_ALLOW:
        if (schedule_count_active(schedule, job) <
            definition_parallel_count(jobs_definition(schedule->jobs, job)))
            return START_NOW;
        break;
    case DEFINITION_BUSY_QUEUE:
        break;
    case DEFINITION_BUSY_REPLACE:
        runs_cancel(schedule->runs, job->name, NULL, 0);
        remote_dispatch_cancel(schedule, job, NULL);
        break;
    case DEFINITION_BUSY_DEFAULT:
    case DEFINITION_BUSY_SKIP:
        schedule_skip(schedule, job, pending,
                      inquiry_has_open_chain(schedule->self, job->name) ? REASON_CONST(BUSY_CHAIN)
                      : job->pending.queued_count && !job->run_count    ? REASON_CONST(BUSY_QUEUED)
                                                                        : REASON_CONST(BUSY_RUNNING));
        return START_NEVER;
    }
    if (pending->cause == FRAME_SCHEDULED && pending->key.trigger < job->trigger_count &&
        is_catching_up(schedule, job, pending))
        OWN(&job->triggers[pending->key.trigger], behind_ms) = pending->key.due_ms;
    pending->cause = FRAME_QUEUED;
    return START_LATER;
}

bool concurrency_has_room(const struct schedule *schedule, const struct job *job, int64_t caused_ms)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    size_t ahead_count = 0, unvoted_count = 0;
    if (definition->busy == DEFINITION_BUSY_SKIP || definition->busy == DEFINITION_BUSY_REPLACE)
        return true;
    for (size_t i = 0; i < job->pending.count; i++) {
        const struct jobs_pending *other = &job->pending.items[i];
        unvoted_count += attempt_has_failed_round(&other->progress);
        ahead_count += other->progress.caused_ms && other->progress.caused_ms <= caused_ms &&
                       !other->key.due_ms && !attempt_has_failed_round(&other->progress) &&
                       (other->attempt == 1 || other->start_ms <= schedule->self->wall_ms);
    }
    // After a death, nobody could tell whether a run that was claimed ahead had started.
    if (definition->on_lost == DEFINITION_ON_LOST_REPORT && !job->spec.is_at_most_once &&
        !job->spec.is_per_node)
        return ahead_count + schedule_count_active(schedule, job) <
               definition_parallel_count(definition) + job->pending.queued_count;
    // Once a claim is being written, a parallel job adds some more, which share its signature and its sync.
    const uint32_t parallel_count = definition_parallel_count(definition);
    const uint32_t extra_count = schedule->ledger->writer.claim_count ? MIN_OF(parallel_count - 1, 16U) : 0;
    // The total limit of a running command counts from its claim, so such a job claims further ahead.
    const uint32_t ahead_max = definition->total_limit_ms ? SCHEDULE_QUEUE_MAX : extra_count;
    // A run without votes gives way to the next, but a lost majority must not turn the whole backlog into
    // claims.
    return ahead_count <= parallel_count + ahead_max && unvoted_count < UNVOTED_COUNT_MAX;
}

bool concurrency_may_split(const struct job *job, const struct attempts_row *run, uint32_t task_count)
{
    const size_t limit = SPREAD_COUNT_MAX + job->run_count; // attempts that run here have no started_ms
    size_t ahead_count = 0;
    for (size_t i = 0; i < job->attempts.count && ahead_count < limit; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        const struct attempt *open = due->skip ? NULL : attempts_open_attempt(due);
        if (open && jobs_is_task(job, &due->key.target))
            ahead_count += !open->started_ms;
        else if (attempts_find_fanout(due) && due->earliest_claim_ms < run->earliest_claim_ms &&
                 !attempts_next_task(&job->attempts, &due->key, NULL))
            ahead_count += task_count;
    }
    return ahead_count < limit;
}
