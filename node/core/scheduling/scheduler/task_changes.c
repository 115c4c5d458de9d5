#include "node/core/scheduling/scheduler/task_changes.h"

#include <stdlib.h>
#include <string.h>

#include "crdt/job_table.h"
#include "crdt/permission_check.h"
#include "crdt/scope_match.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/scheduler/schedule.h"

#define MODULE task_changes

enum { REVIEW_MS = 60 * 1000 }; // no event says that a request has expired or become void
enum { MANY_RECORD_COUNT = 4 * SPREAD_COUNT_MAX, REST_MS = 100 }; // more than changes of each task would need

struct change {
    const struct table_record *record;
    struct task_change tasks;
};

struct changes {
    struct change *items; // owned
    size_t count, capacity;
    size_t record_count; // that were read
    int64_t until_ms;    // Unix time at which the first pause ends, or of the next review
};

static void list_pauses(const struct job *job, int64_t wall_ms, struct changes *changes)
{
    for (const struct table_record *record = NULL; (record = table_job_next_record(job->row, record));) {
        changes->record_count++;
        if (record->kind != TABLE_RECORD_RESUME || !record->is_live)
            continue;
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct pause pause;
        table_record_pause(record, &arena, &pause);
        const bool has_ended = pause.until_ms && pause.until_ms <= wall_ms;
        if (pause.until_ms && !has_ended)
            changes->until_ms = MIN_OF(changes->until_ms, pause.until_ms);
        if (pause.tasks.kind == TASK_CHANGE_RESUME || (pause.tasks.kind == TASK_CHANGE_PAUSE && !has_ended))
            *APPEND(changes->items, changes->count, changes->capacity) = (struct change){record, pause.tasks};
    }
}

// The job table has checked only the permission `trigger`.
static bool may_set_priority(const struct self *self, const struct table_run_request *row)
{
    const struct node_id signer = table_record_signer(row->record);
    const struct scope *scope = permission_find_scope(&self->authority, &signer);
    const uint32_t priority = row->body.tasks.priority;
    return scope && priority <= 100 && scope_has_action(scope, SCOPE_DEFINE) &&
           scope_has_priority(scope, priority);
}

static void list_requests(const struct self *self, const struct job *job, struct changes *changes)
{
    for (const struct table_run_request *row = NULL;
         (row = table_next_request_of(&self->table, job->name, RUN_REQUEST_CANCEL, row));) {
        const struct task_change tasks = row->body.tasks;
        changes->record_count++;
        if (table_run_request_is_denied(row) || row->body.incarnation != job->incarnation)
            continue;
        if (tasks.kind == TASK_CHANGE_CANCEL ||
            (tasks.kind == TASK_CHANGE_PRIORITY && may_set_priority(self, row)))
            *APPEND(changes->items, changes->count, changes->capacity) = (struct change){row->record, tasks};
    }
}

static int oldest_first(const void *a, const void *b)
{
    return table_record_compare(((const struct change *)b)->record, ((const struct change *)a)->record);
}

static void apply(const struct task_change *change, struct jobs_task_state states[SPREAD_COUNT_MAX])
{
    for (uint32_t i = change->first - 1; i < change->last && i < SPREAD_COUNT_MAX; i++) {
        if (change->kind == TASK_CHANGE_PRIORITY) {
            states[i].has_priority = true;
            states[i].priority = (uint8_t)change->priority;
        } else if (change->kind == TASK_CHANGE_CANCEL) {
            states[i].is_cancelled = true;
        } else {
            states[i].is_paused = change->kind == TASK_CHANGE_PAUSE;
        }
    }
}

// The owner stops these tasks too, but a chunk may have none.
static void stop_cancelled(struct runs *runs, const struct job *job)
{
    for (size_t i = 0; job->run_count && i < runs->count; i++) {
        const struct run *run = runs->items[i];
        const size_t place = spread_task_of(&run->key.target).number;
        if (place && !run->is_cancelled && run->incarnation == job->incarnation &&
            strcmp(run->job, job->name) == 0 && jobs_task_state(job, place).is_cancelled)
            runs_cancel(runs, job->name, &run->id, 0);
    }
}

void task_changes_apply(struct schedule *schedule, struct job *job)
{
    struct changes changes = {.until_ms = schedule->self->wall_ms + REVIEW_MS};
    if (!job->row || job->spec.fanout_kind != SPREAD_TASKS)
        return;
    list_pauses(job, schedule->self->wall_ms, &changes);
    list_requests(schedule->self, job, &changes);
    OWN(job, task_states_until_ms) = changes.until_ms;
    OWN(job, task_states_generation) = schedule->self->table.generation;
    OWN(job, task_states_rest_ms) =
        changes.record_count > MANY_RECORD_COUNT ? schedule->self->now_ms + REST_MS : 0;
    if (!changes.count && !job->task_states)
        return;
    struct jobs_task_state states[SPREAD_COUNT_MAX] = {0};
    if (changes.count)
        qsort(changes.items, changes.count, sizeof *changes.items, oldest_first);
    for (size_t i = 0; i < changes.count; i++)
        apply(&changes.items[i].tasks, states);
    free(changes.items);
    if (job->task_states && memcmp(job->task_states, states, sizeof states) == 0)
        return;
    free(job->task_states);
    OWN(job, task_states) = base_copy(states, sizeof states);
    if (!schedule->self->is_ready)
        return;
    stop_cancelled(schedule->runs, job);
    // The tasks enter the queue again with their new priority, unless they are held.
    jobs_leave_queue_all(schedule->jobs, job);
    task_backlog_invalidate(schedule, job);
    schedule_job(schedule, job);
}

void task_changes_on_request(struct schedule *schedule, struct job *job)
{
    QUARANTINE_TEST_POINT(&schedule->self->quarantine, "tasks");
    if (job->task_states_generation == schedule->self->table.generation)
        return;
    if (schedule->self->now_ms >= job->task_states_rest_ms) {
        task_changes_apply(schedule, job);
    } else {
        OWN(job, task_states_until_ms) = 0;
        jobs_wake(schedule->jobs, job);
    }
}

void task_changes_maintain(struct schedule *schedule, struct job *job)
{
    const int64_t left_ms = job->task_states_until_ms - schedule->self->wall_ms;
    if (left_ms <= 0 || left_ms > REVIEW_MS) // the clock may have jumped back
        task_changes_apply(schedule, job);
}
