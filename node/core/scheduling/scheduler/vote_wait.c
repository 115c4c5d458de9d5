#include "node/core/scheduling/scheduler/vote_wait.h"

#include <stdlib.h>

#include "node/calendar/due_times.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/jobs/voting/vote_round.h"
#include "node/core/scheduling/scheduler/launch_request.h"
#include "node/core/scheduling/scheduler/misfire_catch_up.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/scheduler/vote_deferral.h"
#include "node/ledger/failure_receipts.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/run_outcome.h"

#define MODULE vote_wait

enum {
    PAUSE_MS_MIN = 250, // between rounds; a random part of up to the same length separates contenders
    PAUSE_MS_MAX = 2000,
    ROUND_MS_MIN = 1000,
    RESULT_TRAVEL_MS = 500,
};

// Returns the wall time at which the next due time replaces this one, or INT64_MAX.
static int64_t replaced_ms(const struct schedule *schedule, const struct job *job,
                           const struct attempts_key *key, int64_t ready_ms)
{
    struct attempts_key next = *key;
    if (jobs_definition(schedule->jobs, job)->catch_up == DEFINITION_CATCH_UP_ALL ||
        !due_next(job->triggers[key->trigger].compiled, key->due_ms, &next.due_ms))
        return INT64_MAX;
    const int64_t next_ms = start_time_first_ms(schedule->jobs, job, &next, next.due_ms);
    if (!job->ownership.is_executor && !jobs_is_task(job, &key->target))
        return next_ms;
    // The owner takes this run to be active, and would skip the next one.
    return next_ms > ready_ms ? next_ms - RESULT_TRAVEL_MS : ready_ms + VOTE_WAIT_MS_MIN;
}

// Returns the wall time at which an attempt that was ready at `ready_ms` stops waiting for a majority.
static int64_t until_ms(const struct schedule *schedule, const struct job *job,
                        const struct attempts_key *key, uint32_t attempt, int64_t ready_ms)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    const struct table_run_request *request = jobs_find_request(schedule->jobs, &key->cause);
    const struct event_set_item *event = event_set_find(&schedule->self->events, &key->cause);
    int64_t end_ms = ready_ms + definition_catch_up_ms(definition, INT64_MAX);
    int64_t limit_ms =
        MIN_OF(ready_ms + DEFINITION_WAIT_LIMIT_MS_MAX, start_time_limit_ms(schedule->jobs, job, key));
    if (event && attempt > 1) { // a retry outlives its event
        end_ms = MAX_OF(end_ms, event->expires_ms);
    } else if (event) {
        end_ms = event->expires_ms;
        limit_ms = MIN_OF(limit_ms, end_ms);
    } else if (attempt == 1 && request) {
        end_ms = request->body.not_after_ms;
    } else if (attempt == 1 && run_kind_of_key(key) == RUN_CALENDAR && run_version_is_of_schedule(job, key) &&
               key->trigger < job->trigger_count && job->triggers[key->trigger].compiled) {
        end_ms = start_time_first_ms(schedule->jobs, job, key, key->due_ms) +
                 misfire_window_ms(definition, &job->triggers[key->trigger], key->due_ms);
        limit_ms = MIN_OF(limit_ms, replaced_ms(schedule, job, key, ready_ms));
        limit_ms = MIN_OF(limit_ms, start_time_deadline_ms(schedule->jobs, job, key));
    }
    return MIN_OF(MAX_OF(end_ms, ready_ms + VOTE_WAIT_MS_MIN), limit_ms);
}

bool vote_wait_has_jobs(const struct jobs *jobs)
{
    for (size_t i = 0; i < jobs->count; i++)
        if (jobs->items[i]->row && jobs->items[i]->spec.is_at_most_once)
            return true;
    return false;
}

// --- rounds ---

void vote_wait_on_ballot(struct schedule *schedule, const struct frame *frame)
{
    struct run *run = runs_find(schedule->runs, &frame->run);
    const struct job *job = run ? jobs_find(schedule->jobs, run->job) : NULL;
    struct vote_request request = {0};
    struct wire wire = wire_reading(frame->data);
    ballot_wire(&wire, &request.ballot);
    if (!job || !job->row || !attempt_is_starting(&run->progress) || !wire_is_done(&wire))
        return;
    if (request.ballot.is_retry)
        request.receipt_count = receipts_list(job->attempts.receipts, &request.ballot.value.occurrence,
                                              request.receipts, COUNT_OF(request.receipts));
    const int64_t left_ms =
        until_ms(schedule, job, &run->key, run->attempt, run->progress.ready_ms) - schedule->self->wall_ms;
    free(run->round);
    run->round = vote_round_new(schedule->voter, &request, (uint64_t)MAX_OF(left_ms, ROUND_MS_MIN));
}

bool vote_wait_on_reply(struct schedule *schedule, const struct node_id *from, struct bytes body)
{
    union vote_message message;
    if (vote_message_decode(MESSAGE_VOTE, body, &message))
        return false;
    for (size_t i = 0; i < schedule->runs->count; i++) {
        const struct run *run = schedule->runs->items[i];
        if (!run->round || !vote_round_on_reply(run->round, schedule->voter, from, &message.reply))
            continue;
        runs_check_now(schedule->runs, schedule->runs->items[i]); // advances the round
        struct job *job = jobs_find(schedule->jobs, run->job);
        if (job && run->round->votes.count >= voter_list_majority(&run->round->list)) {
            free(job->vote_problem);
            OWN(job, vote_problem) = NULL;
        }
    }
    return true;
}

void vote_wait_take_own(struct schedule *schedule)
{
    for (struct buffer body; voter_pop_own_reply(schedule->voter, &body); buffer_deinit(&body))
        (void)vote_wait_on_reply(schedule, &schedule->self->id, buffer_view(&body));
}

bool vote_wait_can_yield(const struct run *run)
{
    return attempt_is_starting(&run->progress) && run->round && run->round->request.is_pre_vote &&
           !run->is_reported;
}

bool vote_wait_is_prompt(const struct schedule *schedule, const struct run *run)
{
    return vote_wait_can_yield(run) && !run->progress.hold &&
           schedule->self->now_ms < run->round->begun_ms + VOTE_ROUND_PROMPT_MS;
}

// --- waiting ---

// Returns true for a triggered or manual run of a serial job.
static bool is_ordered(const struct schedule *schedule, const struct job *job, const struct run *run)
{
    return !run->key.due_ms && definition_parallel_count(jobs_definition(schedule->jobs, job)) == 1;
}

// Returns true if a task, or an attempt for another owner, keeps its job busy while it waits for votes.
// The owner's own attempts keep their order through vote_wait_gives_way().
static bool keeps_job_busy(const struct schedule *schedule, const struct job *job, const struct run *run)
{
    if (!is_ordered(schedule, job, run) ||
        !schedule_is_admitted(job, &(struct jobs_pending){.key = run->key}))
        return false;
    const int64_t since_ms = vote_wait_since_ms(schedule, job);
    return !since_ms || schedule->self->wall_ms - since_ms < EVIDENCE_HOLD_MS;
}

static void try_again(const struct schedule *schedule, struct job *job, const struct run *run,
                      int64_t limit_ms, enum attempt_hold hold)
{
    struct self *self = schedule->self;
    int64_t pause_ms =
        MIN_OF(MAX_OF((self->wall_ms - run->progress.ready_ms) / 10, PAUSE_MS_MIN), PAUSE_MS_MAX);
    pause_ms += (int64_t)random_below(&self->random, (uint64_t)pause_ms);
    const bool is_deferred = hold != ATTEMPT_HOLD_RESULT && !keeps_job_busy(schedule, job, run) &&
                             vote_deferral_begin(schedule, job, run);
    if (is_deferred) // the owner sets the pace
        pause_ms = 0;
    struct jobs_pending pending = runs_hold(
        schedule->runs, job, run, hold, MAX_OF(MIN_OF(self->wall_ms + pause_ms, limit_ms), run->key.due_ms));
    if (run->round->state == VOTE_ROUND_FAILED) {
        pending.progress.refused_ms = run->round->begun_ms;
        pending.progress.approved_ms = 0;
    }
    if (is_deferred)
        attempt_move(&pending.progress, ATTEMPT_DEFERRED);
    jobs_add_pending(job, &pending);
}

bool vote_wait_gives_way(struct schedule *schedule, struct job *job, struct run *run)
{
    const struct jobs_pending own = {.key = run->key, .progress = run->progress};
    if (!vote_wait_can_yield(run) || !vote_round_has_majority(run->round) || !is_ordered(schedule, job, run))
        return false;
    // An admitted run has already waited at its owner.
    const bool may_pass = schedule_is_admitted(job, &own) ||
                          schedule->self->wall_ms + VOTE_WAIT_MS_MIN >
                              until_ms(schedule, job, &run->key, run->attempt, run->progress.ready_ms);
    if (!run->progress.approved_ms)
        run->progress.approved_ms = schedule->self->now_ms;
    for (size_t i = 0; i < job->pending.count; i++) {
        const struct jobs_pending *other = &job->pending.items[i];
        const bool is_hopeless =
            other->progress.refused_ms >= run->progress.approved_ms &&
            (schedule->self->now_ms - other->progress.held_ms > EVIDENCE_HOLD_MS || may_pass);
        if (other->key.due_ms || jobs_is_task(job, &other->key.target) ||
            !attempt_awaits_votes(&other->progress) || is_hopeless || !schedule_is_before(job, other, &own))
            continue;
        try_again(schedule, job, run, INT64_MAX, ATTEMPT_HOLD_VOTES);
        return true;
    }
    return false;
}

// Another start has the votes. Just after a partition its node still seems offline, and its result is on the
// way.
static void handle_taken(struct schedule *schedule, struct job *job, const struct run *run,
                         const char *reason)
{
    const struct self *self = schedule->self;
    const struct node_id *holder = &run->round->taken.node;
    const struct attempts_row *due = attempts_find(&job->attempts, &run->key);
    const struct attempt *ended = due ? attempts_last_ended(due) : NULL;
    const bool has_result = ended && ended->number >= run->attempt;
    const uint64_t taken_ms =
        run->progress.hold == ATTEMPT_HOLD_RESULT ? run->progress.held_ms : self->now_ms;
    uint64_t wait_ms = VOTE_WAIT_RESULT_MS;
    if (has_result && !job->ownership.is_executor)
        return;
    if (has_result || node_id_equal(holder, &self->id))
        wait_ms = 0;
    else if (fleet_is_offline(schedule->fleet, holder))
        wait_ms = run->progress.hold ? VOTE_WAIT_MS_MIN : 0;
    if (self->now_ms - taken_ms < wait_ms)
        try_again(schedule, job, run, INT64_MAX, ATTEMPT_HOLD_RESULT);
    else
        schedule_close(schedule, job, &run->key, LEDGER_LOST, reason);
}

static bool has_votes(const struct job *job, const struct attempts_key *key, const struct vote_round *round)
{
    const struct occurrence_id id = jobs_occurrence_id(job, key);
    return hash_equal(&id.hash, &round->taken.occurrence);
}

// Returns true if the votes went to this run under another trigger or schedule, and the history will show its
// outcome there. Only then may the run be skipped, which raises no alert.
static bool is_covered(const struct schedule *schedule, const struct job *job, const struct run *run)
{
    struct attempts_key key = run->key;
    if (has_votes(job, &key, run->round))
        return false;
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (has_votes(job, &due->key, run->round))
            return run_status_so_far(due) >= LEDGER_LOST ||
                   (run_status_so_far(due) == LEDGER_OPEN &&
                    !fleet_is_offline(schedule->fleet, &run->round->taken.node));
    }
    // An executor lacks the records of the other triggers, but the owner follows their runs.
    for (key.trigger = 0; job->ownership.is_executor && key.trigger < job->trigger_count; key.trigger++) {
        key.schedule_version = job->triggers[key.trigger].schedule_version;
        if (has_votes(job, &key, run->round))
            return true;
    }
    return false;
}

void vote_wait_on_failure(struct schedule *schedule, struct job *job, const struct run *run)
{
    const struct reason reason = vote_round_explain(run->round, schedule->voter);
    const enum reason_code code = reason_code(reason.packed);
    const int64_t limit_ms = until_ms(schedule, job, &run->key, run->attempt, run->progress.ready_ms);
    if (code == REASON_VOTES_TAKEN && is_covered(schedule, job, run)) {
        const char *holder = fleet_node_name(schedule->fleet, &run->round->taken.node);
        schedule_close(schedule, job, &run->key, LEDGER_SKIPPED,
                       reason_make(REASON_VOTES_OTHER_TRIGGER, holder).packed);
    } else if (code == REASON_VOTES_TAKEN) {
        handle_taken(schedule, job, run, reason.packed);
    } else if (code == REASON_VOTES_TOO_OLD || schedule->self->wall_ms >= limit_ms) {
        schedule_close(schedule, job, &run->key, LEDGER_BLOCKED, reason.packed);
    } else {
        if (!run->progress.hold || !job->vote_problem)
            event_log_add(schedule->self, job, &run->key, REASON_LOG_VOTE_WAIT,
                          (limit_ms - schedule->self->wall_ms + 999) / 1000 * 1000, reason.packed);
        free(job->vote_problem);
        OWN(job, vote_problem) = base_copy_text(reason.packed);
        try_again(schedule, job, run, limit_ms,
                  vote_round_lacks_voters(run->round) || keeps_job_busy(schedule, job, run)
                      ? ATTEMPT_HOLD_VOTERS
                      : ATTEMPT_HOLD_VOTES);
    }
}

int64_t vote_wait_since_ms(const struct schedule *schedule, const struct job *job)
{
    int64_t since_ms = INT64_MAX;
    if (!job->vote_problem)
        return 0;
    for (size_t i = 0; i < job->pending.count; i++)
        if (attempt_awaits_votes(&job->pending.items[i].progress))
            since_ms = MIN_OF(since_ms, job->pending.items[i].progress.ready_ms);
    for (size_t i = 0; job->run_count && i < schedule->runs->count; i++) {
        const struct run *run = schedule->runs->items[i];
        if (attempt_is_starting(&run->progress) && run->progress.hold &&
            run->progress.hold != ATTEMPT_HOLD_RESULT && strcmp(run->job, job->name) == 0)
            since_ms = MIN_OF(since_ms, run->progress.ready_ms);
    }
    return since_ms == INT64_MAX ? 0 : since_ms;
}

bool vote_wait_expire(struct schedule *schedule, struct job *job, const struct jobs_pending *pending)
{
    if (!job->vote_problem || pending->progress.hold == ATTEMPT_HOLD_RESULT ||
        !(attempt_awaits_votes(&pending->progress) || vote_wait_since_ms(schedule, job)) ||
        schedule->self->wall_ms <
            until_ms(schedule, job, &pending->key, pending->attempt, launch_ready_ms(schedule, pending)))
        return false;
    // The reason names an attempt, so any other needs a last round of its own.
    if (reason_code(job->vote_problem) == REASON_NO_MAJORITY &&
        reason_number(job->vote_problem, "attempt") != pending->attempt)
        return false;
    schedule_close(schedule, job, &pending->key, LEDGER_BLOCKED, job->vote_problem);
    return true;
}

enum { HANDOVER_MS = 5000 }; // time in which the previous owner gives up its rounds

// Returns true if a run has yet to be sent to its executor, or if one that a takeover has found or resumed
// may still be collecting its votes. The new owner learns only later whether that has started.
static bool may_be_voting_elsewhere(const struct schedule *schedule, const struct job *job)
{
    for (size_t i = 0; i < schedule->remote.count; i++) {
        const struct remote_dispatch_item *item = &schedule->remote.items[i];
        if (item->state == REMOTE_DISPATCH_CLAIMED && strcmp(item->claim.occurrence.job, job->name) == 0)
            return true;
    }
    return job->ownership.epoch.number > 1 &&
           schedule->self->now_ms <= job->evidence.takeover_ms + HANDOVER_MS;
}

bool vote_wait_is_behind(const struct schedule *schedule, const struct job *job)
{
    if (!job->spec.is_at_most_once)
        return false;
    for (size_t i = 0; i < job->pending.count; i++)
        if (attempt_has_failed_round(&job->pending.items[i].progress))
            return true;
    for (size_t i = 0; i < schedule->runs->count; i++) {
        const struct run *run = schedule->runs->items[i];
        // Only the first due time waits for a late run, as after any other outage.
        const bool is_late = run->progress.hold && !jobs_definition(schedule->jobs, job)->when.count &&
                             job->pending.count && job->pending.items[0].cause != FRAME_QUEUED;
        if ((attempt_is_starting(&run->progress) || is_late) && strcmp(run->job, job->name) == 0)
            return true;
    }
    return vote_deferral_is_trying(schedule, job) || may_be_voting_elsewhere(schedule, job);
}

bool vote_wait_lacks_cause(const struct schedule *schedule, const struct job *job,
                           const struct attempts_key *key)
{
    if (!job->spec.is_at_most_once)
        return false;
    if (key->trigger != OCCURRENCE_RUN_REQUEST)
        return run_kind_of_key(key) == RUN_EVENT &&
               run_version_trigger_kind(schedule->jobs, job, key) == DEFINITION_EVENT &&
               !event_set_find(&schedule->self->events, &key->cause);
    // Tasks and retries may outlive their request.
    const struct attempts_row *due = attempts_find(&job->attempts, key);
    return !jobs_is_task(job, &key->target) && !(due && attempts_last_attempt(due) > 1) &&
           !jobs_find_request(schedule->jobs, &key->cause);
}

void vote_wait_for_causes(struct schedule *schedule, struct job *job)
{
    const int64_t wall_ms = schedule->self->wall_ms;
    for (size_t i = job->spec.is_at_most_once ? job->pending.count : 0; i-- > 0;) {
        struct jobs_pending pending = job->pending.items[i];
        if (pending.entry || attempt_has_failed_round(&pending.progress) || pending.start_ms > wall_ms ||
            !vote_wait_lacks_cause(schedule, job, &pending.key))
            continue;
        (void)jobs_remove_pending(schedule->jobs, job, i);
        pending.progress.ready_ms = launch_ready_ms(schedule, &pending);
        pending.start_ms = wall_ms + PAUSE_MS_MIN;
        attempt_hold(&pending.progress, ATTEMPT_HOLD_CAUSE, schedule->self->now_ms);
        pending.cause = FRAME_QUEUED;
        if (wall_ms < pending.progress.ready_ms + VOTE_WAIT_CAUSE_MS)
            jobs_add_pending(job, &pending);
        else
            schedule_close(schedule, job, &pending.key, LEDGER_MISSED,
                           run_kind_of_key(&pending.key) == RUN_EVENT ? REASON_CONST(CAUSE_EXPIRED)
                                                                      : REASON_CONST(NO_NODE_FOR_REQUEST));
    }
}
