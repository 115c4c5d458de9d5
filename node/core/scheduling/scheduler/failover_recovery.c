#include "node/core/scheduling/scheduler/failover_recovery.h"

#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "node/calendar/due_times.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/chain_graph.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/deliveries/delivery_doubt.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/executor_placement.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/local_due_times.h"
#include "node/core/jobs/job/low_water_mark.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/job/start_time_jitter.h"
#include "node/core/jobs/replication/jobs_retention.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/scheduler/cancellations.h"
#include "node/core/scheduling/scheduler/confirmed_starts.h"
#include "node/core/scheduling/scheduler/fanout.h"
#include "node/core/scheduling/scheduler/misfire_catch_up.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/scheduler/vote_wait.h"
#include "node/core/scheduling/triggers/delivery_runs.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/chain_key.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/retry_backoff.h"
#include "node/ledger/rollout_batches.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/ids.h"
#include "proto/local/runner_frame.h"
#include "proto/reason/reason.h"
#include "proto/record/change_records.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"

enum { REBOOT_MS = 10 * 60 * 1000 };

bool recovery_targets_self(const struct schedule *schedule, const struct run_request *request)
{
    return run_request_targets(request, &schedule->self->id);
}

bool recovery_cancels_step(const struct run_request *request, const struct attempts_row *due)
{
    const struct ledger_root root = ledger_root_of(&due->root, due->key.due_ms);
    return request->cancelled_chain && request->cancelled_chain == chain_key_tag(&root) &&
           root.pass.at_ms <= stamp_wall_ms(request->stamp);
}

bool recovery_is_cancelled(const struct schedule *schedule, const struct job *job,
                           const struct attempts_row *due, int64_t since_ms)
{
    return cancellations_cover(schedule, job, due, stamp_of_wall_ms(since_ms));
}

bool recovery_cancels_cause(const struct schedule *schedule, const struct job *job, uint64_t stamp)
{
    return cancellations_cover(schedule, job, &(struct attempts_row){0}, stamp);
}

struct plan { // how to recover one due time
    struct attempts_key key;
    // The claimed attempt that has no result, or NULL if the next attempt is not claimed yet
    const struct attempt *open;
    uint32_t attempt;
    // When the next attempt began to wait, and the earliest time at which it may start.
    int64_t since_ms, start_ms;
    int64_t first_ms; // earliest start on any node; lateness is measured from here
    bool is_lost;     // the node that was executing the unfinished attempt is dead
    bool may_have_run;
    bool is_voted; // the unfinished attempt needed votes, so it keeps its number and the voters decide
    bool is_after_loss;
    int64_t queued_ms;    // wall time at which the attempt was first queued here, or 0 if never
    bool is_beyond_limit; // the next attempt would start after the total time limit
};

static bool is_reported(const struct schedule *schedule, const struct job *job, const struct attempt *attempt)
{
    return ledger_epoch_compare(&attempt->running, &job->ownership.epoch) == 0 &&
           !fleet_is_offline(schedule->fleet, &attempt->executor);
}

// Returns true if an attempt for the due time is in progress: it is waiting or running on this node, is
// running on another node that is online, or was split into tasks.
static bool is_in_progress(const struct schedule *schedule, const struct job *job,
                           const struct attempts_row *due)
{
    for (size_t i = 0; i < due->attempt_count; i++) {
        const struct attempt *attempt = &due->attempts[i];
        bool is_local = node_id_equal(&attempt->executor, &schedule->self->id);
        if (attempt->status == LEDGER_OPEN &&
            (is_local ? runs_has(schedule->runs, &attempt->run) : is_reported(schedule, job, attempt)))
            return true;
    }
    return attempts_find_fanout(due) || jobs_find_pending(job, &due->key);
}

// Returns true if the executor of an unfinished attempt is dead, did not answer the takeover or has a
// stalled runner, so that the attempt may have run. Otherwise the executor abandoned the attempt in a
// takeover, suspend or restart, or never received it.
static bool is_lost(const struct schedule *schedule, const struct job *job, const struct attempt *attempt)
{
    bool is_local = node_id_equal(&attempt->executor, &schedule->self->id);
    assert(attempt->status == LEDGER_OPEN);
    if (attempt->unsent.number && ledger_epoch_compare(&attempt->unsent, &attempt->epoch) == 0)
        return false;
    return !is_local && (fleet_is_offline(schedule->fleet, &attempt->executor) ||
                         starts_is_awaited(job, attempt) || jobs_awaits_reply(job, &attempt->executor) ||
                         stall_of(schedule->fleet, &attempt->executor) == MEMBER_STALL_RUNNER);
}

// Returns how late a triggered run may be claimed again. A restart or failover does not shorten its wait.
static int64_t event_window_ms(const struct schedule *schedule, const struct job *job,
                               const struct plan *plan)
{
    const enum frame_cause kind = cause_kind(schedule->sources, job, &plan->key);
    const struct event_set_item *event = event_set_find(&schedule->self->events, &plan->key.cause);
    if (kind == FRAME_UPSTREAM || (event && !event->is_pinned && plan->attempt > 1))
        return DEFINITION_WAIT_LIMIT_MS_MAX;
    if (event)
        return MAX_OF(event->expires_ms - plan->first_ms, (int64_t)CAUSE_LATE_MS);
    // The agent may start long after the machine boots
    const int64_t late_ms = kind == FRAME_BOOT ? CAUSE_BOOT_MS : CAUSE_LATE_MS;
    return MAX_OF(late_ms, (int64_t)jobs_definition(schedule->jobs, job)->wait_limit_ms);
}

// Returns how long after its claim a manual run that has not started may resume the transfer of its files, or
// 0.
static int64_t transfer_window_ms(const struct schedule *schedule, const struct job *job,
                                  const struct plan *plan)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    if (plan->key.trigger != OCCURRENCE_RUN_REQUEST || !plan->open || plan->may_have_run)
        return 0;
    if (!definition->files.attached.size_bytes && !definition->files.takes_upstream)
        return 0;
    return definition->wait_limit_ms ? (int64_t)definition->wait_limit_ms : DEFINITION_WAIT_LIMIT_MS_MAX;
}

static int64_t window_ms(const struct schedule *schedule, const struct job *job, const struct plan *plan)
{
    const struct attempts_key *key = &plan->key;
    // A run that had to wait for an earlier one keeps its place for as long as it may stay in the queue.
    if (!key->due_ms && plan->open && attempts_was_busy(&job->attempts, key, plan->since_ms))
        return MAX_OF(event_window_ms(schedule, job, plan), (int64_t)DEFINITION_WAIT_LIMIT_MS_MAX);
    bool may_be_missed = (plan->open || plan->is_after_loss) && key->trigger < job->trigger_count &&
                         job->triggers[key->trigger].compiled && run_version_is_of_schedule(job, key);
    if (!plan->may_have_run && vote_wait_lacks_cause(schedule, job, key))
        return DEFINITION_WAIT_LIMIT_MS_MAX;
    if (run_kind_of_key(key) == RUN_EVENT)
        return event_window_ms(schedule, job, plan);
    if (run_kind_of_key(key) == RUN_BACKFILL)
        return LIMIT_RUN_REQUEST_MS_MAX;
    const int64_t late_ms = misfire_late_ms(jobs_definition(schedule->jobs, job),
                                            may_be_missed ? &job->triggers[key->trigger] : NULL, key->due_ms);
    // A manual run may start for as long as its request is valid (`katydid run --within`).
    const struct table_run_request *row =
        key->trigger == OCCURRENCE_RUN_REQUEST ? jobs_find_request(schedule->jobs, &key->cause) : NULL;
    return row ? MAX_OF(MAX_OF(late_ms, transfer_window_ms(schedule, job, plan)),
                        row->body.not_after_ms - plan->first_ms)
               : late_ms + MAX_OF(local_due_shift_ms(job, key), 0);
}

// Returns true if the trigger's next due time has also passed and is not in a blackout, whether or not it has
// been claimed. That later due time is then run instead of this one.
static bool has_later(const struct schedule *schedule, const struct job *job, const struct attempts_key *key)
{
    const struct due *due = key->trigger < job->trigger_count ? job->triggers[key->trigger].compiled : NULL;
    int64_t later_ms, end_ms;
    return due && run_kind_of_key(key) == RUN_CALENDAR &&
           jobs_find_trigger(job, key->schedule_version, key->trigger) &&
           due_next(due, key->due_ms, &later_ms) && later_ms <= schedule->self->wall_ms &&
           !due_is_blacked_out(due, later_ms, &end_ms);
}

bool recovery_is_superseded(const struct schedule *schedule, const struct job *job,
                            const struct attempts_key *key)
{
    if (misfire_runs_all(schedule, job, key))
        return false;
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_key *other = &job->attempts.items[i].key;
        if (other->trigger == key->trigger && other->schedule_version == key->schedule_version &&
            other->due_ms > key->due_ms && other->due_ms <= schedule->self->wall_ms &&
            run_kind_of_key(other) == RUN_CALENDAR && run_kind_of_key(key) == RUN_CALENDAR)
            return true;
    }
    return has_later(schedule, job, key);
}

// Returns the number of the attempt to claim.
static uint32_t next_attempt(const struct plan *plan)
{
    return plan->attempt + (plan->may_have_run && !plan->is_voted);
}

static bool is_at_most_once(const struct schedule *schedule, const struct hash *id)
{
    const struct table_record *record = table_find_record(&schedule->self->table, &(struct record_id){*id});
    CLEANUP(arena_deinit) struct arena arena = {0};
    return table_record_as_definition(record, &arena).guarantee == DEFINITION_AT_MOST_ONCE;
}

// Returns true if an attempt that may have run can be claimed again. After an edit that adds or removes the
// guarantee, votes would not cover both starts.
static bool may_repeat(const struct schedule *schedule, const struct job *job, const struct attempts_row *due,
                       const struct plan *plan)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    const uint32_t last = attempts_last_attempt(due);
    struct hash version;
    if (plan->is_voted)
        return run_version_find(schedule->jobs, job, &plan->key, plan->attempt, &version) &&
               is_at_most_once(schedule, &version);
    return !job->spec.is_at_most_once && !job->spec.is_service &&
           definition->on_lost != DEFINITION_ON_LOST_REPORT &&
           retry_counted(last, starts_waived_before(schedule, job, due, last + 1)) <
               retry_attempts_max(definition) &&
           last < LIMIT_ATTEMPT_MAX;
}

// Returns true if the last attempt was lost so long ago that its chain run may have been cleaned up.
static bool is_cleaned_up(const struct schedule *schedule, const struct job *job,
                          const struct attempts_row *due)
{
    const struct attempt *ended = attempts_last_ended(due);
    return ended && ended->status == LEDGER_LOST && ended->claimed_ms &&
           schedule->self->wall_ms - ended->claimed_ms > chain_graph_patience_ms(schedule->jobs, job) &&
           chain_graph_has_clean_up(schedule->sources, job);
}

// Returns why a time that was claimed ahead is not due after all, or NULL: its schedule no longer applied
// when it came, or a run that its claimant did not know of has restarted its fixed delay.
static const char *why_not_due(const struct job *job, const struct attempts_key *key)
{
    if (run_kind_of_key(key) != RUN_CALENDAR || jobs_is_task(job, &key->target))
        return NULL;
    if (!run_version_is_of_schedule(job, key))
        return key->due_ms > stamp_wall_ms(job->spec.since) ? REASON_CONST(SCHEDULE_CHANGED_AFTER_CLAIM)
                                                            : NULL;
    const int64_t delay_ms =
        key->trigger < job->trigger_count ? job->triggers[key->trigger].end_period_ms : 0;
    for (size_t i = 0; delay_ms && i < job->attempts.count; i++) {
        const struct attempt *ended = attempts_last_ended(&job->attempts.items[i]);
        if (ended && ended->has_started && ended->ended_ms > key->due_ms - delay_ms)
            return REASON_CONST(REPLACED);
    }
    return NULL;
}

// Returns the final status to record for the due time, or LEDGER_OPEN if it should be claimed again.
static enum ledger_status closing_status(const struct schedule *schedule, const struct job *job,
                                         const struct attempts_row *due, const struct plan *plan)
{
    bool has_version = run_version_find(schedule->jobs, job, &plan->key, next_attempt(plan), NULL);
    bool is_too_late =
        plan->is_beyond_limit || is_cleaned_up(schedule, job, due) ||
        (!plan->queued_ms && plan->first_ms + window_ms(schedule, job, plan) < schedule->self->wall_ms) ||
        start_time_is_expired(schedule->jobs, job, &plan->key);
    enum ledger_status given_up = plan->may_have_run ? LEDGER_LOST : LEDGER_MISSED;
    // A node that crashed dates the loss of its attempt by its return, which may be after the cancellation
    const int64_t began_ms = MAX_OF(due->key.due_ms, attempts_first_claimed_ms(due));
    if (recovery_is_cancelled(schedule, job, due,
                              began_ms ? MIN_OF(began_ms, plan->since_ms) : plan->since_ms))
        return LEDGER_CANCELLED;
    if (plan->may_have_run && (is_too_late || !may_repeat(schedule, job, due, plan)))
        return LEDGER_LOST;
    if (!plan->may_have_run && plan->attempt == 1 && why_not_due(job, &plan->key))
        return LEDGER_SKIPPED;
    if (!has_version || is_too_late || attempts_last_attempt(due) >= LIMIT_ATTEMPT_MAX)
        return LEDGER_MISSED;
    if (plan->queued_ms || jobs_definition(schedule->jobs, job)->busy == DEFINITION_BUSY_ALLOW)
        return LEDGER_OPEN;
    return plan->attempt == 1 && recovery_is_superseded(schedule, job, &plan->key) ? given_up : LEDGER_OPEN;
}

static void close_due(struct schedule *schedule, struct job *job, const struct plan *plan,
                      enum ledger_status status)
{
    struct reason reason = {0};
    assert(plan->open || plan->attempt > 1);
    if (status == LEDGER_CANCELLED && plan->may_have_run)
        reason = reason_make(REASON_CANCELLED_BUT_CUT_OFF, plan->attempt,
                             fleet_node_name(schedule->fleet, &plan->open->executor));
    else if (status == LEDGER_CANCELLED)
        reason = reason_make(REASON_RETRY_CANCELLED, plan->attempt);
    else if (status == LEDGER_SKIPPED)
        reason_append(&reason, why_not_due(job, &plan->key));
    else if (status == LEDGER_MISSED && plan->is_beyond_limit)
        reason = reason_make(REASON_RETRY_AFTER_TOTAL_LIMIT, plan->attempt);
    else if (status == LEDGER_MISSED && start_time_is_expired(schedule->jobs, job, &plan->key))
        reason_append(&reason, start_time_why_expired(schedule->jobs, job, &plan->key));
    else if (!plan->open && !run_version_find(schedule->jobs, job, &plan->key, plan->attempt, NULL))
        reason = reason_make(REASON_RETRY_SCHEDULE_CHANGED, plan->attempt);
    else if (plan->attempt > 1 && !plan->is_lost)
        reason = reason_make(REASON_RETRY_NO_NODE, plan->attempt);
    else if (remote_dispatch_is_unreachable(schedule, &plan->open->executor))
        reason = reason_make(REASON_NODE_UNREACHABLE, fleet_node_name(schedule->fleet, &plan->open->executor),
                             fleet_node_name(schedule->fleet, &schedule->self->id));
    else
        reason = reason_make(plan->is_lost ? REASON_EXECUTOR_DIED : REASON_CLAIM_ABANDONED,
                             fleet_node_name(schedule->fleet, &plan->open->executor));
    schedule_close(schedule, job, &plan->key, status, reason.packed);
}

// Claims the due time again.
static void claim_again(struct schedule *schedule, struct job *job, const struct plan *plan)
{
    uint32_t attempt = next_attempt(plan);
    enum frame_cause cause = plan->key.trigger == OCCURRENCE_RUN_REQUEST ? FRAME_MANUAL
                             : run_kind_of_key(&plan->key) == RUN_EVENT
                                 ? cause_kind(schedule->sources, job, &plan->key)
                             : attempt > 1                              ? FRAME_RETRY
                             : plan->start_ms < schedule->self->wall_ms ? FRAME_CATCH_UP
                                                                        : FRAME_SCHEDULED;
    struct jobs_pending pending = {.key = plan->key,
                                   .attempt = attempt,
                                   .start_ms = MAX_OF(MAX_OF(plan->start_ms, schedule->self->wall_ms),
                                                      // Never start before the due time, even if the clock
                                                      // was set back
                                                      plan->key.due_ms),
                                   .cause = (uint8_t)cause};
    if (plan->queued_ms) {
        pending.start_ms = MAX_OF(plan->queued_ms, plan->key.due_ms);
        pending.cause = FRAME_QUEUED;
    }
    if (cause == FRAME_MANUAL && (attempts_was_busy(&job->attempts, &plan->key, plan->since_ms) ||
                                  transfer_window_ms(schedule, job, plan)))
        pending.cause = FRAME_QUEUED; // the runner accepts that after the request has expired
    schedule_attempt(schedule, job, &pending);
}

static void execute_plan(struct schedule *schedule, struct job *job, const struct attempts_row *due,
                         const struct plan *plan)
{
    enum ledger_status status = closing_status(schedule, job, due, plan);
    const struct attempt *ended = attempts_last_ended(due);
    // Only a wrong clock claims this early. A new claim would spread, and outlast the undoing of that jump.
    if (status == LEDGER_OPEN && due->key.due_ms > schedule->self->wall_ms + CLOCK_AHEAD_MS) {
        owner_recheck_later(schedule->jobs, job);
        return;
    }
    if (plan->open && remote_dispatch_is_unreachable(schedule, &plan->open->executor))
        event_log_add(schedule->self, job, &plan->key, REASON_LOG_EXECUTOR_UNREACHABLE, plan->attempt,
                      fleet_node_name(schedule->fleet, &plan->open->executor));
    else if (plan->is_lost)
        event_log_add(schedule->self, job, &plan->key, REASON_LOG_EXECUTOR_DIED,
                      fleet_node_name(schedule->fleet, &plan->open->executor), plan->attempt);
    // No higher attempt will supersede this assignment, so it would keep the job busy once its node is back.
    if (plan->open && next_attempt(plan) == plan->attempt)
        attempts_find_attempt(due, &plan->open->run)->running = (struct ledger_epoch){0};
    if (status != LEDGER_OPEN) {
        // No further attempt will be made. The last result, if there is one, was not final, so the job's
        // health, its downstream jobs and a fan-out run are still waiting for a record.
        close_due(schedule, job, plan, status);
        return;
    }
    assert(plan->open || ended);
    if (!plan->open)
        event_log_add(schedule->self, job, &plan->key, REASON_LOG_RETRY, plan->attempt, ended->number,
                      ledger_status_text(ended->status));
    // The saved time at which the attempt was first queued applies only to the claim made below, so clear it.
    if (due->queued_ms)
        attempts_find(&job->attempts, &plan->key)->queued_ms = 0;
    claim_again(schedule, job, plan);
}

// Returns the recorded time `at_ms`, or the current time if a clock that was far ahead recorded it. The
// attempt table is corrected only once our clock is known, which can be after the takeover that follows a
// restart.
static int64_t plausible_ms(const struct schedule *schedule, int64_t at_ms)
{
    return at_ms > schedule->self->wall_ms + CLOCK_FAR_MS ? schedule->self->wall_ms : at_ms;
}

// Returns true if the scheduler has not reached this due time yet, that is, the due time lies after its
// trigger's cursor. A claim for such a due time arrived after this node had promised the job to a new owner,
// so it reserves nothing. The due time will be claimed as usual, unless it is due only by another node's
// zone rules, or is that of a fixed delay, which waits for every open claim.
static bool is_undecided(const struct job *job, const struct attempts_key *key)
{
    return key->trigger < job->trigger_count && run_version_is_of_schedule(job, key) &&
           !job->triggers[key->trigger].end_period_ms &&
           key->due_ms > job->triggers[key->trigger].cursor.decided_ms && !local_due_shift_ms(job, key);
}

// Adjusts the recovery plan for a task, which is one part of a fan-out run. A task is never too late to
// start, because the run as a whole was already allowed to start. Returns false if this node is not in charge
// of that run.
static bool plan_task(const struct schedule *schedule, const struct job *job, bool is_retry,
                      struct plan *plan)
{
    const struct attempts_key key = attempts_parent_of(&plan->key);
    const struct attempts_row *fanout = attempts_find(&job->attempts, &key);
    if (!is_retry)
        plan->start_ms = plan->first_ms = schedule->self->wall_ms;
    plan->queued_ms = MAX_OF(plan->start_ms, schedule->self->wall_ms);
    return fanout && attempts_find_fanout(fanout);
}

// Returns true if the run may have ended on a node that has pruned the result since (rule 14). Its claim can
// survive on a node that was offline, or in a record that it shares with later claims. `retry_ms` is the wall
// time from which its next attempt can have run, or 0 for a first attempt.
static bool is_below_low_water(const struct schedule *schedule, const struct job *job,
                               const struct attempts_row *due, const struct plan *plan, int64_t retry_ms)
{
    const int64_t filed_ms = due->key.due_ms ? due->key.due_ms : attempts_first_claimed_ms(due);
    if ((job->spec.is_per_node && due->key.due_ms) || due->queued_ms || !job->low_water_ms)
        return false;
    const int64_t keep_ms =
        clock_aging_ms(schedule->self) - jobs_retention(schedule->jobs, job->name).since_ms;
    const bool has_tasks = attempts_next_task(&job->attempts, &due->key, NULL);
    // An old triggered run is never called missed. The mark follows its first claim, which may be gone, and a
    // returning node may have brought back its expired event or request.
    if (!due->key.due_ms && plan->open && !has_tasks && filed_ms < schedule->self->wall_ms - keep_ms &&
        closing_status(schedule, job, due, plan) == LEDGER_MISSED)
        return true;
    const struct event_set_item *event = event_set_find(&schedule->self->events, &due->key.cause);
    const struct table_run_request *request = jobs_find_request(schedule->jobs, &due->key.cause);
    const int64_t pinned_until_ms = event ? event->expires_ms : request ? request->body.not_after_ms : 0;
    if (pinned_until_ms >= schedule->self->wall_ms)
        return false;
    if (low_water_spares_waiting(job) && (has_tasks || !due->key.due_ms))
        return filed_ms <= MIN_OF(job->low_water_ms, job->gap_ms);
    // Later due times are pruned while a retry waits, but its own is not.
    return MAX_OF(filed_ms, retry_ms) <= job->low_water_ms ||
           (filed_ms == job->low_water_ms && retry_ms < schedule->self->wall_ms);
}

// Returns true if the planned attempt may already have ended on a node whose records we lack
// (job/evidence.h). The due time then stays as it is, or is closed as unknown if that node stays away.
static bool is_in_doubt(struct schedule *schedule, struct job *job, const struct attempts_row *due,
                        const struct plan *plan)
{
    const struct attempt *ended = attempts_last_ended(due);
    int64_t at_ms = MAX_OF(plan->first_ms, plan->open ? plan->open->claimed_ms : 0);
    // An orderly stop records when the run ended. After a crash the node notices the loss only when it is
    // back, and others may have repeated the run at any time since the claim.
    if (!plan->open && ended && ended->loss == ATTEMPTS_LOSS_STOPPED)
        at_ms = ended->ended_ms;
    else if (!plan->open && ended && ended->status == LEDGER_LOST && ended->claimed_ms)
        at_ms = MIN_OF(at_ms, MAX_OF(ended->claimed_ms, due->key.due_ms));
    if (is_below_low_water(schedule, job, due, plan, ended ? at_ms : 0)) {
        schedule_close(schedule, job, &due->key,
                       plan->open && is_lost(schedule, job, plan->open) ? LEDGER_LOST : LEDGER_SKIPPED,
                       reason_make(REASON_HISTORY_NOT_COPIED, job->name, job->low_water_ms).packed);
        return true;
    }
    // Only the runner that saw a file change or a line can start its run.
    if (run_kind_of_key(&due->key) == RUN_EVENT &&
        (cause_kind(schedule->sources, job, &due->key) == FRAME_FILE ||
         run_version_trigger_kind(schedule->jobs, job, &due->key) == DEFINITION_STREAM) &&
        due->attempt_count && node_id_equal(&due->attempts[0].executor, &schedule->self->id))
        return false;
    // Likewise, the remaining tasks of a rollout can run only on the offline nodes that it waits for.
    if (rollout_awaits_nodes(due))
        return false;
    const struct event_set_item *event = event_set_find(&schedule->self->events, &due->key.cause);
    const bool is_request = event && event->is_pinned && event->is_webhook && !job->spec.is_per_node;
    const enum evidence_state state = evidence_at(schedule->jobs, job, at_ms);
    if ((state == EVIDENCE_KNOWN && !is_request) ||
        closing_status(schedule, job, due, plan) == LEDGER_CANCELLED)
        return false;
    if (!plan->open && closing_status(schedule, job, due, plan) != LEDGER_OPEN)
        return false; // the last result stands, whatever happened since
    struct open_claim claim = {due->key, plan->attempt, cause_order_ms(schedule->sources, job, due),
                               REASON_NONE};
    if (is_request)
        claim.wait = delivery_doubt_check(&schedule->sources->deliveries, job,
                                          (struct inbox_doubt){at_ms, event->signer});
    else if (!due->key.due_ms && open_keeps_place(schedule->jobs, job, at_ms))
        claim.wait = REASON_WAITS_FOR_RECORDS;
    if (claim.wait)
        open_hold_claim(schedule->jobs, job, &claim);
    // A request runs when the wait ends, unless its job would rather lose a run than repeat it.
    if (is_request && (claim.wait || state == EVIDENCE_KNOWN ||
                       jobs_definition(schedule->jobs, job)->on_lost != DEFINITION_ON_LOST_REPORT ||
                       job->spec.is_at_most_once))
        return claim.wait != REASON_NONE;
    // A rolling run's own task may have cost this node its records, as by restoring them, but the runner
    // still has its result. Going on is safe if no lost task is repeated.
    struct attempts_key own_task = due->key;
    own_task.target = schedule->self->id;
    if (state == EVIDENCE_ABANDONED && job->spec.fanout_kind == SPREAD_ROLLING &&
        jobs_definition(schedule->jobs, job)->on_lost == DEFINITION_ON_LOST_REPORT &&
        attempts_find(&job->attempts, &own_task))
        return false;
    if (state == EVIDENCE_AWAITED)
        open_note_waiting(job);
    else
        schedule_close(schedule, job, &due->key, LEDGER_LOST,
                       evidence_why_unknown(schedule->jobs, job).packed);
    return true;
}

// Reopens a run that was blocked for lack of votes although it is not due yet. The clock of its owner was
// ahead, so the voters abstained. The run's result will outrank the skip record (rule 5).
static void reopen_if_blocked_early(const struct schedule *schedule, struct job *job,
                                    const struct attempts_row *due)
{
    if (due->key.due_ms > schedule->self->wall_ms && !jobs_is_task(job, &due->key.target))
        attempts_reopen_unvoted(attempts_find(&job->attempts, &due->key));
}

// The retry of a run that was requested before a pause is claimed, and waits for the resume.
static bool is_retry_suspended(const struct schedule *schedule, const struct job *job,
                               const struct attempts_row *due)
{
    if (!job->spec.is_paused || job->spec.is_denied)
        return job->spec.is_denied;
    const struct event_set_item *event = event_set_find(&schedule->self->events, &due->key.cause);
    if (event && event->is_pinned) // a delivery
        return false;
    if (jobs_is_task(job, &due->key.target))
        return !jobs_pause_holds_shard(job, &due->key);
    return run_kind_of_key(&due->key) == RUN_CALENDAR ||
           !jobs_pause_holds(job, cause_order_ms(schedule->sources, job, due));
}

// Returns true while a rollout waits for a node that may have gone offline during the transfer of its files.
// Only that node knows whether the command has started, and no other can run its task.
static bool awaits_reboot(const struct schedule *schedule, const struct job *job,
                          const struct attempts_row *due, const struct plan *plan)
{
    if (!plan->is_lost || job->spec.fanout_kind != SPREAD_ROLLING)
        return false;
    const uint64_t limit_ms = (uint64_t)MIN_OF(transfer_window_ms(schedule, job, plan), (int64_t)REBOOT_MS);
    return fleet_is_offline(schedule->fleet, &plan->open->executor) &&
           fleet_silent_ms(schedule->fleet, &plan->open->executor) < limit_ms &&
           !recovery_is_cancelled(schedule, job, due, plan->since_ms);
}

// Returns true while the open attempt waits for its offline executor to say whether it has started.
static bool await_executor(struct schedule *schedule, struct job *job, const struct attempts_row *due,
                           const struct plan *plan)
{
    const bool is_awaited = plan->is_lost && plan->first_ms <= schedule->self->wall_ms &&
                            starts_may_await(schedule, job, due, plan->open) &&
                            closing_status(schedule, job, due, plan) == LEDGER_OPEN;
    attempts_find_attempt(due, &plan->open->run)->awaited_in = is_awaited ? job->attempts.takeover : 0;
    if (is_awaited && !due->key.due_ms && !job->spec.fanout_kind &&
        definition_parallel_count(jobs_definition(schedule->jobs, job)) == 1)
        open_hold_claim(schedule->jobs, job,
                        &(struct open_claim){due->key, plan->attempt,
                                             cause_order_ms(schedule->sources, job, due),
                                             REASON_WAITS_FOR_RECORDS});
    return is_awaited;
}

// A claim by a clock that was ahead counts as just made, or it would hold due times back until they pile up.
static int64_t claim_time_ms(const struct schedule *schedule, const struct attempts_row *due, bool has_time)
{
    const int64_t at_ms = attempts_first_claimed_ms(due), now_ms = schedule->self->wall_ms;
    return has_time && at_ms > now_ms ? now_ms - 1 : plausible_ms(schedule, at_ms);
}

// Fills in the attempt that the due time needs, and its times. Returns false if it needs none.
static bool begin_plan(const struct schedule *schedule, const struct job *job, const struct attempts_row *due,
                       struct plan *ret_plan)
{
    const struct attempt *ended = attempts_last_ended(due);
    struct plan plan = {.key = due->key};
    bool has_time = due->key.due_ms && run_kind_of_key(&due->key) != RUN_BACKFILL;
    const struct run_task task = run_task_of_attempts(jobs_definition(schedule->jobs, job), due);
    if (task.is_retrying) {
        const struct retry retry = task.next;
        plan.open = retry.open;
        plan.attempt = retry.attempt;
        plan.since_ms = plausible_ms(schedule, retry.since_ms);
        plan.start_ms = plan.first_ms = plan.since_ms + (retry.start_ms - retry.since_ms);
        plan.is_beyond_limit = MAX_OF(plan.start_ms, schedule->self->wall_ms) >=
                               start_time_limit_ms(schedule->jobs, job, &due->key);
        plan.is_after_loss = has_time && ended && ended->status == LEDGER_LOST;
        // If the previous attempt was lost, measure how late the retry is from the original due time. A retry
        // that came much later could duplicate a successful run that the other nodes no longer remember.
        if (plan.is_after_loss)
            plan.first_ms =
                MIN_OF(plan.first_ms, start_time_first_ms(schedule->jobs, job, &due->key, due->key.due_ms));
    } else if (task.next.open) {
        plan.open = task.next.open;
        plan.attempt = plan.open->number;
        plan.since_ms = has_time ? due->key.due_ms : plausible_ms(schedule, attempts_first_claimed_ms(due));
        plan.start_ms = start_time_ms(schedule->jobs, job, &due->key, claim_time_ms(schedule, due, has_time));
        plan.first_ms =
            MIN_OF(plan.start_ms, start_time_first_ms(schedule->jobs, job, &due->key, plan.since_ms));
    } else {
        return false;
    }
    assert(plan.attempt > 0);
    *ret_plan = plan;
    return true;
}

void recovery_of_due(struct schedule *schedule, struct job *job, const struct attempts_row *due)
{
    reopen_if_blocked_early(schedule, job, due);
    const struct attempt *ended = attempts_last_ended(due);
    struct plan plan;
    if (!begin_plan(schedule, job, due, &plan) || delivery_runs_await(schedule, job, due))
        return;
    // The catch-up window is unknown while the zone loads. A per-node job is recovered again once it is
    // compiled.
    if (job->spec.is_per_node && job->spec.zone_requested_ms)
        return;
    if (placement_is_declined(schedule->jobs, job, due))
        owner_recheck_later(schedule->jobs, job);
    if ((!plan.open && is_retry_suspended(schedule, job, due)) || is_undecided(job, &due->key) ||
        is_in_progress(schedule, job, due))
        return;
    if (!job->spec.is_per_node && attempts_is_unqueried(&job->attempts, due, &job->ownership.epoch)) {
        owner_recheck_later(schedule->jobs, job);
        return;
    }
    if (!jobs_is_task(job, &due->key.target) && is_in_doubt(schedule, job, due, &plan))
        return;
    if (plan.open && fanout_resume(schedule, job, due, plan.attempt))
        return;
    if (plan.open)
        plan.is_lost = is_lost(schedule, job, plan.open);
    if (plan.open && node_id_equal(&plan.open->epoch.node, &schedule->self->id))
        plan.queued_ms = due->queued_ms;
    if (jobs_is_task(job, &due->key.target) && !plan_task(schedule, job, ended != NULL, &plan))
        return;
    if ((plan.open && await_executor(schedule, job, due, &plan)) ||
        awaits_reboot(schedule, job, due, &plan)) {
        owner_recheck_later(schedule->jobs, job);
        return;
    }
    plan.may_have_run = plan.is_lost && plan.first_ms <= schedule->self->wall_ms;
    plan.is_voted = plan.may_have_run && plan.open && is_at_most_once(schedule, &plan.open->definition);
    execute_plan(schedule, job, due, &plan);
}

bool recovery_if_claimed(struct schedule *schedule, struct job *job, const struct attempts_key *key)
{
    const struct attempts_row *due = attempts_find(&job->attempts, key);
    if (due && !jobs_find_pending(job, key))
        recovery_of_due(schedule, job, due);
    return due != NULL;
}

void recovery_after_end(struct schedule *schedule, struct job *job, const struct attempts_key *key)
{
    const struct attempts_row *due = attempts_find(&job->attempts, key);
    if (due && run_task_may_be_open(due) &&
        run_task_of_attempts(jobs_definition(schedule->jobs, job), due).is_retrying)
        recovery_of_due(schedule, job, due);
}
