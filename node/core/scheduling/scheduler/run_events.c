#include "node/core/scheduling/scheduler/run_events.h"

#include "node/core/event.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/runner_feed.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/causes/ensured_versions.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/job_incident.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/job/start_time_jitter.h"
#include "node/core/jobs/replication/ledger_writer.h"
#include "node/core/jobs/run/coalesce_results.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/jobs/run/output_log.h"
#include "node/core/jobs/voting/vote_round.h"
#include "node/core/scheduling/rollouts/rollout_trial.h"
#include "node/core/scheduling/scheduler/condition_wait.h"
#include "node/core/scheduling/scheduler/confirmed_starts.h"
#include "node/core/scheduling/scheduler/exit_policy.h"
#include "node/core/scheduling/scheduler/files_wait.h"
#include "node/core/scheduling/scheduler/item_lists.h"
#include "node/core/scheduling/scheduler/launch_request.h"
#include "node/core/scheduling/scheduler/live_run_reports.h"
#include "node/core/scheduling/scheduler/obstacle_wait.h"
#include "node/core/scheduling/scheduler/orphan_runs.h"
#include "node/core/scheduling/scheduler/payload_wait.h"
#include "node/core/scheduling/scheduler/queue_admission.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/scheduler/vote_wait.h"
#include "node/ledger/attempt_table.h"
#include "proto/local/runner_frame.h"
#include "proto/reason/reason.h"
#include "proto/record/ledger_records.h"
#include <stdio.h>

enum {
    RUNS_CHECK_MS =
        100, // runs are checked at multiples of this time, so that they share wake-ups and commits
    // The rule number that the runner reports when it denies a start as too early or too late.
    RUNS_RULE_DUE = 4,
};

// Builds the reason stored with a run's result: the runner's reason for how the run ended, followed by what
// triggered the run, what it waited for, and its version if the run was due under an earlier one.
static struct reason explain_result(const struct schedule *schedule, const struct job *job,
                                    const struct run *run)
{
    struct reason reason = {0};
    reason_append(&reason, run->ended.reason);
    if (run_kind_of_key(&run->key) == RUN_BACKFILL)
        reason_append(&reason, REASON_CONST(BACKFILL));
    else if (job && run_kind_of_key(&run->key) == RUN_EVENT)
        reason_append(&reason, cause_explain(schedule->sources, job, &run->key).packed);
    if (run->round && run->round->state == VOTE_ROUND_WON)
        reason_append(&reason, vote_round_explain(run->round, schedule->voter).packed);
    reason_append(&reason, admission_explain(job, run).packed);
    const uint64_t version =
        job && job->row && run->started_ms
            ? run_version_number_if_later(schedule->jobs, job, &run->start.definition,
                                          cause_triggered_ms(schedule->sources, job, &run->key))
            : 0;
    if (version)
        reason_append(&reason, reason_make(REASON_RAN_LATER_VERSION, version).packed);
    return reason;
}

// Returns the run's job, or NULL if it was deleted or recreated.
static struct job *job_of(const struct schedule *schedule, const struct run *run)
{
    return jobs_find_incarnation(schedule->jobs, run->job, run->incarnation);
}

void run_events_send_successor(struct schedule *schedule, const struct hash *definition)
{
    for (size_t i = 0; i < schedule->runs->count; i++) {
        const struct run *run = schedule->runs->items[i];
        if (run->progress.state != ATTEMPT_RUNNING || !hash_equal(&run->start.definition, definition))
            continue;
        const struct job *job = job_of(schedule, run);
        if (job && job->row && !hash_equal(&job->spec.definition_id, definition))
            runner_feed_record(schedule->self, &job->spec.definition_id);
        return;
    }
}

// Removes a run without writing a result, and wakes the job so that waiting runs can start.
static void discard_run(struct schedule *schedule, struct run *run, struct job *job)
{
    assert(!job || (job->run_count > 0 && run->incarnation == job->incarnation));
    runs_remove(schedule->runs, run);
    if (!job)
        return;
    runs_uncount(job);
    schedule_wake(schedule, job);
    jobs_free_if_deleted(schedule->jobs, job);
}

// Discards the run and returns true if it was started before its real due time because the clock was ahead.
// Its result would otherwise be mistaken for that of the run at the real due time.
static bool discard_if_premature(struct schedule *schedule, struct run *run, struct job *job)
{
    const struct attempts_key key = run->key;
    if (!runs_is_future(schedule->runs, &key))
        return false;
    event_log_add(schedule->self, job, &key, REASON_LOG_WRONG_CLOCK_RUN_ENDED,
                  ledger_status_text(run->ended.result.status));
    answer_run_ended(schedule->answers, &(struct ledger_result){.run = run->id});
    runs_acknowledge(schedule->runs, &run->id, 1);
    if (job)
        // Remove the run's claim too. Otherwise this node would treat it as an unfinished attempt the next
        // time it takes over the job.
        attempts_remove(&job->attempts, &key);
    discard_run(schedule, run, job);
    return true;
}

static void keep_cause_record(const struct schedule *schedule, struct run *run)
{
    if (run->cause_record.size)
        return;
    const struct bytes record = cause_find_record(schedule->sources, &run->key);
    buffer_add(&run->cause_record, record.data, record.size);
}

// Returns the part of the run's result that does not depend on how the run ends.
static struct ledger_result result_of(const struct run *run, enum ledger_status status, const char *reason)
{
    return (struct ledger_result){.occurrence = attempts_occurrence(run->job, run->incarnation, &run->key),
                                  .run = run->id,
                                  .attempt = run->attempt,
                                  .waived_count = MIN_OF((uint32_t)run->start.waived_count, run->attempt - 1),
                                  .status = status,
                                  .reason = reason,
                                  .started_ms = run->started_ms,
                                  .exit_code = -1,
                                  .count = 1,
                                  .generation = run->start.generation,
                                  .definition = run->start.definition};
}

// Writes the run's result and frees `run`.
static void finish_run(struct schedule *schedule, struct run *run)
{
    const struct frame *ended = &run->ended;
    const struct attempts_key key = run->key;
    assert(run->progress.state == ATTEMPT_ENDED);
    exit_policy_apply(run);
    enum ledger_status status = ended->kind == FRAME_DENIED ? LEDGER_DENIED : ended->result.status;
    if (run->is_cancelled && status != LEDGER_OK && status != LEDGER_DENIED)
        status = LEDGER_CANCELLED;
    log_finish(schedule->runs, &run->log);
    struct job *job = job_of(schedule, run);
    if (discard_if_premature(schedule, run, job))
        return;
    const struct reason reason = explain_result(schedule, job, run);
    CLEANUP(buffer_deinit) struct buffer values = run->values; // the result outlives the run
    run->values = (struct buffer){0};
    keep_cause_record(schedule, run);
    CLEANUP(buffer_deinit) struct buffer cause_record = run->cause_record;
    run->cause_record = (struct buffer){0};
    struct ledger_result result = result_of(run, status, reason.packed);
    result.ended_ms = ended->result.ended_ms ? ended->result.ended_ms : schedule->self->wall_ms;
    result.exit_code = ended->kind == FRAME_DENIED ? -1 : ended->result.exit_code;
    result.signal = ended->result.signal;
    result.values = buffer_view(&values);
    result.files = ended->result.files;
    result.lists = ended->result.lists;
    result.list_tag = ended->result.list_tag;
    if (status != LEDGER_OK || (run->start.task.number <= 1 && // one copy is enough for all shards
                                cause_outlasts_success(schedule->sources, job, buffer_view(&cause_record))))
        result.cause_record = buffer_view(&cause_record);
    result.output_bytes = run->log.offset;
    result.log = run->log.last;
    result.usage = admission_usage(schedule, run);
    // If the clock was set back a little, the result must still follow its causes, or it triggers nothing.
    if (result.started_ms <= schedule->self->wall_ms + CLOCK_HORIZON_MS)
        result.ended_ms = MAX_OF(result.ended_ms, result.started_ms);
    result.root = job ? cause_root(schedule->sources, job, &key) : run->root;
    if (job) {
        if (ledger_status_is(status, LEDGER_IS_COMMAND_FAILURE))
            result.receipt = ended->result.receipt;
        starts_waive(schedule, job, &result);
        ensured_on_result(schedule->sources, job, &result);
        trial_on_result(schedule, job, run, &result);
        ledger_writer_apply_result(schedule->jobs, job, &result, &schedule->self->id);
    }
    runs_end(schedule->runs, run);
    if (!job || !coalesce_result(schedule->runs, job, &result)) {
        runs_result_queued(schedule->runs, &result.run);
        ledger_writer_write_result(schedule->ledger, &result);
    }
    answer_run_ended(schedule->answers, &result);
    subscriptions_result(&schedule->answers->watch, job, &result);
    if (!job)
        return;
    runs_uncount(job);
    schedule_run_ended(schedule, job, &key);
    jobs_free_if_deleted(schedule->jobs, job);
}

static timer_callback check_run;

// Starts the run's timer for what the run waits for. Call after each change of its state or its log.
static void plan_check(struct schedule *schedule, struct run *run)
{
    struct self *self = schedule->self;
    const uint64_t next_ms = (self->now_ms / RUNS_CHECK_MS + 1) * RUNS_CHECK_MS;
    const enum attempt_state state = run->progress.state;
    if (state == ATTEMPT_REFUSED || state == ATTEMPT_ENDED || run->log.unsent_count ||
        (!run->output_ended && log_can_release(schedule->runs, &run->log)))
        timer_start(&self->timers, &run->timer, next_ms, check_run, schedule);
    if (state == ATTEMPT_RUNNING && starts_confirm(schedule, run))
        timer_start(&self->timers, &run->timer, run->confirm_ms, check_run, schedule);
    const uint64_t save_ms = log_save_ms(schedule->runs, &run->log);
    if (save_ms != UINT64_MAX)
        timer_start(&self->timers, &run->timer, MAX_OF(save_ms, next_ms), check_run, schedule);
    if (run->is_service || run->limit_ms) // any event may make a service unwanted, or move the clock
        timer_start_lazy(&self->timers, &run->timer, next_ms, check_run, schedule);
    if (state == ATTEMPT_RUNNING && run->limit_ms && !run->is_overdue)
        timer_start(&self->timers, &run->timer,
                    self->now_ms + (uint64_t)MAX_OF(run->limit_ms - self->wall_ms, 0), check_run, schedule);
}

void run_events_on_peer(struct schedule *schedule)
{
    for (size_t i = 0; i < schedule->runs->count; i++) {
        starts_reset_backoff(schedule, schedule->runs->items[i]);
        plan_check(schedule, schedule->runs->items[i]);
    }
}

void run_events_on_service(struct schedule *schedule, struct job *job)
{
    for (size_t i = 0; job->run_count && i < schedule->runs->count; i++) {
        struct run *run = schedule->runs->items[i];
        if (job_of(schedule, run) != job)
            continue;
        run->is_service = true;
        plan_check(schedule, run);
    }
    live_reports_announce_predecessor(schedule, job);
}

// The end of the output follows each ENDED frame (io/output_reader.h). It has no timeout, because a busy
// process may need seconds to get to the pipes.
static void finish_if_over(struct schedule *schedule, struct run *run)
{
    if (run->progress.state == ATTEMPT_ENDED && !run->log.query && (run->output_ended || !run->started_ms))
        finish_run(schedule, run);
    else
        plan_check(schedule, run);
}

static bool is_too_late(const struct schedule *schedule, const struct job *job, const struct run *run)
{
    return start_time_is_expired(schedule->jobs, job, &run->key) ||
           schedule_is_too_late(schedule, job, &run->key, run->start.cause, run->attempt);
}

// Writes a `lost` result for a run that never started here and whose job has another owner. That owner
// was told that the run is in progress on this node, and is waiting for a result.
static void report_abandoned(struct schedule *schedule, const struct run *run, struct job *job,
                             const char *reason)
{
    struct ledger_result result = result_of(run, LEDGER_LOST, reason);
    result.root = cause_root(schedule->sources, job, &run->key);
    result.cause_record = cause_find_record(schedule->sources, &run->key);
    result.ended_ms = schedule->self->wall_ms;
    starts_waive(schedule, job, &result);
    ledger_writer_apply_result(schedule->jobs, job, &result, &schedule->self->id);
    ledger_writer_write_result(schedule->ledger, &result);
    subscriptions_result(&schedule->answers->watch, job, &result);
}

// Returns true if the run was claimed or dispatched under an ownership that has ended. Being the executor of
// another attempt of the job does not give the run back to this node.
static bool is_disowned(const struct job *job, const struct run *run)
{
    if (!job || !job->row)
        return false;
    if (!job->ownership.is_executor)
        return !owner_state_may_start(job);
    const struct attempts_row *due = attempts_find(&job->attempts, &run->key);
    return !due || !attempts_find_assigned(due);
}

// Takes back a run that the runner has refused, instead of resending START, because its job was suspended,
// was changed or has moved to another owner.
static void withdraw(struct schedule *schedule, struct run *run)
{
    struct job *job = job_of(schedule, run);
    // Only the job's owner may record an outcome. If another node owns the job now, that node will claim the
    // due time again, unless it takes the run to be in progress here.
    bool may_close = job && owner_state_may_start(job) && !is_disowned(job, run);
    if (may_close && start_time_is_expired(schedule->jobs, job, &run->key))
        schedule_close(schedule, job, &run->key, LEDGER_MISSED,
                       start_time_why_expired(schedule->jobs, job, &run->key));
    else if (may_close && is_too_late(schedule, job, run))
        schedule_close(schedule, job, &run->key, LEDGER_MISSED, REASON_CONST(MACHINE_SUSPENDED));
    else if (may_close && job->suspension) { // it waits or is skipped like the job's other attempts
        const struct jobs_pending pending = runs_hold(schedule->runs, job, run, run->progress.hold,
                                                      MAX_OF(schedule->self->wall_ms, run->key.due_ms));
        jobs_add_pending(job, &pending);
    } else if (may_close)
        schedule_close(schedule, job, &run->key, LEDGER_SKIPPED, REASON_CONST(SCHEDULE_CHANGED_AFTER_CLAIM));
    else if (job && run->is_reported)
        report_abandoned(schedule, run, job, REASON_CONST(OWNER_CHANGED));
    discard_run(schedule, run, job);
}

// Prepares START for a resend under the version that now applies. Returns false if the run must not start any
// more.
static bool renew_start(const struct schedule *schedule, struct run *run)
{
    const struct job *job = job_of(schedule, run);
    return job && job->row && !job->suspension && owner_state_may_start(job) &&
           !is_too_late(schedule, job, run) &&
           run_version_find(schedule->jobs, job, &run->key, run->attempt, &run->start.definition);
}

// Handles the runner's report that a run's start condition is false or still being evaluated, or that it
// has an obstacle. If the condition is false, the attempt goes back to waiting or is skipped. A run whose job
// was deleted or changed owner is left to check_start().
static void handle_held(struct schedule *schedule, struct run *run, const struct frame *frame)
{
    struct job *job = job_of(schedule, run);
    if (run->is_cancelled || !job || !job->row)
        return;
    const enum reason_code code = reason_code(frame->reason);
    // A run that has asked for votes keeps its slot, because it would lose them.
    const bool lacks_files =
        (code == REASON_WAITS_FOR_FILES || code == REASON_FILES_UNREACHABLE) && !run->round;
    if (code != REASON_SHARE_USED_UP)
        run->share_wait_ms = 0;
    else if (!run->share_wait_ms)
        run->share_wait_ms = schedule->self->wall_ms;
    if (frame->denied.rule == FRAME_RULE_NOT_NOW && probe_may_return(schedule, job, run))
        report_abandoned(schedule, run, job, frame->reason);
    else if (frame->denied.rule == FRAME_RULE_NOT_NOW && owner_state_may_start(job))
        condition_hold(schedule, job, run, frame->reason);
    else if (lacks_files && owner_state_may_start(job))
        files_wait_hold(schedule, job, run, code == REASON_FILES_UNREACHABLE);
    else if (reason_class(frame->reason) != REASON_CLASS_OBSTACLE ||
             !obstacle_hold(schedule, job, run, frame->reason))
        return;
    discard_run(schedule, run, job);
}

static void handle_missing_payload(struct schedule *schedule, struct run *run, const struct frame *frame)
{
    struct job *job = job_of(schedule, run);
    const char *failure = payload_wait_find_failure(schedule, run);
    if (run->is_cancelled || !job || !job->row)
        return;
    if (failure) {
        runs_record_end(run, frame);
        reason_copy(run->ended.reason, sizeof run->ended.reason, failure);
        finish_if_over(schedule, run);
    } else if (payload_wait_on_refusal(schedule, job, run)) {
        discard_run(schedule, run, job);
    }
}

static void handle_denied(struct schedule *schedule, struct run *run, const struct frame *frame)
{
    if (!attempt_is_starting(&run->progress))
        return;
    attempt_move(&run->progress, ATTEMPT_REFUSED);
    starts_retract(schedule, run);
    plan_check(schedule, run);
    if (run->round && run->round->state == VOTE_ROUND_OPEN) {
        runs_check_now(schedule->runs, run); // answers may have come since the ballot
        return;
    }
    struct job *job = jobs_find(schedule->jobs, run->job);
    struct hash definition;
    bool is_edited = job && job->row &&
                     (!run_version_find(schedule->jobs, job, &run->key, run->attempt, &definition) ||
                      !hash_equal(&frame->start.definition, &definition));
    bool is_expired = frame->denied.rule == RUNS_RULE_DUE && job && is_too_late(schedule, job, run);
    // The denial is not final if the START frame was stale or arrived before RESUME, or if the job was edited
    // or the clock set back while the frame was in transit. Then send START again if the run may still start.
    if (frame->denied.rule == 0 || is_edited || is_expired ||
        reason_code(frame->reason) == REASON_NOT_YET_DUE) {
        if (frame->denied.rule == 0)
            run_events_resume(schedule);
        if (!run->is_cancelled && !renew_start(schedule, run))
            withdraw(schedule, run);
        return;
    }
    if (reason_code(frame->reason) == REASON_WAITS_FOR_PAYLOAD) {
        handle_missing_payload(schedule, run, frame);
        return;
    }
    if (frame->denied.rule == FRAME_RULE_NOT_NOW || frame->denied.rule == FRAME_RULE_PENDING) {
        handle_held(schedule, run, frame);
        return;
    }
    if (job)
        event_log_add(schedule->self, job, &run->key, REASON_LOG_RUNNER_DENIED, frame->denied.rule,
                      frame->reason);
    runs_record_end(run, frame);
    finish_if_over(schedule, run);
}

// Records the run's start time, and updates the metric for how late runs start. Delays caused by a takeover
// or an outage count as lateness, but the intended delay before a retry does not.
static void record_start(struct schedule *schedule, struct run *run, int64_t started_ms)
{
    struct job *job = job_of(schedule, run);
    if (job)
        obstacle_clear(job);
    bool is_first = job && job->row && run->attempt == 1;
    run->started_ms = started_ms;
    buffer_deinit(&run->payload.data);
    if (started_ms && run->progress.ready_ms) // a run without ready_ms was started by a previous process
        metrics_count_start(&schedule->self->metrics,
                            run->started_ms - (is_first ? start_time_first_ms(schedule->jobs, job, &run->key,
                                                                              run->progress.ready_ms)
                                                        : run->progress.ready_ms));
}

static void handle_started(struct schedule *schedule, struct run *run, const struct frame *frame)
{
    if (!attempt_is_starting(&run->progress))
        return;
    attempt_move(&run->progress, ATTEMPT_RUNNING);
    keep_cause_record(schedule, run);
    if (job_of(schedule, run))
        run->root = cause_root(schedule->sources, job_of(schedule, run), &run->key);
    record_start(schedule, run, frame->started_ms);
    trial_on_start(schedule, job_of(schedule, run), run);
    plan_check(schedule, run);
    const struct ledger_result so_far = result_of(run, LEDGER_OPEN, REASON_CONST(RUNNING));
    subscriptions_result(&schedule->answers->watch, job_of(schedule, run), &so_far);
    topics_job_changed(schedule->answers, run->job);
    // Repeat earlier signals, which may have arrived before the runner knew about the run.
    if (run->is_frozen)
        runs_signal(schedule->runs, run, FRAME_STOP);
    if (run->is_cancelled)
        runs_signal(schedule->runs, run, FRAME_TERM);
}

static void handle_ended(struct schedule *schedule, struct run *run, const struct frame *frame)
{
    if (run->progress.state == ATTEMPT_ENDED)
        return;
    if (!run->started_ms)
        record_start(schedule, run, frame->started_ms);
    // If the run was never reported as started, its command never ran and there is no output to wait for.
    run->output_ended |= attempt_is_starting(&run->progress);
    runs_record_end(run, frame);
    lists_store(schedule, job_of(schedule, run), &run->ended);
    incident_on_ended(schedule->jobs, job_of(schedule, run), &run->key, frame);
    finish_if_over(schedule, run);
}

// Finds the run that a DENIED frame without a run id answers. The runner cannot compute the id if it lacks
// the job's definition.
static struct run *find_denied(const struct runs *runs, const struct frame_start *start)
{
    for (size_t i = 0; i < runs->count; i++) {
        const struct frame_start *sent = &runs->items[i]->start;
        if (hash_equal(&sent->definition, &start->definition) && sent->trigger == start->trigger &&
            sent->due_ms == start->due_ms && hash_equal(&sent->cause_record, &start->cause_record) &&
            sent->task.number == start->task.number && sent->targeted == start->targeted &&
            sent->attempt == start->attempt && sent->generation == start->generation)
            return runs->items[i];
    }
    return NULL;
}

void run_events_frame(struct schedule *schedule, const struct frame *frame)
{
    if (frame->kind == FRAME_FINALLY_FAILED) {
        incident_on_failed_finally(schedule->jobs, frame);
        return;
    }
    if (frame->kind == FRAME_CHECKED) {
        orphans_on_checked(schedule, frame);
        trial_on_frame(schedule, frame);
        return;
    }
    if (frame->kind == FRAME_LISTS) {
        lists_on_piece(schedule, frame);
        return;
    }
    struct run *run = runs_find(schedule->runs, &frame->run);
    if (!run && frame->kind == FRAME_DENIED)
        run = find_denied(schedule->runs, &frame->start);
    if (!run && runs_has(schedule->runs, &frame->run))
        return; // the runner repeated its report; the result is not on disk yet
    if (!run && (frame->kind == FRAME_RUNNING || frame->kind == FRAME_ENDED)) {
        run = orphans_adopt(schedule, frame);
        if (!run && orphans_hold(schedule, frame))
            return;
        if (!run && frame->kind == FRAME_ENDED)
            orphans_discard(schedule, frame);
    }
    if (!run)
        return;
    JOBS_WORK_ON(schedule->jobs, jobs_find(schedule->jobs, run->job));
    if (frame->kind == FRAME_STARTED)
        handle_started(schedule, run, frame);
    else if (frame->kind == FRAME_DENIED)
        handle_denied(schedule, run, frame);
    else if (frame->kind == FRAME_ENDED)
        handle_ended(schedule, run, frame);
    else
        plan_check(schedule, run);
}

// Acknowledges the output of an unknown run without storing it, so that the process does not block on its
// pipe.
static void drop_output(struct schedule *schedule, const struct event_output *output)
{
    struct frame frame = {.kind = FRAME_SAVED, .run = output->run};
    if (!output->data.size)
        return;
    orphans_on_dropped(&schedule->orphans, output);
    frame.consumed[output->stream - 1] = output->position + output->data.size;
    outbox_frame(&schedule->self->outbox, &frame);
}

void run_events_output(struct schedule *schedule, const struct event_output *output)
{
    struct run *run = runs_find(schedule->runs, &output->run);
    if (!run) {
        drop_output(schedule, output);
        return;
    }
    log_add(schedule->runs, &run->log, output);
    // Flush output that follows a pause immediately, for clients that follow the log.
    if (schedule->self->now_ms - run->log.flushed_ms >= RUNS_CHECK_MS)
        log_save(schedule->runs, &run->log);
    if (!output->end) {
        log_release(schedule->runs, &run->log, RUNS_RELEASE_BYTES);
        plan_check(schedule, run);
        return;
    }
    run->output_ended = true;
    finish_if_over(schedule, run);
}

void run_events_row(const struct disk_read *read, const struct event_row *row)
{
    struct schedule *schedule = read->context;
    struct run *run = runs_find_query(schedule->runs, read->id);
    if (run && row->kind == EVENT_ROW_SEGMENT)
        log_resume_row(&run->log, &row->is.segment);
}

void run_events_rows_done(const struct disk_read *read)
{
    struct schedule *schedule = read->context;
    struct run *run = runs_find_query(schedule->runs, read->id);
    if (!run)
        return;
    log_resume_done(schedule->runs, &run->log, read->has_more);
    finish_if_over(schedule, run);
}

// Resends a START frame that the runner has refused temporarily. If an edit of the job has left the run
// without a version to start under, records the run as skipped instead, or as cancelled after a deletion.
static void resend_start(struct schedule *schedule, struct run *run, const struct job *job)
{
    const char *reason = NULL;
    const bool is_deleted = !job || !job->row || job->incarnation != run->incarnation;
    if (is_deleted)
        reason = REASON_CONST(DELETED_BEFORE_START);
    else if (!run_version_find(schedule->jobs, job, &run->key, run->attempt, &run->start.definition))
        reason = REASON_CONST(SCHEDULE_CHANGED_BEFORE_START);
    else if (run->is_cancelled)
        reason = REASON_CONST(CANCELLED_BEFORE_START);
    else if (job->suspension || is_too_late(schedule, job, run)) {
        withdraw(schedule, run);
        return;
    }
    if (!reason) {
        // Do not resend START while the run queue has this run frozen, because the runner cannot freeze a run
        // that it has not started.
        if (!run->is_frozen)
            launch_resend(schedule, run);
        return;
    }
    struct frame end = {.kind = FRAME_ENDED,
                        .result.status = is_deleted ? LEDGER_CANCELLED : LEDGER_SKIPPED,
                        .result.exit_code = -1};
    reason_copy(end.reason, sizeof end.reason, reason);
    runs_record_end(run, &end);
}

// Advances a start that needs votes. Once binding votes were requested, no other node can start the run, so
// it goes on even if the job has a new owner.
static void check_votes(struct schedule *schedule, struct run *run)
{
    struct job *job = job_of(schedule, run);
    const bool is_ours = !is_disowned(job, run);
    if (!is_ours && vote_wait_can_yield(run)) {
        struct attempts_row *due = attempts_find(&job->attempts, &run->key);
        if (due && run->start.cause == FRAME_QUEUED)
            due->queued_ms = run->progress.ready_ms;
        if (!vote_wait_is_prompt(schedule, run)) {
            discard_run(schedule, run, job);
            return;
        }
    }
    if (!job || !job->row || job->suspension || run->is_cancelled) {
        resend_start(schedule, run, job); // ends or withdraws the run
        return;
    }
    if (is_ours && vote_wait_gives_way(schedule, job, run)) {
        discard_run(schedule, run, job);
        return;
    }
    vote_round_advance(run->round, schedule->voter);
    // A run that the new owner awaits cannot go back to waiting, so it asks a new list of voters at once.
    const struct hash list = voter_list_current(&schedule->self->authority).id;
    const bool asks_again = run->round->state == VOTE_ROUND_FAILED && !is_ours && run->is_reported &&
                            !hash_equal(&run->round->list.id, &list);
    if (run->round->state == VOTE_ROUND_WON || asks_again) {
        if (run->start.cause == FRAME_SCHEDULED || run->start.cause == FRAME_CATCH_UP)
            run->start.cause = is_too_late(schedule, job, run) ? FRAME_QUEUED : run->start.cause;
        resend_start(schedule, run, job);
    } else if (run->round->state == VOTE_ROUND_FAILED) {
        const struct attempts_key key = run->key;
        if (is_ours)
            vote_wait_on_failure(schedule, job, run);
        else if (run->is_reported)
            report_abandoned(schedule, run, job, REASON_CONST(OWNER_CHANGED));
        discard_run(schedule, run, job);
        schedule_run_ended(schedule, job, &key); // another node's attempt may have failed meanwhile
    }
}

// Resends or gives up a start that the runner has refused. A start without an answer is left alone however
// long it takes: the runner may be waiting for its disk, and execute the command afterwards.
static void check_start(struct schedule *schedule, struct run *run)
{
    struct job *job = jobs_find(schedule->jobs, run->job);
    bool is_ours = !job || !job->row || job->incarnation != run->incarnation || owner_state_may_start(job);
    // Do not resend START before the due time, which can be in the future again if the clock was set back.
    // For calendar jobs, compare with the uncorrected clock, as the runner does.
    int64_t correction_ms =
        job && job->row && job->spec.needs_clock ? schedule->self->clock.correction_ms : 0;
    bool is_early = run->key.due_ms > schedule->self->wall_ms - MAX_OF(correction_ms, 0);
    // An early run yields to a new owner at once, or it would hold up the attempts that are sent here.
    if (run->round && (!is_early || (vote_wait_can_yield(run) && is_disowned(job_of(schedule, run), run)))) {
        check_votes(schedule, run);
        return;
    }
    if (is_early && (is_ours || run->key.due_ms > schedule->self->wall_ms))
        return;
    if (is_ours) {
        resend_start(schedule, run, job);
        return;
    }
    // If this node is only repeating its own takeover, it will claim the attempt again.
    if (run->is_reported || (job->ownership.role == OWNER_STATE_NONE && !job->spec.is_at_most_once))
        report_abandoned(schedule, run, job, REASON_CONST(OWNER_CHANGED));
    discard_run(schedule, run, job);
}

static void check_run(void *context, struct timeout *timer)
{
    struct schedule *schedule = context;
    struct run *run = CONTAINER_OF(timer, struct run, timer);
    const struct run_id id = run->id;
    if (run->progress.state == ATTEMPT_REFUSED)
        check_start(schedule, run);
    run = runs_find(schedule->runs, &id);
    if (!run)
        return;
    exit_policy_enforce(schedule, run);
    log_save(schedule->runs, &run->log);
    if (!run->output_ended)
        log_release(schedule->runs, &run->log, 1);
    finish_if_over(schedule, run);
}

static void send_resume(void *context, struct timeout *timer)
{
    struct schedule *schedule = context;
    (void)timer;
    const struct frame frame = {.kind = FRAME_RESUME, .resume.boottime_ns = schedule->self->boottime_ns};
    outbox_frame(&schedule->self->outbox, &frame);
    for (size_t i = 0; i < schedule->runs->count; i++)
        runs_check_now(schedule->runs, schedule->runs->items[i]);
}

void run_events_resume(struct schedule *schedule)
{
    timer_start(&schedule->self->timers, &schedule->runs->resume_timer, 0, send_resume, schedule);
}
