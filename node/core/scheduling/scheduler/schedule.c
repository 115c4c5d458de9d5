#include "node/core/scheduling/scheduler/schedule.h"

#include "crdt/hlc_stamp.h"
#include "node/calendar/due_times.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/pinned_share.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/job/blackout_state.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/fixed_delay.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/local_due_times.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/job/zone_agreement.h"
#include "node/core/jobs/run/coalesce_results.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/scheduler/concurrency_policy.h"
#include "node/core/scheduling/scheduler/failover_recovery.h"
#include "node/core/scheduling/scheduler/fanout.h"
#include "node/core/scheduling/scheduler/launch_request.h"
#include "node/core/scheduling/scheduler/misfire_catch_up.h"
#include "node/core/scheduling/scheduler/queue_admission.h"
#include "node/core/scheduling/scheduler/suspension_skips.h"
#include "node/core/scheduling/scheduler/vote_wait.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/rollout_batches.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/timer_heap.h"
#include "proto/reason/reason.h"

bool schedule_run_due(struct schedule *schedule)
{
    // Beyond the second limit, schedule_job() makes a job due at once, so the loop would wake it over and
    // over.
    const uint64_t *steps = &schedule->self->effort.calendar_steps,
                   steps_max = MIN_OF(*steps + SELF_CALENDAR_STEPS, (uint64_t)SELF_CALENDAR_STEPS_MAX);
    struct heap_entry first;
    for (int i = 0; i < SCHEDULE_STEP_JOBS && (*steps < steps_max || !i); i++) {
        if (!heap_first(&schedule->jobs->due, &first) || first.due_ms > schedule->self->wall_ms)
            return false;
        struct job *job = schedule->jobs->by_index[first.index];
        assert(job); // the heap never refers to a job that has been freed
        heap_remove(&schedule->jobs->due, first.index);
        schedule_wake(schedule, job);
    }
    return true;
}

// Writes one claim for `fields->count` evenly spaced due times, and adds a pending attempt for each.
static void claim_block(struct schedule *schedule, struct job *job, struct trigger_state *state,
                        const struct ledger_claim *fields)
{
    assert(job->ownership.role == OWNER_STATE_OWNER && job->ownership.epoch.number > 0);
    assert(fields->count > 0 && (fields->count == 1 || fields->step_ms > 0));
    struct attempts_key key = schedule_key(schedule, job, state, fields->occurrence.due_ms);
    struct ledger_claim block = schedule_claim_of(schedule, job, &key, 1);
    block.count = fields->count;
    block.step_ms = fields->step_ms;
    schedule_write_claim(schedule, job, &block);
    for (uint32_t i = 0; i < block.count; i++) {
        key.due_ms = fields->occurrence.due_ms + (int64_t)(i * block.step_ms);
        const struct jobs_pending pending = {
            .key = key,
            .attempt = 1,
            .start_ms = start_time_ms(schedule->jobs, job, &key, schedule->self->wall_ms),
            .step_ms = block.step_ms,
            .cause =
                start_time_is_caught_up(&key, schedule->self->wall_ms) ? FRAME_CATCH_UP : FRAME_SCHEDULED};
        jobs_add_pending(job, &pending);
    }
    // The cursor must advance, or the same due time would be claimed again and again
    assert(key.due_ms > state->cursor.decided_ms);
    cursor_advance(state, key.due_ms);
}

// Returns how many due times, starting at `first_ms`, can share one claim record. They must be evenly spaced.
static uint32_t block_count(const struct job *job, const struct trigger_state *state, int64_t first_ms)
{
    if (!state->block_step_ms)
        return 1;
    int64_t last_ms = first_ms, until_ms = first_ms + COALESCE_BLOCK_MS - 1, start_ms;
    if (job->spec.is_per_node) // the blocks of all nodes end together, so that one run record covers them
        until_ms -= first_ms % LEDGER_SPAN_MS;
    if (due_next_blackout(state->compiled, first_ms, &start_ms))
        until_ms = MIN_OF(until_ms, start_ms - 1);
    uint64_t more =
        due_count_between(state->compiled, first_ms, until_ms, LIMIT_CLAIM_COUNT_MAX - 1, &last_ms);
    // Due times that share a claim must be evenly spaced. Check this, because a short blackout could leave a
    // gap between them.
    bool is_even = last_ms == first_ms + (int64_t)(more * state->block_step_ms);
    return is_even ? (uint32_t)more + 1 : 1;
}

// Examines `count` evenly spaced due times, starting at `due_ms`, and returns how many come before the first
// one that is already claimed.
static uint32_t count_unclaimed(const struct schedule *schedule, const struct job *job,
                                const struct trigger_state *state, int64_t due_ms, uint32_t count)
{
    struct attempts_key key = schedule_key(schedule, job, state, due_ms);
    for (uint32_t i = 0; i < count; i++, key.due_ms += state->block_step_ms)
        if (attempts_find(&job->attempts, &key))
            return i;
    return count;
}

// Skips every occurrence of a fixed-delay trigger that fell into a blackout ending at `end_ms`.
static void skip_interval(struct schedule *schedule, struct job *job, struct trigger_state *state,
                          int64_t due_ms, int64_t end_ms)
{
    assert(state->end_period_ms > 0 && end_ms > due_ms);
    struct attempts_key key = schedule_key(schedule, job, state, due_ms);
    int64_t more = (end_ms - 1 - due_ms) / state->end_period_ms;
    const struct ledger_skip fields = {
        .status = LEDGER_SKIPPED, .reason = REASON_CONST(BLACKOUT), .count = (uint64_t)more + 1};
    cursor_advance(state, due_ms + more * state->end_period_ms);
    schedule_write_skip(schedule, job, &key, state->cursor.decided_ms, &fields);
}

static void claim_interval(struct schedule *schedule, struct job *job, struct trigger_state *state)
{
    struct ledger_claim fields = {.count = 1};
    int64_t *due_ms = &fields.occurrence.due_ms;
    const int64_t wall_ms = schedule->self->wall_ms;
    const struct due *limits = state->blackout;
    const uint64_t limit = limits ? due_search_limit(limits) : 0;
    while (fixed_delay_due_ms(schedule->jobs, job, state, due_ms) &&
           schedule_claim_time_ms(schedule, job, state) <= wall_ms) {
        const int64_t end_ms = blackout_event_end_ms(state, *due_ms);
        if (!end_ms) {
            claim_block(schedule, job, state, &fields);
            return;
        }
        // Once the work budget is used up, the blackouts count as having lasted until now.
        skip_interval(schedule, job, state, *due_ms, due_may_search(limits, limit) ? end_ms : wall_ms);
    }
}

static void claim_trigger(struct schedule *schedule, struct job *job, struct trigger_state *state)
{
    int64_t due_ms;
    if (fixed_delay_is(state))
        claim_interval(schedule, job, state);
    if (!state->compiled)
        return;
    if (zone_agreement_is_awaited(schedule->jobs, job) &&
        schedule_claim_time_ms(schedule, job, state) > schedule->self->wall_ms)
        return;
    local_due_rewind(state);
    suspension_skip_ended_pauses(schedule, job, state);
    open_hold_due_times(schedule->jobs, job, state, schedule->self->wall_ms);
    misfire_apply(schedule, job, state);
    // At most 1000 claims per call, to keep the event loop responsive; the next call continues
    const uint64_t limit = due_search_limit(state->compiled);
    for (int claims = 0; claims < 1000 && due_may_search(state->compiled, limit); claims++) {
        if (misfire_blackout(schedule, job, state))
            continue;
        if (!due_next(state->compiled, state->cursor.decided_ms, &due_ms) ||
            schedule_claim_time_ms(schedule, job, state) > schedule->self->wall_ms)
            return;
        uint32_t count = count_unclaimed(schedule, job, state, due_ms, block_count(job, state, due_ms));
        if (!count) { // already claimed
            const struct attempts_key key = schedule_key(schedule, job, state, due_ms);
            cursor_advance(state, due_ms);
            (void)recovery_if_claimed(schedule, job, &key);
            continue;
        }
        const struct ledger_claim fields = {
            .occurrence.due_ms = due_ms, .count = count, .step_ms = count > 1 ? state->block_step_ms : 0};
        claim_block(schedule, job, state, &fields);
    }
}

void schedule_skip_deselected(struct schedule *schedule, struct job *job)
{
    const struct node_id *own = &schedule->self->id;
    if (!owner_state_may_start(job) || job->ranking.removed_ms || jobs_runs_on(schedule->jobs, job, own) ||
        fleet_is_worker(schedule->fleet, own))
        return;
    for (size_t i = 0; i < job->pending.count; i++) {
        if (!job->pending.items[i].step_ms)
            continue;
        schedule_skip(schedule, job, &job->pending.items[i], REASON_CONST(SCHEDULE_CHANGED_AFTER_CLAIM));
        (void)jobs_remove_pending(schedule->jobs, job, i--);
    }
}

void schedule_abandon(struct schedule *schedule, struct job *job, const char *reason)
{
    // A node on the other side of a partition may record these claims as lost. After a deletion they are
    // cancelled, because that outranks `lost` and `skipped` does not.
    const struct ledger_skip fields = {.status = job->row ? LEDGER_SKIPPED : LEDGER_CANCELLED,
                                       .reason = reason};
    for (size_t i = 0; i < job->pending.count; i++)
        schedule_close_due(schedule, job, &job->pending.items[i].key, job->pending.items[i].step_ms, &fields);
    jobs_clear_pending(schedule->jobs, job);
    fanout_abandon(schedule, job, reason);
    coalesce_write_job(schedule->runs, job->name);
}

void schedule_cancel_claims(struct schedule *schedule, struct job *job)
{
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        const struct attempts_key key = due->key;
        const struct attempt *open = due->skip ? NULL : attempts_open_attempt(due);
        if (open && key.due_ms > schedule->self->wall_ms &&
            node_id_equal(&open->executor, &schedule->self->id))
            schedule_close(schedule, job, &key, LEDGER_CANCELLED, REASON_CONST(JOB_DELETED));
    }
}

static bool is_too_late(const struct schedule *schedule, const struct job *job,
                        const struct jobs_pending *pending)
{
    return schedule_is_too_late(schedule, job, &pending->key, jobs_pending_cause(schedule->jobs, pending),
                                pending->attempt);
}

// Returns true if the clock jumped past both the start of a claimed due time and the next due time. The claim
// then gives way, as it would after an outage. Attempts that wait for a slot or a condition keep their turn.
static bool is_overtaken(const struct schedule *schedule, const struct job *job,
                         const struct jobs_pending *pending)
{
    const bool is_waiting = pending->entry || pending->progress.hold || schedule_is_admitted(job, pending);
    return (pending->cause == FRAME_SCHEDULED || pending->cause == FRAME_CATCH_UP) && pending->attempt == 1 &&
           !is_waiting && schedule->self->wall_ms > pending->start_ms + SCHEDULE_LATE_MS &&
           jobs_definition(schedule->jobs, job)->busy != DEFINITION_BUSY_ALLOW &&
           recovery_is_superseded(schedule, job, &pending->key);
}

static void close_late(struct schedule *schedule, struct job *job, const struct jobs_pending *pending)
{
    const struct ledger_skip fields = {.status = job->suspension ? job->suspension->status : LEDGER_MISSED,
                                       .reason = job->suspension ? job->suspension->reason
                                                                 : REASON_CONST(SUSPENDED_TOO_LONG)};
    schedule_close_due(schedule, job, &pending->key, pending->step_ms, &fields);
}

// Returns true if the attempt is a retry that the job's current definition no longer asks for. A task that a
// resumed rollout repeats is not a retry.
static bool is_unwanted_retry(const struct schedule *schedule, const struct job *job,
                              const struct jobs_pending *pending)
{
    if (pending->attempt == 1 || job->ownership.is_executor || jobs_is_fanout(job, &pending->key.target))
        return false;
    const struct attempts_key parent_key = attempts_parent_of(&pending->key);
    const struct attempts_row *due = attempts_find(&job->attempts, &pending->key),
                              *parent = jobs_is_task(job, &pending->key.target)
                                            ? attempts_find(&job->attempts, &parent_key)
                                            : NULL;
    const struct attempt *failed = due ? attempts_last_ended(due) : NULL,
                         *stop = parent ? rollout_last_stop(parent) : NULL;
    return failed && !(stop && stop->ended_ms >= failed->ended_ms) &&
           run_retry_is_withdrawn(jobs_definition(schedule->jobs, job), failed);
}

// Records the outcome of an attempt that cannot start under any version of the job. It is `missed` unless it
// was claimed ahead for a due time that the edit has removed, or for changed files that get a new run, which
// they do unless the command has failed on them.
static void close_edited(struct schedule *schedule, struct job *job, const struct jobs_pending *pending)
{
    bool is_file =
        run_kind_of_key(&pending->key) == RUN_EVENT &&
        cause_kind(schedule->sources, job, &pending->key) == FRAME_FILE &&
        (pending->attempt == 1 || attempts_is_rerun(&job->attempts, &pending->key, pending->attempt));
    if ((is_file || pending->key.due_ms > stamp_wall_ms(job->spec.since)) &&
        !run_version_is_of_schedule(job, &pending->key))
        schedule_skip(schedule, job, pending, REASON_CONST(SCHEDULE_CHANGED_AFTER_CLAIM));
    else
        schedule_close(schedule, job, &pending->key, LEDGER_MISSED, REASON_CONST(VERSION_UNUSABLE));
}

// Returns true if the attempt is part of a block of claims that a drained node would leave behind, with no
// other node to take them over. Only this node knows that they did not start. Claims that the catch-up policy
// may still need are kept.
static bool is_stranded(const struct schedule *schedule, const struct job *job,
                        const struct jobs_pending *pending)
{
    return schedule->self->is_stopping && schedule->self->drained && pending->step_ms &&
           pending->cause == FRAME_SCHEDULED && job->suspension &&
           job->suspension->status == LEDGER_BLOCKED &&
           jobs_definition(schedule->jobs, job)->catch_up != DEFINITION_CATCH_UP_ALL;
}

void schedule_expire(struct schedule *schedule, struct job *job)
{
    if (!job->row || !owner_state_may_start(job) || schedule->self->storage == EVENT_STORAGE_FAILED)
        return;
    for (size_t i = 0; i < job->pending.count; i++) {
        const struct jobs_pending *pending = &job->pending.items[i];
        if (is_too_late(schedule, job, pending) || is_stranded(schedule, job, pending))
            close_late(schedule, job, pending);
        else if (is_unwanted_retry(schedule, job, pending))
            schedule_skip(schedule, job, pending, reason_make(REASON_RETRY_REMOVED, pending->attempt).packed);
        else if (!pending->entry && !schedule_may_start(schedule, job) &&
                 schedule->self->wall_ms > admission_limit_ms(schedule, job, pending))
            admission_give_up(schedule, job, pending);
        else
            continue;
        (void)jobs_remove_pending(schedule->jobs, job, i--);
    }
}

// An event's expiry limits when its run begins. Retries and further tasks may come later.
static bool has_cause_expired(const struct schedule *schedule, const struct job *job,
                              const struct jobs_pending *pending)
{
    const struct attempts_key *key = &pending->key;
    const struct event_set_item *event = event_set_find(&schedule->self->events, &key->cause);
    if (event && event->is_retired)
        return pending->attempt == 1 && !jobs_is_task(job, &key->target);
    return run_kind_of_key(key) == RUN_EVENT &&
           !cause_describe(schedule->sources, job, key, &(struct frame_start){0});
}

// Returns true if version 1.0, whose lines had no time, has claimed the run. A hot upgrade stores its line
// anew.
static bool is_inherited_line(const struct schedule *schedule, const struct job *job,
                              const struct attempts_row *due, const struct jobs_pending *pending)
{
    return due && !due->root.time_ms && pending->attempt == 1 && has_cause_expired(schedule, job, pending) &&
           run_version_trigger_kind(schedule->jobs, job, &due->key) == DEFINITION_STREAM;
}

// Returns false for a retry, a task of a run that has begun, and a request or line that was accepted for
// good.
static bool is_new_run(const struct job *job, const struct jobs_pending *pending)
{
    return pending->attempt == 1 && !pending->progress.is_delivery && !schedule_is_admitted(job, pending);
}

// Checks whether a pending attempt may still start. If not, records its outcome and returns true.
static bool close_if_obsolete(struct schedule *schedule, struct job *job, const struct jobs_pending *pending)
{
    const struct attempts_key *key = &pending->key;
    const char *blackout = cause_blackout_reason(schedule->sources, job, key);
    const struct reason full_share = pinned_share_explain_request(&schedule->backlogs, job, &key->cause);
    const struct attempts_row *due = attempts_find(&job->attempts, key);
    if (due && run_status_so_far(due) == LEDGER_OK) // another node's run succeeded while this attempt waited
        return true;
    if (!job->suspension && vote_wait_expire(schedule, job, pending))
        return true;
    if (is_unwanted_retry(schedule, job, pending))
        schedule_skip(schedule, job, pending, reason_make(REASON_RETRY_REMOVED, pending->attempt).packed);
    else if (!run_version_find(schedule->jobs, job, key, pending->attempt, NULL))
        close_edited(schedule, job, pending);
    else if (is_inherited_line(schedule, job, due, pending))
        schedule_skip(schedule, job, pending, REASON_CONST(STREAM_LINE_INHERITED));
    else if (has_cause_expired(schedule, job, pending))
        schedule_close(schedule, job, key, LEDGER_MISSED, REASON_CONST(CAUSE_EXPIRED));
    else if (job->suspension && job->suspension->status == LEDGER_SKIPPED && !jobs_is_held(job, pending))
        schedule_skip(schedule, job, pending, job->suspension->reason);
    else if (full_share.packed[0])
        schedule_close(schedule, job, key, LEDGER_MISSED, full_share.packed);
    else if (is_new_run(job, pending) && pinned_share_skips(&schedule->backlogs, job))
        schedule_skip(schedule, job, pending, share_explain(&SHARE_BACKLOG, "job", job->name).packed);
    else if (blackout)
        schedule_skip(schedule, job, pending, blackout);
    else if (start_time_is_expired(schedule->jobs, job, key))
        schedule_close(schedule, job, key, LEDGER_MISSED, start_time_why_expired(schedule->jobs, job, key));
    else if (is_too_late(schedule, job, pending) || is_overtaken(schedule, job, pending) ||
             (key->due_ms && job->suspension && jobs_zone_problem(schedule->jobs, job)))
        close_late(schedule, job, pending);
    else if (schedule->self->wall_ms > admission_limit_ms(schedule, job, pending))
        admission_give_up(schedule, job, pending);
    else if (concurrency_is_replaced(schedule, job, pending))
        schedule_skip(schedule, job, pending, REASON_CONST(REPLACED));
    else
        return false;
    return true;
}

// Keeps an attempt at its place in line, on no node, for another second.
static void park(struct schedule *schedule, struct job *job, struct jobs_pending *pending,
                 enum reason_code why)
{
    jobs_leave_queue(schedule->jobs, job, pending);
    pending->cause = FRAME_QUEUED;
    pending->parked_for = (uint16_t)why;
    pending->parked_until_ms = probe_next_ms(schedule, job, pending);
}

// Parks an attempt for the poison-job guard. Returns false after closing a due time that is not to be caught
// up.
static bool hold_back(struct schedule *schedule, struct job *job, struct jobs_pending *pending,
                      const char *why)
{
    const struct attempts_key *key = &pending->key;
    struct hash version;
    // The edit that lifts the guard must not release the command that it replaces.
    if (run_version_find(schedule->jobs, job, key, pending->attempt, &version))
        run_version_blame(job, &version);
    park(schedule, job, pending, REASON_WAITS_FOR_GUARD);
    if (run_kind_of_key(key) != RUN_CALENDAR || jobs_is_task(job, &key->target) ||
        !(recovery_is_superseded(schedule, job, key) ||
          schedule_is_too_late(schedule, job, key, FRAME_CATCH_UP, 1) ||
          job->pending.count > SCHEDULE_QUEUE_MAX))
        return true;
    schedule_close(schedule, job, key, pending->attempt > 1 ? LEDGER_LOST : LEDGER_SKIPPED, why);
    return false;
}

// Passes on an attempt that is ready to start: splits it into tasks, sends it to another node, or puts it in
// this node's run queue. Returns false if it is no longer pending on this node.
static bool admit(struct schedule *schedule, struct job *job, struct jobs_pending *pending)
{
    CLEANUP(run_version_deinit) struct run_version version = {0};
    if (!job->ownership.is_executor && run_target_of(&pending->key.target) == RUN_ANY_NODE &&
        run_version_init(&version, schedule->jobs, job, &pending->key, pending->attempt) &&
        version.definition->fanout.kind) {
        fanout_begin(job, &pending->key);
        return false;
    }
    const enum remote_dispatch_place place =
        job->ownership.is_executor ? REMOTE_DISPATCH_HERE : remote_dispatch_place(schedule, job, pending);
    if (place == REMOTE_DISPATCH_HERE)
        admission_enter(schedule, job, pending);
    else if (place == REMOTE_DISPATCH_LATER)
        park(schedule, job, pending, REASON_WAITS_FOR_NODE);
    return place != REMOTE_DISPATCH_GONE;
}

// Moves one pending attempt towards its start. Returns false if it is no longer pending, because it ended
// without a run, was sent to another node or was split into tasks.
static bool advance_pending(struct schedule *schedule, struct job *job, struct jobs_pending *pending,
                            bool may_be_poison)
{
    if (schedule_ready_ms(schedule, job, pending) > schedule->self->wall_ms) {
        // The attempt is not due yet. It can still be in the run queue if the clock was set back.
        jobs_leave_queue(schedule->jobs, job, pending);
        return true;
    }
    pending->parked_for = REASON_NONE;
    if (close_if_obsolete(schedule, job, pending)) {
        jobs_leave_queue(schedule->jobs, job, pending);
        return false;
    }
    if (jobs_is_held(job, pending)) {
        jobs_leave_queue(schedule->jobs, job, pending);
        pending->cause = FRAME_QUEUED;
        return true;
    }
    struct reason why;
    if (poison_guard_holds(schedule, job, pending, may_be_poison, &why))
        return hold_back(schedule, job, pending, why.packed);
    enum start_decision decision = pending->entry ? START_LATER : concurrency_decide(schedule, job, pending);
    return decision == START_NOW ? admit(schedule, job, pending) : decision == START_LATER;
}

static void admit_pending(struct schedule *schedule, struct job *job)
{
    size_t kept = 0, count = job->pending.count;
    const bool may_be_poison = count && poison_guard_suspects(schedule, job);
    for (size_t i = 0; i < count; i++) {
        struct jobs_pending pending = job->pending.items[i];
        if (advance_pending(schedule, job, &pending, may_be_poison))
            job->pending.items[kept++] = pending;
    }
    jobs_truncate_pending(job, kept);
    if (!kept)
        jobs_clear_pending(schedule->jobs, job);
}

struct run *schedule_start(struct schedule *schedule, struct job *job, struct queue_entry *entry)
{
    struct run *run = NULL;
    size_t at = 0;
    while (at < job->pending.count && job->pending.items[at].entry != entry)
        at++;
    assert(at < job->pending.count);
    if (!schedule_may_start(schedule, job) || !jobs_runs_on(schedule->jobs, job, &schedule->self->id) ||
        job->pending.items[at].start_ms > schedule->self->wall_ms ||
        jobs_is_held(job, &job->pending.items[at]) ||
        poison_guard_holds(schedule, job, &job->pending.items[at], true, &(struct reason){0})) {
        jobs_leave_queue(schedule->jobs, job, &job->pending.items[at]);
    } else {
        bool is_over = close_if_obsolete(schedule, job, &job->pending.items[at]);
        const struct jobs_pending pending = jobs_pop_pending(schedule->jobs, job, at);
        run = is_over ? NULL : launch_run(schedule, job, &pending);
        if (!run)
            queue_remove(&schedule->jobs->queue, entry);
    }
    backlog_wake(&schedule->backlogs, job, 0);
    schedule_job(schedule, job);
    return run;
}

// `ended` is the occurrence whose result is the reason, or NULL.
static void wake(struct schedule *schedule, struct job *job, const struct attempts_key *ended)
{
    JOBS_WORK_ON(schedule->jobs, job);
    // The run that just ended may have been one failure too many, in which case the circuit breaker suspends
    // the job.
    if (job->breaker && job->row)
        suspension_update(schedule, job);
    if (schedule_may_start(schedule, job)) {
        for (size_t i = 0; !job->suspension && !job->ownership.is_executor && i < job->trigger_count; i++)
            claim_trigger(schedule, job, &job->triggers[i]);
        vote_wait_for_causes(schedule, job);
        admit_pending(schedule, job);
        if (!ended || !(job->spec.fanout_kind == SPREAD_ROLLING || job->spec.has_each))
            fanout_advance(schedule, job);
        else
            fanout_on_result(schedule, job, ended);
        backlog_wake(&schedule->backlogs, job, 0);
    }
    schedule_job(schedule, job);
}

void schedule_wake(struct schedule *schedule, struct job *job)
{
    wake(schedule, job, NULL);
}

void schedule_run_ended(struct schedule *schedule, struct job *job, const struct attempts_key *key)
{
    task_backlog_on_end(schedule, job, key);
    if (job->row && job->ownership.role == OWNER_STATE_OWNER && !schedule->self->is_stopping)
        recovery_after_end(schedule, job, key);
    wake(schedule, job, key);
}

void schedule_run_request(struct schedule *schedule, struct job *job, const struct hash *id, int64_t at_ms)
{
    const struct attempts_key key = {
        .trigger = OCCURRENCE_RUN_REQUEST, .target = jobs_target(schedule->jobs, job), .cause = *id};
    if (attempts_is_handled(&job->attempts, &key) && recovery_if_claimed(schedule, job, &key))
        return;
    const struct jobs_pending pending = {
        .key = key, .attempt = 1, .cause = FRAME_MANUAL, .start_ms = MAX_OF(at_ms, schedule->self->wall_ms)};
    schedule_attempt(schedule, job, &pending);
    // Schedule the run instead of starting it here, so that a pause that arrives together with the run
    // request takes effect first.
    schedule_job(schedule, job);
}

bool schedule_fire(struct schedule *schedule, struct job *job, const struct attempts_key *key)
{
    if (!schedule_can_claim(schedule, job) || attempts_is_handled(&job->attempts, key))
        return false;
    const struct jobs_pending pending = {.key = *key,
                                         .attempt = 1,
                                         .start_ms = schedule->self->wall_ms,
                                         .cause = (uint8_t)cause_kind(schedule->sources, job, key)};
    event_log_add(schedule->self, job, key, REASON_LOG_TRIGGERED,
                  cause_explain(schedule->sources, job, key).packed);
    schedule_attempt(schedule, job, &pending);
    schedule_job(schedule, job);
    return true;
}

// Finds the due time that has an attempt with this id. A user cancels a retry by naming the run that failed.
static bool find_key_of_run(const struct job *job, const struct run_id *run, struct attempts_key *ret_key)
{
    for (size_t i = 0; i < job->attempts.count; i++)
        if (attempts_find_attempt(&job->attempts.items[i], run)) {
            *ret_key = job->attempts.items[i].key;
            return true;
        }
    return false;
}

void schedule_cancel(struct schedule *schedule, struct job *job, const struct run_id *run)
{
    struct attempts_key key;
    const bool is_known = !run || find_key_of_run(job, run, &key);
    // One step can bring thousands of cancellations. Once its budget is used up, schedule_job() leaves its
    // search to the next.
    if (schedule->self->effort.calendar_steps < SELF_CALENDAR_STEPS_MAX)
        schedule->self->effort.calendar_steps += job->pending.count;
    for (size_t i = 0; is_known && i < job->pending.count; i++) {
        const struct jobs_pending pending = job->pending.items[i];
        bool is_future = pending.key.due_ms > schedule->self->wall_ms && pending.cause == FRAME_SCHEDULED;
        if (run ? attempts_key_compare(&pending.key, &key) != 0 : is_future)
            continue;
        schedule_close(schedule, job, &pending.key, LEDGER_CANCELLED, REASON_CONST(CANCELLED_BEFORE_START));
        (void)jobs_remove_pending(schedule->jobs, job, i--);
    }
    remote_dispatch_cancel(schedule, job, run);
    coalesce_write_job(schedule->runs, job->name);
    schedule_job(schedule, job);
}
