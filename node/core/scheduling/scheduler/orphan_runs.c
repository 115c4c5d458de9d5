#include "node/core/scheduling/scheduler/orphan_runs.h"

#include "crdt/job_table.h"
#include "crdt/table_job_merge.h"
#include "crdt/table_record.h"
#include "node/core/event.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/jobs/run/output_log.h"
#include "node/core/scheduling/scheduler/exit_policy.h"
#include "node/core/scheduling/scheduler/live_run_reports.h"
#include "node/core/scheduling/scheduler/queue_admission.h"
#include "node/core/scheduling/scheduler/run_events.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/occurrence_id.h"
#include "proto/base/arena.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/base/sorted_array.h"
#include "proto/local/runner_frame.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"

#include <stdlib.h>

static void forget_output(struct orphans *orphans)
{
    for (size_t i = 0; i < orphans->output_count; i++)
        free((uint8_t *)(uintptr_t)orphans->outputs[i].data.data);
    free(orphans->outputs);
    orphans->outputs = NULL;
    orphans->output_count = orphans->output_capacity = 0;
}

void orphans_hold_output(struct orphans *orphans, const struct event_output *output)
{
    struct event_output *kept = APPEND(orphans->outputs, orphans->output_count, orphans->output_capacity);
    *kept = *output;
    kept->data.data = output->data.size ? base_copy(output->data.data, output->data.size) : NULL;
}

void orphans_replay_output(struct schedule *schedule)
{
    for (size_t i = 0; i < schedule->orphans.output_count; i++)
        run_events_output(schedule, &schedule->orphans.outputs[i]);
    forget_output(&schedule->orphans);
}

void orphans_deinit(struct orphans *orphans)
{
    forget_output(orphans);
    for (size_t i = 0; i < orphans->count; i++)
        free((uint8_t *)(uintptr_t)orphans->items[i].data.data);
    free(orphans->items);
    *orphans = (struct orphans){0};
}

static bool is_held(const struct orphans *orphans, const struct frame *frame)
{
    for (size_t i = 0; i < orphans->count; i++)
        if (orphans->items[i].kind == frame->kind && run_id_equal(&orphans->items[i].run, &frame->run))
            return true;
    return false;
}

bool orphans_hold(struct schedule *schedule, const struct frame *frame)
{
    struct orphans *orphans = &schedule->orphans;
    const struct record_id definition = {frame->start.definition};
    if (schedule->self->now_ms - schedule->self->booted_ms >= ORPHANS_WAIT_MS ||
        table_find_record(&schedule->self->table, &definition))
        return false;
    if (is_held(orphans, frame)) // the runner repeats unacknowledged frames
        return true;
    if (orphans->count == ORPHANS_COUNT_MAX)
        return false;
    struct frame *kept = APPEND(orphans->items, orphans->count, orphans->capacity);
    *kept = *frame;
    kept->data.data = frame->data.size ? base_copy(frame->data.data, frame->data.size) : NULL;
    return true;
}

void orphans_on_checked(struct schedule *schedule, const struct frame *frame)
{
    const struct frame *held = FIND_BY(schedule->orphans.items, schedule->orphans.count, run, &frame->run);
    if (held)
        (void)!orphans_hold(schedule,
                            &(struct frame){.kind = FRAME_CHECKED, .run = held->run, .start = held->start});
}

void orphans_on_dropped(struct orphans *orphans, const struct event_output *output)
{
    struct frame *frame = FIND_BY(orphans->items, orphans->count, run, &output->run);
    if (frame)
        frame->consumed[output->stream - 1] = output->position + output->data.size;
}

void orphans_on_job(struct schedule *schedule, const struct job *job)
{
    struct orphans *orphans = &schedule->orphans;
    for (size_t i = 0; i < orphans->count;) {
        const struct frame frame = orphans->items[i];
        if (!hash_equal(&frame.start.definition, &job->spec.definition_id)) {
            i++;
            continue;
        }
        SORTED_REMOVE(orphans->items, orphans->count, i);
        run_events_frame(schedule, &frame);
        free((uint8_t *)(uintptr_t)frame.data.data);
    }
}

// Returns the definition record of the frame's run and writes its job's name, or returns NULL.
static const struct table_record *find_definition(const struct schedule *schedule, const struct frame *frame,
                                                  char ret_name[NAME_JOB_SIZE])
{
    const struct table_record *record =
        table_find_record(&schedule->self->table, &(struct record_id){frame->start.definition});
    if (!record || record->kind != TABLE_RECORD_DEFINITION)
        return NULL;
    table_job_get_name(record->job, ret_name);
    return record;
}

// Returns the attempt with this run id and the key of its occurrence, or NULL if the job has no such attempt.
static const struct attempt *find_attempt(const struct job *job, const struct run_id *id,
                                          struct attempts_key *ret_key)
{
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempt *attempt = attempts_find_attempt(&job->attempts.items[i], id);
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
    char name[NAME_JOB_SIZE];
    if (find_definition(schedule, frame, name))
        return jobs_find(schedule->jobs, name);
    struct attempts_key key;
    for (size_t i = 0; i < schedule->jobs->count; i++)
        if (find_attempt(schedule->jobs->items[i], &frame->run, &key))
            return schedule->jobs->items[i];
    return NULL;
}

// Reconstructs the key of a run's occurrence from its START frame, for a claim that is not in memory. The job
// may have been edited since the start, so the schedule version is found by comparing run ids. Returns false
// if the run belongs to none of the job's recent versions.
static bool find_key(const struct schedule *schedule, const struct job *job, const struct frame *frame,
                     struct attempts_key *ret_key)
{
    const struct frame_start *start = &frame->start;
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    const uint64_t newest = definition ? trigger_id_of(definition, start->trigger).schedule_version : 0;
    struct attempts_key key = {.trigger = start->trigger,
                               .target = start->targeted ? schedule->self->id : spread_target(start->task),
                               .due_ms = start->due_ms,
                               .cause = start->cause_record};
    for (uint64_t age = 0; age <= MIN_OF(newest, (uint64_t)ORPHANS_VERSION_COUNT_MAX); age++) {
        key.schedule_version = newest - age;
        const struct occurrence_id occurrence = jobs_occurrence_id(job, &key);
        const struct run_id id =
            run_id_of(&occurrence, &schedule->self->id, start->generation, start->attempt);
        if (run_id_equal(&id, &frame->run) || hash_equal(&job->spec.definition_id, &start->definition)) {
            *ret_key = key;
            return true;
        }
    }
    return false;
}

// Returns true if the attempt's known result already accounts for what the runner reports. A result that
// denies the start does not account for a command that ran.
static bool is_accounted_for(const struct attempt *attempt, const struct frame *frame)
{
    return attempt->status != LEDGER_OPEN && (attempt->has_started || !frame->started_ms);
}

// Recreates in memory the claim for a reported run if the claim never reached the disk. Otherwise the
// scheduler could claim and run the same due time again before this run's result is written.
static void restore_claim(const struct schedule *schedule, struct job *job, const struct attempts_key *key,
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
                                       .at_ms =
                                           frame->started_ms ? frame->started_ms : frame->result.ended_ms};
    attempts_claim(&job->attempts, &claim);
}

static struct run *add_run(struct schedule *schedule, struct job *job, const struct attempts_key *key,
                           const struct frame *frame)
{
    struct run *run = runs_add(schedule->runs, &frame->run, job);
    run->key = *key;
    run->root = cause_root(schedule->sources, job, key);
    run->attempt = frame->start.attempt;
    run->start = frame->start;
    run->command = frame->record;
    run->progress.state = ATTEMPT_RUNNING;
    run->started_ms = frame->started_ms;
    run->output_ended = frame->kind == FRAME_ENDED;
    admission_adopt(schedule, job, run);
    exit_policy_prepare(schedule, run);
    log_resume(schedule->runs, &run->log, frame->consumed);
    return run;
}

// Stops a run that is not adopted if it is a service, which would otherwise never end.
static void stop_if_service(struct schedule *schedule, const struct frame *frame)
{
    char name[NAME_JOB_SIZE];
    const struct table_record *record = find_definition(schedule, frame, name);
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct definition definition = table_record_as_definition(record, &arena);
    if (frame->kind == FRAME_RUNNING && definition_is_service(&definition))
        runs_signal(schedule->runs, &(struct run){.id = frame->run}, FRAME_TERM);
}

// Adopts a run whose job or schedule version is gone, by the definition that it started with. A restart does
// not load a deleted job, but its run still gets a result and a log. A service is stopped, and a new service
// of that name waits for its end.
static struct run *adopt_retired(struct schedule *schedule, const struct frame *frame)
{
    char name[NAME_JOB_SIZE];
    const struct table_record *record = find_definition(schedule, frame, name);
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct definition definition = table_record_as_definition(record, &arena);
    struct attempts_key key;
    if (!record)
        return NULL;
    struct job stand_in = {.name = name, .incarnation = record->incarnation, .former = &definition};
    if (!find_key(schedule, &stand_in, frame, &key)) {
        stop_if_service(schedule, frame);
        return NULL;
    }
    struct job *job = jobs_find_incarnation(schedule->jobs, name, record->incarnation);
    struct run *run = add_run(schedule, job ? job : &stand_in, &key, frame);
    if (job || !run->is_service || frame->kind != FRAME_RUNNING)
        return run;
    struct job *successor = jobs_find(schedule->jobs, name);
    runs_stop_service(schedule->runs, run, REASON_CONST(SERVICE_REMOVED));
    if (successor && successor->spec.is_service)
        live_reports_announce_predecessor(schedule, successor);
    return run;
}

struct run *orphans_adopt(struct schedule *schedule, const struct frame *frame)
{
    struct attempts_key key;
    struct job *job = find_job(schedule, frame);
    const struct attempt *attempt = job ? find_attempt(job, &frame->run, &key) : NULL;
    if (attempt && is_accounted_for(attempt, frame)) {
        stop_if_service(schedule, frame);
        return NULL;
    }
    if (!attempt && !(job && job->row && find_key(schedule, job, frame, &key)))
        return adopt_retired(schedule, frame);
    if (!attempt && !runs_is_future(schedule->runs, &key))
        restore_claim(schedule, job, &key, frame);
    struct run *run = add_run(schedule, job, &key, frame);
    if (frame->kind == FRAME_RUNNING)
        event_log_add(schedule->self, job, &run->key, REASON_LOG_ADOPTED);
    return run;
}

void orphans_discard(struct schedule *schedule, const struct frame *frame)
{
    struct attempts_key key;
    char run[2 * RUN_ID_SIZE + 1];
    const struct job *job = find_job(schedule, frame);
    hex_encode(frame->run.b, RUN_ID_SIZE, run);
    if (!job || !find_attempt(job, &frame->run, &key))
        event_log_add(schedule->self, NULL, NULL, REASON_LOG_RESULT_DISCARDED, run,
                      ledger_status_text(frame->result.status), frame->result.exit_code);
    runs_acknowledge(schedule->runs, &frame->run, 1);
}
