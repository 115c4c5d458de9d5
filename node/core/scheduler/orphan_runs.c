#include "node/core/scheduler/orphan_runs.h"

#include "crdt/table.h"
#include "crdt/table_job.h"
#include "crdt/table_record.h"
#include "node/core/event.h"
#include "node/core/job/jobs.h"
#include "node/core/job/event_log.h"
#include "node/ledger/attempts.h"
#include "node/core/run/output_log.h"
#include "node/core/run/local_runs.h"
#include "node/core/scheduler/admission.h"
#include "node/core/scheduler/exit_policy.h"
#include "node/core/scheduler/run_events.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/state/self.h"
#include "proto/base/bytes.h"
#include "proto/local/runner_frame.h"
#include "proto/base/ids.h"
#include "proto/record/ledger.h"
#include "proto/base/sorted.h"

#include <stdlib.h>

struct strays_output {
    struct event_output output;
    struct buffer data;
};

static void forget_output(struct strays *strays)
{
    for (size_t i = 0; i < strays->output_count; i++)
        buffer_deinit(&strays->outputs[i].data);
    free(strays->outputs);
    strays->outputs = NULL;
    strays->output_count = strays->output_capacity = 0;
}

void strays_hold_output(struct strays *strays, const struct event_output *output)
{
    struct strays_output *kept = APPEND(strays->outputs, strays->output_count, strays->output_capacity);
    *kept = (struct strays_output){.output = *output};
    buffer_add(&kept->data, output->data.data, output->data.size);
    kept->output.data = buffer_view(&kept->data);
}

void strays_replay_output(struct schedule *schedule)
{
    for (size_t i = 0; i < schedule->strays.output_count; i++)
        run_events_output(schedule, &schedule->strays.outputs[i].output);
    forget_output(&schedule->strays);
}

void strays_deinit(struct strays *strays)
{
    forget_output(strays);
    free(strays->items);
    *strays = (struct strays){0};
}

static bool is_held(const struct strays *strays, const struct frame *frame)
{
    for (size_t i = 0; i < strays->count; i++)
        if (strays->items[i].kind == frame->kind && run_id_equal(&strays->items[i].run, &frame->run))
            return true;
    return false;
}

bool strays_hold(struct schedule *schedule, const struct frame *frame)
{
    struct strays *strays = &schedule->strays;
    const struct record_id definition = {frame->start.definition};
    if (schedule->self->now_ms - schedule->self->booted_ms >= STRAYS_WAIT_MS ||
        table_find_record(&schedule->self->table, &definition))
        return false;
    if (is_held(strays, frame)) // the runner repeats unacknowledged frames
        return true;
    if (strays->count == STRAYS_COUNT_MAX)
        return false;
    struct frame *kept = APPEND(strays->items, strays->count, strays->capacity);
    *kept = *frame;
    kept->data = (struct bytes){0};
    return true;
}

void strays_on_job(struct schedule *schedule, const struct job *job)
{
    struct strays *strays = &schedule->strays;
    for (size_t i = 0; i < strays->count;) {
        const struct frame frame = strays->items[i];
        if (!hash_equal(&frame.start.definition, &job->spec.definition_id)) {
            i++;
            continue;
        }
        SORTED_REMOVE(strays->items, strays->count, i);
        run_events_frame(schedule, &frame);
    }
}

// Returns the job that a definition record belongs to, or NULL if the job is not in memory.
static struct job *job_of_record(const struct schedule *schedule, const struct table_record *record)
{
    const struct table_job_key key = table_job_get_key(record->job);
    char name[NAME_JOB_ROOM];
    name_join_job(key.namespace_name, key.name, name);
    return jobs_find(schedule->jobs, name);
}

// Returns the attempt with this run id and the key of its occurrence, or NULL if the job has no such attempt.
static const struct known_attempt *find_attempt(const struct job *job, const struct run_id *id,
                                                struct known_key *ret_key)
{
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct known_attempt *attempt = known_find_attempt(&job->attempts.items[i], id);
        if (attempt) {
            *ret_key = job->attempts.items[i].key;
            return attempt;
        }
    }
    return NULL;
}

// Returns the job of the run that the frame reports, or NULL. The frame's definition names the job. All jobs
// are searched only if this node does not have that definition, for example because the disk was full.
static struct job *find_job(const struct schedule *schedule, const struct frame *frame)
{
    const struct table_record *record =
        table_find_record(&schedule->self->table, &(struct record_id){frame->start.definition});
    if (record && record->kind == TABLE_RECORD_DEFINITION)
        return job_of_record(schedule, record);
    struct known_key key;
    for (size_t i = 0; i < schedule->jobs->count; i++)
        if (find_attempt(schedule->jobs->items[i], &frame->run, &key))
            return schedule->jobs->items[i];
    return NULL;
}

// Returns true if START names the job's current definition. For a run started early by a clock jump, whose
// result is discarded, any version will do.
static bool matches_job(const struct schedule *schedule, const struct job *job,
                        const struct frame_start *start)
{
    const struct known_key key = {.due_ms = start->due_ms, .cause = start->cause_record};
    if (!runs_is_future(schedule->runs, &key))
        return hash_equal(&job->spec.definition_id, &start->definition);
    const struct table_record *record =
        table_find_record(&schedule->self->table, &(struct record_id){start->definition});
    return record && record->job == job->row && record->life == job->life;
}

// Reconstructs the key of a run's occurrence from its START frame, for a claim that never reached the disk.
static struct known_key key_of_start(const struct schedule *schedule, const struct job *job,
                                     const struct frame_start *start)
{
    bool is_manual = start->trigger == FRAME_TRIGGER_MANUAL;
    return (struct known_key){.schedule_version = is_manual ? 0 : job->spec.schedule_version,
                              .trigger = start->trigger,
                              .target = start->targeted ? schedule->self->id : parts_target(start->part),
                              .due_ms = start->due_ms,
                              .cause = start->cause_record};
}

// Recreates in memory a claim that the disk lost, so that the due time is not claimed again before the result
// is written.
static void restore_claim(const struct schedule *schedule, struct job *job, const struct known_key *key,
                          const struct frame *frame)
{
    const struct ledger_claim claim = {.occurrence = jobs_occurrence(job, key),
                                       .run = frame->run,
                                       .executor = schedule->self->id,
                                       .executor_generation = frame->start.generation,
                                       .attempt = frame->start.attempt,
                                       .epoch = {.node = schedule->self->id},
                                       .definition = frame->start.definition,
                                       .count = 1,
                                       .at_ms = frame->started_ms};
    known_claim(&job->attempts, &claim);
}

struct run *strays_adopt(struct schedule *schedule, const struct frame *frame)
{
    struct known_key key;
    struct job *job = find_job(schedule, frame);
    if (!job)
        return NULL;
    const struct known_attempt *attempt = find_attempt(job, &frame->run, &key);
    if (attempt ? attempt->status != LEDGER_OPEN : !job->row || !matches_job(schedule, job, &frame->start))
        return NULL;
    if (!attempt) {
        key = key_of_start(schedule, job, &frame->start);
        if (!runs_is_future(schedule->runs, &key))
            restore_claim(schedule, job, &key, frame);
    }
    struct run *run = runs_add(schedule->runs, &frame->run, job);
    run->key = key;
    run->attempt = frame->start.attempt;
    run->start = frame->start;
    run->state = RUN_RUNNING;
    run->started_ms = frame->started_ms;
    run->output_ended = frame->kind == FRAME_ENDED;
    admission_adopt(schedule, job, run);
    ending_prepare(schedule, run);
    log_resume(schedule->runs, &run->log, frame->consumed);
    if (frame->kind == FRAME_RUNNING)
        story_add(schedule->self, job, &run->key, REASON_LOG_ADOPTED);
    return run;
}
