#include "node/core/scheduling/scheduler/schedule.h"

#include "node/calendar/due_times.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/jobs/job/blackout_state.h"
#include "node/core/jobs/job/fixed_delay.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/live_runs.h"
#include "node/core/jobs/job/local_due_times.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/job/zone_agreement.h"
#include "node/core/scheduling/scheduler/misfire_catch_up.h"
#include "node/core/scheduling/scheduler/queue_admission.h"
#include "node/core/scheduling/scheduler/vote_deferral.h"
#include "node/core/scheduling/triggers/delivery_runs.h"
#include "node/ledger/circuit_breaker.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/rollout_batches.h"
#include "proto/base/timer_heap.h"
#include "proto/record/definition.h"

// Returns true if neither the job nor the state of this node keeps the job from being scheduled here.
static bool is_able(const struct schedule *schedule, const struct job *job)
{
    return job->row && !job->spec.is_denied && !job->problem && schedule_clock_is_settled(schedule, job) &&
           schedule->self->storage != EVENT_STORAGE_FAILED && schedule->self->slots &&
           !schedule->self->is_stopping && owner_trusts_clock(schedule->jobs, job, &schedule->self->id) &&
           owner_knows_zone(schedule->jobs, job, &schedule->self->id);
}

bool schedule_can_run(const struct schedule *schedule, const struct job *job)
{
    return is_able(schedule, job) && jobs_runs_on(schedule->jobs, job, &schedule->self->id);
}

bool schedule_can_claim(const struct schedule *schedule, const struct job *job)
{
    return job->ownership.role == OWNER_STATE_OWNER && (!job->breaker || job->breaker->is_read) &&
           is_able(schedule, job) && jobs_may_own(schedule->jobs, job, &schedule->self->id);
}

bool schedule_may_start(const struct schedule *schedule, const struct job *job)
{
    return job->ownership.is_executor ? schedule_can_run(schedule, job) : schedule_can_claim(schedule, job);
}

int64_t schedule_claim_time_ms(const struct schedule *schedule, const struct job *job,
                               const struct trigger_state *state)
{
    int64_t due_ms;
    if (fixed_delay_is(state)) {
        if (!fixed_delay_due_ms(schedule->jobs, job, state, &due_ms))
            return INT64_MAX;
        int64_t over_ms = blackout_event_end_ms(state, due_ms);
        return over_ms ? over_ms : due_ms - SCHEDULE_AHEAD_MS;
    }
    if (!state->compiled || !due_next(state->compiled, state->cursor.decided_ms, &due_ms))
        return INT64_MAX;
    if (due_ms < schedule->self->wall_ms - SCHEDULE_LATE_MS && zone_agreement_is_awaited(schedule->jobs, job))
        return schedule->self->wall_ms + ZONE_AGREEMENT_RETRY_MS;
    int64_t end_ms = due_blackout_end_ms(state->compiled, due_ms);
    return end_ms ? end_ms : due_ms - SCHEDULE_AHEAD_MS;
}

// Returns true if an attempt for the due time is running on another node, or was split into tasks that are
// still in progress. A rolling run that was stopped or waits for offline nodes is not in progress, except
// while a node that has returned runs its task.
static bool is_active_elsewhere(const struct schedule *schedule, const struct job *job,
                                const struct attempts_row *due)
{
    const struct attempt *open = attempts_open_attempt(due);
    if (attempts_find_fanout(due))
        return !rollout_is_idle(due, jobs_resumed_ms(job)) ||
               rollout_of(&job->attempts, jobs_definition(schedule->jobs, job), due, 0).tasks.open_count > 0;
    if (!open || !job->ownership.epoch.number ||
        ledger_epoch_compare(&open->running, &job->ownership.epoch) != 0 ||
        jobs_is_task(job, &due->key.target))
        return false;
    return !fleet_is_offline(schedule->fleet, &open->executor);
}

// Deferred runs count only beyond SCHEDULE_QUEUE_MAX, and only against new runs, which bounds their number.
// Stops counting at `limit`, because this is called for each waiting attempt.
static uint32_t count_active(const struct schedule *schedule, const struct job *job, bool is_resuming,
                             uint32_t limit)
{
    uint32_t count = job->spec.fanout_kind ? 0 : job->run_count + job->pending.queued_count;
    count += inquiry_has_open_chain(schedule->self, job->name);
    for (size_t i = 0, deferred_count = 0; i < job->attempts.count && count < limit; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (is_active_elsewhere(schedule, job, due))
            count += !vote_deferral_holds(job, due, is_resuming) ||
                     (!is_resuming && ++deferred_count > SCHEDULE_QUEUE_MAX);
    }
    return MAX_OF(count,
                  live_runs_count_nodes(schedule->jobs, job)); // includes runs that were given up as lost
}

uint32_t schedule_count_active(const struct schedule *schedule, const struct job *job)
{
    return count_active(schedule, job, false,
                        definition_parallel_count(jobs_definition(schedule->jobs, job)));
}

bool schedule_may_resume(const struct schedule *schedule, const struct job *job,
                         const struct attempts_key *key)
{
    const struct attempts_key whole = jobs_is_task(job, &key->target) ? attempts_parent_of(key) : *key;
    const struct attempts_row *due = attempts_find(&job->attempts, &whole);
    const uint32_t limit = definition_parallel_count(jobs_definition(schedule->jobs, job));
    // Counting is expensive when many runs are deferred, and one local attempt is enough for a serial job.
    const bool is_busy_here = limit == 1 && job->run_count + job->pending.queued_count > 0;
    return !due || !vote_deferral_holds(job, due, true) ||
           (!is_busy_here && count_active(schedule, job, true, limit) < limit);
}

// Returns true if `pending` is a backfill run and a regular attempt is also due, which takes precedence.
static bool is_preceded(const struct schedule *schedule, const struct job *job,
                        const struct jobs_pending *pending)
{
    // From the end, where the regular attempts usually are
    for (size_t i = job->pending.count; run_kind_of_key(&pending->key) == RUN_BACKFILL && i-- > 0;)
        if (job->pending.items[i].start_ms <= schedule->self->wall_ms &&
            run_kind_of_key(&job->pending.items[i].key) != RUN_BACKFILL)
            return true;
    return false;
}

// Returns true if another attempt waits for a majority. It goes first, so that the fencing tokens rise.
static bool follows_vote(const struct job *job, const struct jobs_pending *pending)
{
    for (size_t i = 0; job->spec.is_at_most_once && i < job->pending.count; i++)
        if (job->pending.items[i].progress.hold == ATTEMPT_HOLD_VOTERS &&
            !(pending->progress.caused_ms &&
              pending->progress.caused_ms <= job->pending.items[i].progress.caused_ms))
            return !attempt_awaits_votes(&pending->progress);
    return false;
}

static int64_t claimed_ms(const struct job *job, const struct jobs_pending *pending)
{
    const struct attempts_row *due = attempts_find(&job->attempts, &pending->key);
    return due ? due->earliest_claim_ms : 0;
}

bool schedule_is_before(const struct job *job, const struct jobs_pending *a, const struct jobs_pending *b)
{
    if (a->progress.caused_ms != b->progress.caused_ms)
        return a->progress.caused_ms < b->progress.caused_ms;
    return a->key.due_ms != b->key.due_ms ? a->key.due_ms < b->key.due_ms
                                          : claimed_ms(job, a) < claimed_ms(job, b);
}

// Returns true if the attempt has to let the run of an earlier cause go first, even if that run waits for a
// retry. The days of a backfill are ordered among themselves. For a run that waits for votes, see
// vote_wait_gives_way().
static bool follows_cause(const struct schedule *schedule, const struct job *job,
                          const struct jobs_pending *pending)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    if (!pending->progress.caused_ms || definition->busy == DEFINITION_BUSY_REPLACE)
        return false;
    for (size_t i = 0; definition_parallel_count(definition) == 1 && i < job->pending.count; i++) {
        const struct jobs_pending *other = &job->pending.items[i];
        if (other->parked_for == REASON_WAITS_FOR_GUARD && pending->key.trigger == OCCURRENCE_RUN_REQUEST)
            continue; // an operator's trial run
        if (other->progress.caused_ms && !attempt_has_failed_round(&other->progress) &&
            !other->key.due_ms == !pending->key.due_ms && schedule_is_before(job, other, pending))
            return true;
    }
    const struct event_set_item *event = event_set_find(&schedule->self->events, &pending->key.cause);
    if (event && pending->attempt == 1 && event->expires_ms < schedule->self->wall_ms + OPEN_URGENT_MS)
        return false;
    return open_wait_before(job, pending->progress.caused_ms) == REASON_WAITS_FOR_RECORDS ||
           backlog_has_undecided(job, pending->progress.caused_ms);
}

bool schedule_is_admitted(const struct job *job, const struct jobs_pending *pending)
{
    return job->ownership.is_executor || jobs_is_task(job, &pending->key.target);
}

// Returns the maximum number of the job's runs that the runner allows on one node. The number of due times in
// progress across the fleet can exceed this after a takeover.
static uint32_t local_run_limit(const struct definition *definition)
{
    return definition_parallel_count(definition) *
           (definition->fanout.kind == SPREAD_SHARDS || definition->fanout.kind == SPREAD_TASKS
                ? definition->fanout.count
                : 1);
}

bool schedule_is_unblocked(const struct schedule *schedule, const struct job *job,
                           const struct jobs_pending *pending)
{
    if (jobs_is_held(job, pending))
        return false;
    if (schedule_is_admitted(job, pending)) {
        if (job->ownership.is_executor ? pending->progress.state == ATTEMPT_DEFERRED
                                       : !schedule_may_resume(schedule, job, &pending->key))
            return false;
        CLEANUP(run_version_deinit) struct run_version version = {0};
        return !run_version_init(&version, schedule->jobs, job, &pending->key, pending->attempt) ||
               job->run_count + job->pending.queued_count < local_run_limit(version.definition);
    }
    if (pending->progress.caused_ms && delivery_runs_are_awaited(schedule, job))
        return false;
    const uint32_t limit = MAX_OF(jobs_definition(schedule->jobs, job)->max_parallel, 1u);
    // Each test scans the job's attempts until it finds an obstacle, so the likely obstacles come first.
    return job->run_count + job->pending.queued_count < (job->spec.fanout_kind ? UINT32_MAX : limit) &&
           !follows_cause(schedule, job, pending) && !follows_vote(job, pending) &&
           count_active(schedule, job, false, limit) < limit &&
           (attempt_awaits_votes(&pending->progress) || !is_preceded(schedule, job, pending));
}

int64_t schedule_ready_ms(const struct schedule *schedule, const struct job *job,
                          const struct jobs_pending *pending)
{
    const int64_t wall_ms = schedule->self->wall_ms;
    if (pending->parked_until_ms > schedule->self->now_ms)
        return wall_ms + (int64_t)(pending->parked_until_ms - schedule->self->now_ms);
    const int64_t awake_ms = (int64_t)schedule->self->now_ms - schedule->fleet->contacts.awake_ms;
    if (awake_ms < SYNC_RETURN_MS && (pending->attempt > 1 || pending->progress.caused_ms) &&
        claimed_ms(job, pending) < wall_ms - awake_ms - SYNC_RETURN_MS &&
        schedule->self->directory.nodes.count > 1)
        return MAX_OF(pending->start_ms, wall_ms - awake_ms + SYNC_RETURN_MS);
    const int64_t left_ms = (int64_t)(sync_rejoin_end_ms(schedule->net) - schedule->self->now_ms);
    const bool was_blocked =
        pending->cause == FRAME_SCHEDULED && !pending->entry && pending->start_ms <= wall_ms - SYNC_RETURN_MS;
    return left_ms > 0 && was_blocked && !job->spec.is_per_node ? wall_ms + left_ms : pending->start_ms;
}

// Returns when a pending attempt next needs attention: at its start time if nothing blocks it, otherwise at
// its deadline or wait limit. Nothing is done about an attempt before it is ready, so that is the earliest
// time.
static int64_t next_check_ms(const struct schedule *schedule, const struct job *job,
                             const struct jobs_pending *pending)
{
    const int64_t ready_ms = schedule_ready_ms(schedule, job, pending);
    if (!pending->entry && (pending->cause != FRAME_QUEUED || pending->parked_for ||
                            schedule_is_unblocked(schedule, job, pending)))
        return ready_ms;
    int64_t deadline_ms = start_time_deadline_ms(schedule->jobs, job, &pending->key);
    if (deadline_ms < schedule->self->wall_ms && start_time_is_expired(schedule->jobs, job, &pending->key))
        return MAX_OF(schedule->self->wall_ms, ready_ms);
    int64_t last_ms = MIN_OF(deadline_ms < schedule->self->wall_ms ? INT64_MAX : deadline_ms,
                             admission_limit_ms(schedule, job, pending));
    return last_ms == INT64_MAX ? INT64_MAX : MAX_OF(last_ms + 1, ready_ms);
}

void schedule_job(struct schedule *schedule, struct job *job)
{
    JOBS_WORK_ON(schedule->jobs, job);
    int64_t wake_ms = INT64_MAX;
    jobs_wake(schedule->jobs, job);
    if (!schedule_may_start(schedule, job)) {
        jobs_leave_queue_all(schedule->jobs, job);
    } else if (schedule->self->effort.calendar_steps >= SELF_CALENDAR_STEPS_MAX) {
        wake_ms = schedule->self->wall_ms; // schedule_wake() computes the real time
    } else {
        for (size_t i = 0; !job->suspension && !job->ownership.is_executor && i < job->trigger_count; i++) {
            local_due_rewind(&job->triggers[i]);
            wake_ms = MIN_OF(wake_ms, schedule_claim_time_ms(schedule, job, &job->triggers[i]));
        }
        // The attempts are sorted by start time, and none needs attention before its own.
        for (size_t i = 0; i < job->pending.count && job->pending.items[i].start_ms < wake_ms; i++)
            wake_ms = MIN_OF(wake_ms, next_check_ms(schedule, job, &job->pending.items[i]));
    }
    if (wake_ms == INT64_MAX)
        heap_remove(&schedule->jobs->due, job->index);
    else
        heap_set(&schedule->jobs->due, job->index, wake_ms);
}

bool schedule_is_too_late(const struct schedule *schedule, const struct job *job,
                          const struct attempts_key *key, enum frame_cause cause, uint32_t attempt)
{
    bool is_on_time = cause == FRAME_SCHEDULED || cause == FRAME_CATCH_UP;
    // This cheap test comes first, because misfire_latest_ms decodes the definition.
    bool is_late = schedule->self->wall_ms > key->due_ms + SCHEDULE_LATE_MS;
    return is_on_time && attempt == 1 && is_late &&
           schedule->self->wall_ms > misfire_latest_ms(schedule, job, key);
}

bool schedule_clock_is_settled(const struct schedule *schedule, const struct job *job)
{
    const struct clock *clock = &schedule->self->clock;
    return clock->was_checked && !(job->spec.needs_clock && clock->correction_ms);
}
