#include "node/core/schedule/run_events.h"

#include "node/core/cause/cause.h"
#include "node/core/cause/ends.h"
#include "node/core/client/answer.h"
#include "node/core/event.h"
#include "node/core/job/jobs.h"
#include "node/core/job/start_time.h"
#include "node/core/job/story.h"
#include "node/core/ledger/known.h"
#include "node/core/ledger/occurrence.h"
#include "node/core/membership/fleet.h"
#include "node/core/replication/ledger_writer.h"
#include "node/core/run/coalesce.h"
#include "node/core/run/log.h"
#include "node/core/run/runs.h"
#include "node/core/schedule/admission.h"
#include "node/core/schedule/condition.h"
#include "node/core/schedule/ending.h"
#include "node/core/schedule/launch.h"
#include "node/core/schedule/schedule.h"
#include "node/core/schedule/strays.h"
#include "node/core/self/outbox.h"
#include "node/core/self/self.h"
#include "proto/bytes.h"
#include "proto/frame.h"
#include "proto/ids.h"
#include "proto/ledger.h"
#include "proto/reason.h"

#include <stdio.h>

enum {
    RUNS_START_AGAIN_MS = 3000, // no answer to START: ask again
    RUNS_TICK_MS = 100,         // hundreds may live, and each says and does many things
    RUNS_OUTPUT_WAIT_MS = 2000, // after the end, for a pipe somebody else still holds
    RUNS_RULE_DUE = 4,          // of the runner: it is not due, or too late
};

bool run_events_show_ends(struct schedule *schedule, const struct hash *cause)
{
    for (size_t i = 0; i < schedule->runs->count; i++) {
        const struct run *run = schedule->runs->items[i];
        const struct job *job = jobs_find(schedule->jobs, run->job);
        if (job && known_has_happened(&run->key) && hash_equal(&run->key.cause, cause))
            return ends_show(schedule->causes, job, &run->key);
    }
    return false;
}

// Returns the runner's reason, followed by what triggered the run and what it waited for.
static struct reason explain_result(const struct schedule *schedule, const struct job *job,
                                    const struct run *run)
{
    struct reason reason = {0};
    reason_append(&reason, run->ended.reason);
    if (known_is_backfill(&run->key))
        reason_append(&reason, REASON_CONST(BACKFILL));
    else if (job && known_has_happened(&run->key))
        reason_append(&reason, cause_explain(schedule->causes, job, &run->key).packed);
    reason_append(&reason, admission_explain(job, run).packed);
    return reason;
}

// NULL: the job is gone, or has another life by now.
static struct job *job_of(const struct schedule *schedule, const struct run *run)
{
    struct job *job = jobs_find(schedule->jobs, run->job);
    return job && job->life == run->life ? job : NULL;
}

// Of a run that leaves no result here. Whoever waited for it to end has its turn.
static void let_go(struct schedule *schedule, struct run *run, struct job *job)
{
    assert(!job || (job->run_count > 0 && run->life == job->life));
    runs_remove(schedule->runs, run);
    if (!job)
        return;
    runs_uncount(job);
    schedule_wake(schedule, job);
    jobs_forget_if_gone(schedule->jobs, job);
}

// Its result would be taken for that of the run to come.
static bool finish_false(struct schedule *schedule, struct run *run, struct job *job)
{
    const struct known_key key = run->key;
    if (!runs_is_unborn(schedule->runs, &key))
        return false;
    story_add(schedule->self, job, &key, REASON_LOG_WRONG_CLOCK_RUN_ENDED,
              ledger_status_text(run->ended.status));
    answer_run_ended(schedule->answers, &run->id);
    runs_acknowledge(schedule->runs, &run->id, 1);
    if (job)
        known_remove(&job->known, &key); // or somebody who takes the job would judge its claim
    let_go(schedule, run, job);
    return true;
}

// `run` is gone after that.
static void finish(struct schedule *schedule, struct run *run)
{
    const struct frame *ended = &run->ended;
    const struct known_key key = run->key;
    assert(run->state == RUN_ENDED);
    ending_judge(run);
    enum ledger_status status = ended->kind == FRAME_DENIED ? LEDGER_DENIED : ended->status;
    if (run->is_cancelled && status != LEDGER_OK && status != LEDGER_DENIED)
        status = LEDGER_CANCELLED;
    log_flush(schedule->runs, &run->log);
    struct job *job = job_of(schedule, run);
    if (finish_false(schedule, run, job))
        return;
    const struct reason reason = explain_result(schedule, job, run);
    struct ledger_result result = {.occurrence = known_occurrence(run->job, run->life, &key),
                                   .run = run->id,
                                   .attempt = run->attempt,
                                   .status = status,
                                   .reason = reason.packed,
                                   .started_ms = run->started_ms,
                                   .ended_ms = ended->ended_ms ? ended->ended_ms : schedule->self->wall_ms,
                                   .exit_code = ended->kind == FRAME_DENIED ? -1 : ended->exit_code,
                                   .signal = ended->signal,
                                   .output_bytes = run->log.offset,
                                   .log = run->log.last,
                                   .count = 1,
                                   .generation = run->start.generation,
                                   .definition = run->start.definition,
                                   .usage = admission_usage(schedule, run)};
    if (job)
        ledger_writer_note_result(job, &result, &schedule->self->id);
    runs_end(schedule->runs, run);
    if (!job || !coalesce_end(schedule->runs, job, &result)) {
        runs_result_is_booked(schedule->runs, &result.run);
        ledger_writer_write_result(schedule->ledger, &result);
    }
    answer_run_ended(schedule->answers, &result.run);
    watch_result(&schedule->answers->watch, job, &result);
    if (!job)
        return;
    runs_uncount(job);
    schedule_run_ended(schedule, job, &key);
    jobs_forget_if_gone(schedule->jobs, job);
}

static void finish_if_over(struct schedule *schedule, struct run *run)
{
    if (run->state == RUN_ENDED && !run->log.query &&
        (run->output_ended || !run->started_ms ||
         schedule->self->now_ms - run->ended_now_ms >= RUNS_OUTPUT_WAIT_MS))
        finish(schedule, run);
}

static bool is_too_late(const struct schedule *schedule, const struct job *job, const struct run *run)
{
    return start_time_is_over(schedule->jobs, job, &run->key) ||
           schedule_is_too_late(schedule, job, &run->key, run->start.cause, run->attempt);
}

// A START that came to nothing is not said again of a job that was stopped, changed or given up meanwhile.
static void withdraw(struct schedule *schedule, struct run *run)
{
    struct job *job = job_of(schedule, run);
    bool is_over = job && tenure_may_start(&job->tenure); // else it is claimed again by who takes the job
    if (is_over && start_time_is_over(schedule->jobs, job, &run->key))
        schedule_close_expired(schedule, job, &run->key);
    else if (is_over && is_too_late(schedule, job, run))
        schedule_close(schedule, job, &run->key, LEDGER_MISSED, REASON_CONST(MACHINE_SUSPENDED));
    else if (is_over)
        schedule_close(schedule, job, &run->key, job->stall ? job->stall->status : LEDGER_SKIPPED,
                       job->stall ? job->stall->reason : REASON_CONST(SCHEDULE_CHANGED_AFTER_CLAIM));
    let_go(schedule, run, job);
}

// As the job is defined now.
static bool renew_start(const struct schedule *schedule, struct run *run)
{
    const struct job *job = job_of(schedule, run);
    bool is_order = run->key.trigger == OCCURRENCE_ORDER;
    if (!job || !job->row || job->stall || !tenure_may_start(&job->tenure) ||
        (!is_order && job->spec.schedule_version != run->key.schedule_version) ||
        is_too_late(schedule, job, run))
        return false;
    run->start.definition = job->spec.definition_id;
    run->sent_ms = 0;
    return true;
}

static void note_end(const struct schedule *schedule, struct run *run, const struct frame *frame)
{
    run->ended = *frame;
    run->ended.data = (struct bytes){0};
    run->ended_now_ms = schedule->self->now_ms;
    run->state = RUN_ENDED;
}

// A condition does not hold, or that is not known yet. What became of the job meanwhile, the next tick sees
// to.
static void held(struct schedule *schedule, struct run *run, const struct frame *frame)
{
    struct job *job = job_of(schedule, run);
    run->sent_ms = 0;
    if (frame->rule == FRAME_RULE_LOOKING || run->is_cancelled || !job || !job->row ||
        !tenure_may_start(&job->tenure))
        return;
    condition_hold(schedule, job, run, frame->reason);
    let_go(schedule, run, job);
}

static void denied(struct schedule *schedule, struct run *run, const struct frame *frame)
{
    if (run->state != RUN_STARTING)
        return;
    struct job *job = jobs_find(schedule->jobs, run->job);
    bool is_edited = job && job->row && !hash_equal(&frame->start.definition, &job->spec.definition_id);
    bool is_expired = frame->rule == RUNS_RULE_DUE && job && is_too_late(schedule, job, run);
    // Stale, it waits for RESUME, or an edit crossed it: START again.
    if (frame->rule == 0 || is_edited || is_expired) {
        schedule->runs->needs_resume |= frame->rule == 0;
        if (!renew_start(schedule, run))
            withdraw(schedule, run);
        return;
    }
    if (frame->rule == FRAME_RULE_NOT_NOW || frame->rule == FRAME_RULE_LOOKING) {
        held(schedule, run, frame);
        return;
    }
    if (job)
        story_add(schedule->self, job, &run->key, REASON_LOG_RUNNER_DENIED, frame->rule, frame->reason);
    note_end(schedule, run, frame);
    finish_if_over(schedule, run);
}

// What a take-over or a night without power has cost is lateness; the wait before another attempt is not.
static void note_start(struct schedule *schedule, struct run *run, int64_t started_ms)
{
    const struct job *job = job_of(schedule, run);
    bool is_first = job && job->row && run->attempt == 1;
    run->started_ms = started_ms;
    if (started_ms && run->ready_ms) // else an earlier process asked for it
        meter_start(&schedule->self->meter,
                    run->started_ms -
                        (is_first ? start_time_first_ms(schedule->jobs, job, &run->key, run->ready_ms)
                                  : run->ready_ms));
}

static void started(struct schedule *schedule, struct run *run, const struct frame *frame)
{
    if (run->state != RUN_STARTING)
        return;
    run->state = RUN_RUNNING;
    note_start(schedule, run, frame->started_ms);
    watch_result(&schedule->answers->watch, job_of(schedule, run),
                 &(struct ledger_result){.occurrence = known_occurrence(run->job, run->life, &run->key),
                                         .run = run->id,
                                         .attempt = run->attempt,
                                         .reason = REASON_CONST(RUNNING),
                                         .started_ms = run->started_ms,
                                         .exit_code = -1});
    if (run->is_frozen) // the runner may not have known the run when it was told
        runs_signal(schedule->runs, run, FRAME_STOP);
}

static void ended(struct schedule *schedule, struct run *run, const struct frame *frame)
{
    if (run->state == RUN_ENDED)
        return;
    if (!run->started_ms)
        note_start(schedule, run, frame->started_ms);
    run->output_ended |= run->state == RUN_STARTING; // its command never ran: there is no pipe to wait for
    note_end(schedule, run, frame);
    finish_if_over(schedule, run);
}

void run_events_frame(struct schedule *schedule, const struct frame *frame)
{
    struct run *run = runs_find(schedule->runs, &frame->run);
    if (!run && runs_has(schedule->runs, &frame->run))
        return; // it is said again, for its end is not durable yet
    if (!run && (frame->kind == FRAME_RUNNING || frame->kind == FRAME_ENDED)) {
        run = strays_adopt(schedule, frame);
        if (!run && strays_keep(schedule, frame))
            return;
        if (!run && frame->kind == FRAME_ENDED)
            runs_acknowledge(schedule->runs, &frame->run, 1);
    }
    if (!run)
        return;
    if (frame->kind == FRAME_STARTED)
        started(schedule, run, frame);
    else if (frame->kind == FRAME_DENIED)
        denied(schedule, run, frame);
    else if (frame->kind == FRAME_ENDED)
        ended(schedule, run, frame);
}

// Nobody will read it, but whoever says it must not wait.
static void drop_output(struct schedule *schedule, const struct event_output *output)
{
    struct frame frame = {.kind = FRAME_KEPT, .run = output->run};
    if (!output->data.size)
        return;
    frame.taken[output->stream - 1] = output->position + output->data.size;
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
    // The first words at once, for who follows them.
    if (schedule->self->now_ms - run->log.flushed_ms >= RUNS_TICK_MS)
        log_tick(schedule->runs, &run->log);
    if (!output->end) {
        log_release(schedule->runs, &run->log, RUNS_RELEASE_BYTES);
        return;
    }
    run->output_ended = true;
    finish_if_over(schedule, run);
}

bool run_events_row(struct schedule *schedule, uint64_t query, const struct event_row *row)
{
    struct run *run = runs_find_query(schedule->runs, query);
    if (run && row->kind == EVENT_ROW_SEGMENT)
        log_resume_row(&run->log, &row->is.segment);
    return run != NULL;
}

bool run_events_rows_done(struct schedule *schedule, uint64_t query, bool more)
{
    struct run *run = runs_find_query(schedule->runs, query);
    if (!run)
        return false;
    log_resume_done(schedule->runs, &run->log, more);
    finish_if_over(schedule, run);
    return true;
}

// Nothing came of a START: the runner knew another definition of the job, and the one it was told of may be
// gone by now. What is in force now runs instead, while it still has this due time.
static void start_again(struct schedule *schedule, struct run *run, const struct job *job)
{
    bool is_order = run->key.trigger == OCCURRENCE_ORDER;
    const char *reason = NULL;
    if (!job || !job->row || job->life != run->life)
        reason = REASON_CONST(DELETED_BEFORE_START);
    else if (!is_order && job->spec.schedule_version != run->key.schedule_version)
        reason = REASON_CONST(SCHEDULE_CHANGED_BEFORE_START);
    else if (run->is_cancelled)
        reason = REASON_CONST(CANCELLED_BEFORE_START);
    else if (job->stall)
        reason = job->stall->reason;
    else if (is_too_late(schedule, job, run)) {
        withdraw(schedule, run);
        return;
    }
    if (!reason) {
        run->start.definition = job->spec.definition_id;
        if (!run->is_frozen) // a runner cannot freeze what it has not started
            launch_again(schedule, run);
        return;
    }
    struct frame end = {.kind = FRAME_ENDED, .status = LEDGER_SKIPPED, .exit_code = -1};
    reason_copy(end.reason, sizeof end.reason, reason);
    note_end(schedule, run, &end);
}

// Whoever took the job meanwhile was told that it runs here, and waits for its end.
static void tell_given_up(struct schedule *schedule, const struct run *run, struct job *job)
{
    const struct ledger_result result = {.occurrence = jobs_occurrence(job, &run->key),
                                         .run = run->id,
                                         .attempt = run->attempt,
                                         .status = LEDGER_LOST,
                                         .reason = REASON_CONST(OWNER_CHANGED),
                                         .ended_ms = schedule->self->wall_ms,
                                         .exit_code = -1,
                                         .count = 1,
                                         .generation = run->start.generation,
                                         .definition = run->start.definition};
    ledger_writer_note_result(job, &result, &schedule->self->id);
    ledger_writer_write_result(schedule->ledger, &result);
    watch_result(&schedule->answers->watch, job, &result);
}

static void look_at_start(struct schedule *schedule, struct run *run)
{
    struct job *job = jobs_find(schedule->jobs, run->job);
    bool is_ours = !job || !job->row || job->life != run->life || tenure_may_start(&job->tenure);
    // Whoever was stopped first hears what the runner said meanwhile.
    uint64_t since_ms = MAX_OF(run->sent_ms, schedule->fleet->returned_ms);
    // The clock was set since. For the calendar the runner goes by what it shows.
    int64_t correction_ms =
        is_ours && job && job->row && job->spec.needs_clock ? schedule->self->clock.correction_ms : 0;
    bool is_early = run->key.due_ms > schedule->self->wall_ms - MAX_OF(correction_ms, 0);
    if (schedule->self->now_ms - since_ms < RUNS_START_AGAIN_MS || is_early)
        return;
    if (is_ours) {
        start_again(schedule, run, job);
        return;
    }
    tell_given_up(schedule, run, job); // had the runner done anything with it, that would be known by now
    let_go(schedule, run, job);
}

void run_events_tick(struct schedule *schedule)
{
    if (schedule->runs->needs_resume) {
        const struct frame frame = {.kind = FRAME_RESUME, .boottime_ns = schedule->self->boottime_ns};
        outbox_frame(&schedule->self->outbox, &frame);
        schedule->runs->needs_resume = false;
        schedule->runs->tick_ms = 0;
    }
    if (schedule->self->now_ms < schedule->runs->tick_ms)
        return;
    schedule->runs->tick_ms = schedule->self->now_ms + RUNS_TICK_MS;
    for (size_t i = schedule->runs->count; i-- > 0;) {
        struct run *run = schedule->runs->items[i];
        if (run->state == RUN_STARTING) {
            look_at_start(schedule, run);
            if (i >= schedule->runs->count || schedule->runs->items[i] != run)
                continue;
        }
        ending_tick(schedule, run);
        log_tick(schedule->runs, &run->log);
        if (!run->output_ended)
            log_release(schedule->runs, &run->log, 1);
        finish_if_over(schedule, run);
    }
}
