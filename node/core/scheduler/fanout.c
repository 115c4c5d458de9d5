#include "node/core/scheduler/fanout.h"

#include "crdt/directory_node.h"
#include "crdt/node_directory.h"
#include "node/core/job/executor_placement.h"
#include "node/core/job/jobs.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/run/local_runs.h"
#include "node/core/scheduler/failover_recovery.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/state/self.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/rollout_batches.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"

#include <stdlib.h>
#include <string.h>

static struct attempt *open_of(const struct job *job, const struct attempts_key *key)
{
    const struct attempts_row *due = attempts_find(&job->attempts, key);
    return due ? attempts_find_fanout(due) : NULL;
}

void fanout_begin(struct job *job, const struct attempts_key *key)
{
    const struct attempts_row *due = attempts_find(&job->attempts, key);
    for (size_t i = due ? due->attempt_count : 0; i-- > 0;) {
        struct attempt *attempt = &due->attempts[i];
        if (attempt->status == LEDGER_OPEN && node_id_equal(&attempt->executor, &job->ownership.epoch.node) &&
            ledger_epoch_compare(&attempt->epoch, &job->ownership.epoch) >= 0) {
            attempt->running = job->ownership.epoch;
            job->has_open_fanout = true;
            return;
        }
    }
}

static void claim_fanout(struct schedule *schedule, struct job *job, struct attempts_key key,
                         uint32_t attempt)
{
    const struct ledger_claim claim = schedule_claim_of(schedule, job, &key, attempt);
    schedule_write_claim(schedule, job, &claim);
    fanout_begin(job, &key);
}

bool fanout_resume(struct schedule *schedule, struct job *job, const struct attempts_row *due,
                   uint32_t attempt)
{
    bool has_begun = node_id_is_zero(&due->key.target) && !job->spec.is_per_node &&
                     (attempts_next_task(&job->attempts, &due->key, NULL) ||
                      (job->spec.fanout_kind && attempts_last_ended(due)));
    if (has_begun)
        claim_fanout(schedule, job, due->key, attempt);
    return has_begun;
}

// --- tasks still to start ---

struct task_item {
    struct node_id target;
    uint32_t attempt;
    bool is_offline;
    const char *name; // name of the task's node, or "" for any node
};

struct fanout {
    struct schedule *schedule;
    struct job *job;
    struct attempts_key key;
    struct spread parts;
    struct rollout rollout;
    struct task_item *rest; // owned
    size_t rest_count, rest_capacity;
    uint32_t count; // total number of tasks
};

static void add_if_new(struct fanout *fanout, struct task_item item)
{
    struct attempts_key key = fanout->key;
    key.target = item.target;
    const struct attempts_row *task = attempts_find(&fanout->job->attempts, &key);
    if (task && !rollout_must_repeat(jobs_definition(fanout->schedule->jobs, fanout->job),
                                     attempts_find(&fanout->job->attempts, &fanout->key), task))
        return;
    item.attempt = task ? attempts_last_attempt(task) + 1 : 1;
    fanout->count += !task;
    *APPEND(fanout->rest, fanout->rest_count, fanout->rest_capacity) = item;
}

// Compares tasks for start order: retries first, then by node name. Tasks for offline nodes come last, which
// gives those nodes time to come back.
static int by_start_order(const void *left, const void *right)
{
    const struct task_item *a = left, *b = right;
    if (a->is_offline != b->is_offline)
        return a->is_offline - b->is_offline;
    if ((a->attempt > 1) != (b->attempt > 1))
        return (b->attempt > 1) - (a->attempt > 1);
    int order = strcmp(a->name, b->name);
    return order ? order : memcmp(&a->target, &b->target, sizeof a->target);
}

// Lists the remaining tasks of a rolling run, one for each eligible node that was in the fleet when the run
// began.
static void list_nodes(struct fanout *fanout)
{
    const struct schedule *schedule = fanout->schedule;
    int64_t begun_ms = fanout->rollout.started_ms ? fanout->rollout.started_ms : INT64_MAX;
    for (const struct directory_node *node = NULL; (node = directory_next(&schedule->self->directory, node));)
        if (fleet_state_of(schedule->fleet, &node->id) != FLEET_LEFT &&
            !fleet_is_obsolete(schedule->fleet, node) && directory_node_joined_ms(node) <= begun_ms &&
            jobs_runs_on(schedule->jobs, fanout->job, &node->id) &&
            placement_allows(schedule->jobs, &fanout->key, &node->id))
            add_if_new(fanout,
                       (struct task_item){.target = node->id,
                                          .name = node->name,
                                          .is_offline = !fleet_is_counted(schedule->fleet, &node->id)});
    if (fanout->rest_count)
        qsort(fanout->rest, fanout->rest_count, sizeof *fanout->rest, by_start_order);
}

static void list_remaining(struct fanout *fanout)
{
    fanout->count = fanout->rollout.tasks.count;
    if (fanout->parts.kind == SPREAD_ROLLING)
        list_nodes(fanout);
    for (uint32_t i = 1; i <= fanout->parts.count; i++) {
        const struct spread_task place = {.number = (uint16_t)i, .count = (uint16_t)fanout->parts.count};
        add_if_new(fanout, (struct task_item){.target = spread_target(place), .name = ""});
    }
}

static void claim_tasks(struct fanout *fanout, size_t count)
{
    struct schedule *schedule = fanout->schedule;
    for (size_t i = 0; i < MIN_OF(count, fanout->rest_count); i++) {
        struct jobs_pending pending = {.key = fanout->key,
                                       .attempt = fanout->rest[i].attempt,
                                       .cause = FRAME_QUEUED,
                                       .start_ms = MAX_OF(schedule->self->wall_ms, fanout->key.due_ms)};
        pending.key.target = fanout->rest[i].target;
        if (fanout->rest[i].is_offline && !fanout->rest[0].is_offline)
            return;
        if (remote_dispatch_place(schedule, fanout->job, &pending))
            continue;
        pending.is_placed = true;
        schedule_attempt(schedule, fanout->job, &pending);
    }
}

// --- ending a fan-out run ---

// Returns the state of the run if it ends now, with `unrun` as the outcome of the tasks that never started.
static struct run_outcome final_state(const struct fanout *fanout, enum ledger_status unrun)
{
    struct run_outcome run = fanout->rollout.tasks;
    while (run.count < fanout->count)
        run_outcome_add(&run, (struct run_task){.status = unrun});
    return run;
}

static struct reason explain_counts(const struct fanout *fanout)
{
    const struct run_outcome run = final_state(fanout, LEDGER_SKIPPED);
    return run_outcome_explain(&run, fanout->parts.kind == SPREAD_SHARDS ? "shards"
                                     : fanout->parts.kind                ? "nodes"
                                                                         : "tasks");
}

static void end_fanout(struct fanout *fanout, enum ledger_status status, const char *note)
{
    struct reason reason = explain_counts(fanout);
    reason_append(&reason, note);
    const struct ledger_result result = {.status = status,
                                         .reason = reason.packed,
                                         .started_ms = fanout->rollout.started_ms,
                                         .ended_ms = fanout->rollout.claimed_ms};
    schedule_close_attempt(fanout->schedule, fanout->job, attempts_find(&fanout->job->attempts, &fanout->key),
                           open_of(fanout->job, &fanout->key), &result);
}

// Returns the status of the fan-out run as a whole, derived from those of its tasks. `unrun` is the status to
// use if some tasks were never started.
static enum ledger_status status_of(const struct fanout *fanout, enum ledger_status unrun)
{
    const struct run_outcome run = final_state(fanout, unrun);
    // A rollout that was stopped has a failed result already, and outcomes never fall.
    if (run.status != LEDGER_OK &&
        (run.failed_count || attempts_last_ended(attempts_find(&fanout->job->attempts, &fanout->key))))
        return LEDGER_FAILED;
    return run.count ? run.status : unrun;
}

static void stop_rollout(struct fanout *fanout)
{
    uint32_t attempt = open_of(fanout->job, &fanout->key)->number;
    bool can_resume = attempt < LIMIT_ATTEMPT_MAX;
    const struct reason note = reason_make(REASON_ROLLOUT_STOPPED, fanout->job->name);
    end_fanout(fanout, LEDGER_FAILED, can_resume ? note.packed : REASON_CONST(ROLLOUT_STOPPED_TOO_OFTEN));
    if (can_resume)
        claim_fanout(fanout->schedule, fanout->job, fanout->key, attempt + 1);
}

// Cancels all unfinished tasks of the fan-out run. The retry of a task that has just failed does not exist
// yet, so it is cancelled by the next call.
static void cancel_tasks(struct fanout *fanout)
{
    struct job *job = fanout->job;
    for (const struct attempts_row *task = NULL;
         (task = attempts_next_task(&job->attempts, &fanout->key, task));) {
        const struct attempt *ended = attempts_last_ended(task);
        const struct attempt *open = attempts_open_above(task, ended ? ended->number : 0);
        if (!open || task->skip != LEDGER_OPEN)
            continue;
        const struct run_id run = open->run;
        runs_cancel(fanout->schedule->runs, job->name, &run);
        schedule_cancel(fanout->schedule, job, &run);
    }
}

static bool is_other_begun(const struct fanout *fanout)
{
    const struct job *job = fanout->job;
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (attempts_find_fanout(due) && !rollout_is_stopped(due, jobs_resumed_ms(job)))
            return true;
    }
    return false;
}

// Returns the reason why the fan-out run may start no more tasks, or NULL if it may continue. One such reason
// is age, because the runner rejects due times that are more than a day old.
static const char *find_stop_reason(const struct fanout *fanout, bool is_stopped,
                                    enum ledger_status *ret_status)
{
    const struct schedule *schedule = fanout->schedule;
    const struct job *job = fanout->job;
    bool has_time = fanout->key.due_ms && hash_is_zero(&fanout->key.cause);
    int64_t since_ms = has_time ? fanout->key.due_ms : fanout->rollout.started_ms;
    *ret_status = LEDGER_SKIPPED;
    if (!job->spec.fanout_kind || (fanout->key.trigger != OCCURRENCE_RUN_REQUEST &&
                                   fanout->key.schedule_version != job->spec.schedule_version))
        return REASON_CONST(FANOUT_SCHEDULE_CHANGED);
    if (is_stopped && is_other_begun(fanout))
        return REASON_CONST(FANOUT_SUPERSEDED);
    *ret_status = LEDGER_MISSED;
    if (fanout->count - fanout->rest_count >= SPREAD_COUNT_MAX)
        return REASON_CONST(FANOUT_TOO_MANY_NODES);
    if (schedule->self->wall_ms > start_time_limit_ms(schedule->jobs, job, &fanout->key))
        return REASON_CONST(FANOUT_TOTAL_LIMIT);
    if (fanout->rollout.started_ms && schedule->self->wall_ms > since_ms + DEFINITION_WAIT_LIMIT_MS_MAX)
        return REASON_CONST(FANOUT_TOO_LONG);
    return NULL;
}

static void advance_rollout(struct fanout *fanout, const struct attempts_row *due)
{
    const struct rollout *rollout = &fanout->rollout;
    const struct attempt *stopped = attempts_last_ended(due);
    int64_t wall_ms = fanout->schedule->self->wall_ms;
    int64_t next_ms = rollout->ended_ms ? rollout->ended_ms + (int64_t)fanout->parts.wait_ms : 0;
    if (rollout_must_stop(rollout, &fanout->parts, fanout->count))
        stop_rollout(fanout);
    else if ((!fanout->parts.wait_ms || wall_ms >= next_ms) && (!stopped || wall_ms > stopped->ended_ms))
        claim_tasks(fanout, rollout_batch_count(rollout, &fanout->parts, fanout->count));
}

static void step_fanout(struct fanout *fanout, const struct attempts_row *due, bool is_cancelled)
{
    bool is_stopped = rollout_is_stopped(due, jobs_resumed_ms(fanout->job));
    enum ledger_status unrun;
    const char *why = find_stop_reason(fanout, is_stopped, &unrun);
    bool has_more = fanout->rest_count && !why && !is_cancelled;
    if (has_more && fanout->parts.kind != SPREAD_ROLLING)
        claim_tasks(fanout, fanout->rest_count);
    else if (fanout->rollout.tasks.open_count)
        return;
    else if (is_cancelled)
        end_fanout(fanout, status_of(fanout, LEDGER_CANCELLED), REASON_CONST(FANOUT_CANCELLED));
    else if (!has_more)
        end_fanout(fanout, status_of(fanout, unrun), fanout->rest_count ? why : "");
    else if (!is_stopped && !fanout->job->suspension)
        advance_rollout(fanout, due);
}

// Returns true if the run has tasks but none matches the job's current fan-out settings.
static bool is_reshaped(const struct fanout *fanout)
{
    const struct attempts_row *task = NULL;
    bool has_tasks = false;
    while ((task = attempts_next_task(&fanout->job->attempts, &fanout->key, task))) {
        if (fanout->parts.kind && spread_task_of(&task->key.target).count == fanout->parts.count)
            return false;
        has_tasks = true;
    }
    return has_tasks;
}

// Returns true if the run was started as a rolling run, with one task per node, but the job has since been
// changed to another kind. The job's owner would then never receive the results of those tasks.
static bool was_rolling(const struct fanout *fanout)
{
    const struct attempts_row *task = attempts_next_task(&fanout->job->attempts, &fanout->key, NULL);
    return task && !jobs_is_task(fanout->job, &task->key.target);
}

static void advance(struct schedule *schedule, struct job *job, struct attempts_key key)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    const struct attempts_row *due = attempts_find(&job->attempts, &key);
    struct fanout fanout = {.schedule = schedule,
                            .job = job,
                            .key = key,
                            .parts = definition->fanout,
                            .rollout = rollout_of(&job->attempts, definition, due)};
    bool is_cancelled =
        open_of(job, &key)->is_cancelled ||
        (fanout.rollout.started_ms && recovery_is_cancelled(schedule, job, due, fanout.rollout.started_ms));
    if (is_cancelled)
        cancel_tasks(&fanout);
    if (is_reshaped(&fanout)) // the fan-out settings changed, so start no further tasks
        fanout.parts = (struct spread){0};
    if (fanout.rollout.tasks.open_count && fanout.parts.kind == SPREAD_ROLLING)
        return;
    list_remaining(&fanout);
    if (was_rolling(&fanout))
        end_fanout(&fanout, fanout.rollout.tasks.failed_count ? LEDGER_FAILED : LEDGER_SKIPPED,
                   REASON_CONST(ROLLOUT_REMOVED));
    else
        step_fanout(&fanout, attempts_find(&job->attempts, &key), is_cancelled);
    free(fanout.rest);
}

// Claims the next tasks of the job's fan-out runs, and ends the runs that have none left. Tasks sort after
// their run in the attempt table, so adding them does not disturb the iteration.
void fanout_advance(struct schedule *schedule, struct job *job)
{
    if (!job->has_open_fanout || !schedule_can_claim(schedule, job))
        return;
    bool has_fanouts = false;
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (!attempts_find_fanout(due))
            continue;
        has_fanouts = true;
        advance(schedule, job, due->key);
    }
    job->has_open_fanout = has_fanouts;
    schedule_job(schedule, job);
}

void fanout_abandon(struct schedule *schedule, struct job *job, const char *reason)
{
    const struct ledger_result result = {.status = LEDGER_SKIPPED, .reason = reason};
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (attempts_find_fanout(due))
            schedule_close_attempt(schedule, job, due, attempts_find_fanout(due), &result);
    }
}
