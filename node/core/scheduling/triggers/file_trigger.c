// file_trigger.c - starts jobs on the file changes that the runner reports.
//
// The runner keeps each batch of changes on disk and repeats it until it is settled (watchers_supervisor.h),
// so this side needs no state besides the ledger.
#include "node/core/scheduling/triggers/triggers.h"

#include "node/calendar/due_times.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/fleet/state/runner_feed.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/triggers/stream_trigger.h"
#include "node/ledger/retry_backoff.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/ids.h"
#include "proto/local/runner_frame.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"

void triggers_watch_files(struct schedule *schedule, struct job *job)
{
    if (!schedule->self->is_ready || !job->row || !job->spec.has_event_trigger ||
        !jobs_runs_on(schedule->jobs, job, &schedule->self->id))
        return;
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    if (definition_find_stream(definition))
        stream_trigger_send_time(schedule->self);
    if (definition_find_stream(definition) || due_count_kind(definition, DEFINITION_FILE))
        runner_feed_record(schedule->self, &job->spec.definition_id);
}

// Finds the run for a batch. The job may have been edited since the run was claimed.
static const struct attempts_row *find_run(const struct job *job, const struct hash *token)
{
    return FIND_BY(job->attempts.items, job->attempts.count, key.cause, token);
}

// Returns true if an attempt is waiting or running, or if recovery may still claim a retry.
static bool is_in_progress(const struct schedule *schedule, const struct job *job,
                           const struct attempts_row *due)
{
    const struct attempt *ended = attempts_last_ended(due);
    const struct run_task task = run_task_of_attempts(jobs_definition(schedule->jobs, job), due);
    return jobs_find_pending(job, &due->key) ||
           (due->skip == LEDGER_OPEN && attempts_open_above(due, ended ? ended->number : 0)) ||
           (task.is_retrying && run_version_find(schedule->jobs, job, &due->key, task.next.attempt, NULL) &&
            task.next.start_ms + CAUSE_LATE_MS >= schedule->self->wall_ms);
}

// Returns true if the files of a finished run need no further run. `due` is NULL if the run is too old to be
// in memory. A run that one of the job's own policies skipped was settled at that moment
// (schedule_close_due). Otherwise the last attempt decides rather than the outcome of the run: if that
// attempt was lost or never started, the files are still unprocessed.
static bool is_handled(const struct definition *definition, const struct attempts_row *due,
                       enum frame_batch batch)
{
    const struct attempt *ended = due ? attempts_last_ended(due) : NULL;
    enum ledger_status status = ended ? ended->status : LEDGER_OPEN;
    if (batch == FRAME_BATCH_ENDED || status == LEDGER_OK || status == LEDGER_FAILED ||
        status == LEDGER_TIMEOUT || status == LEDGER_CANCELLED || (due && due->skip == LEDGER_CANCELLED))
        return true;
    bool was_lost = batch == FRAME_BATCH_STARTED || status == LEDGER_LOST;
    const struct attempt *last = attempts_find_latest(due, LIMIT_ATTEMPT_MAX);
    return was_lost &&
           (definition->on_lost == DEFINITION_ON_LOST_REPORT ||
            (last && retry_counted(last->number, last->waived_count) >= retry_attempts_max(definition)));
}

static void list_batch(struct schedule *schedule, struct job *job, const struct frame *frame)
{
    backlog_add(&schedule->backlogs, job,
                (struct backlog_row){.kind = BACKLOG_FILE,
                                     .key = cause_key(schedule->sources, job, frame->start.trigger,
                                                      &frame->start.cause_record),
                                     .stamp = stamp_next(&schedule->self->stamps, schedule->self->wall_ms),
                                     .expires_ms = LIMIT_WALL_MS_MAX,
                                     .expired = ""});
    event_log_add(schedule->self, job, NULL, REASON_LOG_FILE_CHANGED, frame->file_change);
}

static void cancel_batch(struct schedule *schedule, struct job *job, const struct frame *frame)
{
    const struct attempts_key key =
        cause_key(schedule->sources, job, frame->start.trigger, &frame->start.cause_record);
    const struct attempts_row *due = find_run(job, &key.cause);
    const struct attempt *open = due ? attempts_open_attempt(due) : NULL;
    if (!due && !attempts_is_known(&job->attempts, &key)) {
        schedule_close(schedule, job, &key, LEDGER_CANCELLED, REASON_CONST(CANCELLED_BEFORE_START));
    } else if (open) {
        const struct run_id run = open->run;
        runs_cancel(schedule->runs, job->name, &run, 0);
        schedule_cancel(schedule, job, &run);
    }
    schedule_settle_files(schedule, &key.cause, true, false);
}

static void handle_batch(struct schedule *schedule, struct job *job, const struct frame *frame)
{
    const struct hash *token = &frame->start.cause_record;
    const struct attempts_row *due = find_run(job, token);
    if (job->suspension || (due && is_in_progress(schedule, job, due)))
        return;
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    if (due || frame->batch != FRAME_BATCH_WAITING ||
        cause_is_known(schedule->sources, job, frame->start.trigger, token))
        schedule_settle_files(schedule, token, is_handled(definition, due, frame->batch),
                              due && run_task_of_attempts(definition, due).status == LEDGER_OK);
    else
        list_batch(schedule, job, frame);
}

void triggers_on_file(struct schedule *schedule, const struct frame *frame)
{
    struct job *job = jobs_find_by_definition(schedule->jobs, &frame->start.definition);
    if (!job || !schedule->self->is_ready || !job->spec.has_event_trigger ||
        !schedule_can_claim(schedule, job) ||
        cause_trigger_kind(schedule->sources, job, frame->start.trigger) != DEFINITION_FILE)
        return;
    if (frame->batch == FRAME_BATCH_CANCELLED)
        cancel_batch(schedule, job, frame);
    else
        handle_batch(schedule, job, frame);
}

void triggers_on_dropped_files(struct schedule *schedule, const struct frame *frame)
{
    const struct hash *token = &frame->start.cause_record;
    struct job *job = jobs_find_by_definition(schedule->jobs, &frame->start.definition);
    if (!job || !schedule->self->is_ready)
        return;
    struct attempts_key key = cause_key(schedule->sources, job, frame->start.trigger, token);
    if (frame->start.cause == FRAME_FILE) // a stream's trigger is always the current one
        key.schedule_version = frame->dropped.schedule_version;
    const struct ledger_skip skip = {.count = 1, .status = LEDGER_MISSED, .reason = frame->reason};
    if (!find_run(job, token))
        schedule_write_skip(schedule, job, &key, 0, &skip);
    else if (schedule->self->storage != EVENT_STORAGE_FAILED)
        schedule_settle_files(schedule, token, true, true);
}

void triggers_on_watch(struct schedule *schedule, const struct frame *frame)
{
    struct job *job = jobs_find_by_definition(schedule->jobs, &frame->start.definition);
    const uint16_t trigger = frame->start.trigger;
    if (!job || trigger >= job->trigger_count || !jobs_set_warning(&job->triggers[trigger], frame->reason))
        return;
    const char *entry = frame->reason[0] ? frame->reason

                                         : REASON_CONST(LOG_WATCH_RECOVERED);
    event_log_announce(schedule->self, frame->reason[0] ? EFFECT_WARNING : EFFECT_INFO, job, NULL, entry);
}
