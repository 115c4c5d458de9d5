#include "node/core/scheduling/scheduler/fanout.h"

#include "crdt/directory_node.h"
#include "crdt/event_set.h"
#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "crdt/permission_check.h"
#include "node/calendar/due_times.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/content/task_index.h"
#include "node/core/jobs/job/blackout_state.h"
#include "node/core/jobs/job/executor_placement.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_view_cache.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/scheduler/concurrency_policy.h"
#include "node/core/scheduling/scheduler/failover_recovery.h"
#include "node/core/scheduling/scheduler/item_lists.h"
#include "node/core/scheduling/scheduler/roll_call.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/scheduler/silent_nodes.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/rollout_batches.h"
#include "node/ledger/rollout_plan.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/transient_job.h"

#include <stdlib.h>

#define MODULE fanout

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
            OWN(job, has_open_fanout) = true;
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
    bool has_begun =
        run_target_of(&due->key.target) == RUN_ANY_NODE && !job->spec.is_per_node &&
        (attempts_next_task(&job->attempts, &due->key, NULL) || job->spec.fanout_kind == SPREAD_TASKS ||
         (job->spec.fanout_kind && attempts_last_ended(due)));
    if (has_begun)
        claim_fanout(schedule, job, due->key, attempt);
    return has_begun;
}

// --- tasks still to start ---

struct fanout {
    struct schedule *schedule;
    struct job *job;
    struct attempts_key key;
    const struct definition *version; // the definition that the run follows, or NULL if it cannot continue
    struct spread parts;
    bool has_items; // that version has `each`
    struct rollout rollout;
    int64_t resumed_ms;     // see find_resumed_ms()
    struct plan_turn *rest; // owned
    size_t rest_count, rest_capacity;
    uint32_t count;         // total number of tasks
    uint32_t removed_count; // those of them whose nodes a rolling run has lost before their turn
    uint32_t free_count;    // numbered tasks that may be claimed now
};

static const struct attempts_row *row_of(const struct fanout *fanout)
{
    return attempts_find(&fanout->job->attempts, &fanout->key);
}

static void add_if_new(struct fanout *fanout, struct plan_turn item)
{
    struct attempts_key key = fanout->key;
    key.target = item.target;
    if (placement_is_done(fanout->schedule->jobs, &key, &key.target))
        return;
    const struct attempts_row *task = attempts_find(&fanout->job->attempts, &key);
    if (task && !rollout_must_repeat(jobs_definition(fanout->schedule->jobs, fanout->job), row_of(fanout),
                                     task, fanout->resumed_ms))
        return;
    item.attempt = task ? attempts_last_attempt(task) + 1 : 1;
    fanout->count += !task;
    *APPEND(fanout->rest, fanout->rest_count, fanout->rest_capacity) = item;
}

// Returns true if the node is offline, or has only just returned and may still lack the records for its task.
static bool is_absent(const struct fanout *fanout, const struct node_id *id)
{
    const struct owner_view_node *node = owner_view_find(owner_view_get(fanout->schedule->jobs), id);
    return !node || (rollout_awaits_nodes(row_of(fanout)) &&
                     (node->is_returning || !(node->takes_work || fanout->job->spec.ignores_drain)));
}

// Returns true if the run's version selects the node now, and did at the wall time `begun_ms`.
static bool is_selected(const struct fanout *fanout, const struct directory_node *node, int64_t begun_ms)
{
    const struct definition *version =
        fanout->version ? fanout->version : jobs_definition(fanout->schedule->jobs, fanout->job);
    const struct directory_node then = directory_node_at(node, begun_ms);
    return directory_node_is_selected(node, version) && directory_node_is_selected(&then, version);
}

// Lists the remaining tasks of a rolling run, one for each eligible node that was in the fleet when the run
// began.
static void list_nodes(struct fanout *fanout)
{
    const struct schedule *schedule = fanout->schedule;
    const struct jobs_reach reach = jobs_reach_of(schedule->jobs, fanout->job);
    int64_t begun_ms = fanout->rollout.started_ms ? fanout->rollout.started_ms : INT64_MAX;
    for (const struct directory_node *node = NULL; (node = directory_next(&schedule->self->directory, node));)
        if (fleet_state_of(schedule->fleet, &node->id) != FLEET_LEFT &&
            !fleet_is_obsolete(schedule->fleet, node) && directory_node_joined_ms(node) <= begun_ms &&
            jobs_reaches(&reach, node) && is_selected(fanout, node, begun_ms) &&
            placement_allows(schedule->jobs, &fanout->key, &node->id))
            add_if_new(fanout, (struct plan_turn){.target = node->id,
                                                  .name = node->name,
                                                  .may_sleep = fleet_may_sleep(schedule->fleet, &node->id),
                                                  .is_offline = is_absent(fanout, &node->id)});
    // A node that is no longer listed has missed the run, so a typo in a label cannot make that run `ok`.
    const uint32_t owed_count = rollout_node_count(row_of(fanout), &fanout->rollout);
    fanout->removed_count = owed_count - MIN_OF(owed_count, fanout->count);
    fanout->count += fanout->removed_count;
    plan_sort(fanout->rest, fanout->rest_count);
}

// Lists the numbered tasks still to start. While some are open, it stops at those that can be claimed now.
static void list_numbers(struct fanout *fanout)
{
    const struct attempt_table *table = &fanout->job->attempts;
    const size_t limit = fanout->rollout.tasks.open_count ? fanout->free_count : SIZE_MAX;
    const struct attempts_row *known = attempts_next_task(table, &fanout->key, NULL);
    for (uint16_t i = 1; i <= fanout->parts.count && fanout->rest_count < limit; i++) {
        const struct node_id target = spread_target((struct spread_task){i, (uint16_t)fanout->parts.count});
        if (fanout->has_items && known && node_id_equal(&known->key.target, &target)) // saves a search
            known = attempts_next_task(table, &fanout->key, known);
        else
            add_if_new(fanout, (struct plan_turn){.target = target, .name = ""});
    }
}

static void list_remaining(struct fanout *fanout)
{
    fanout->count = fanout->rollout.tasks.count;
    if (fanout->parts.kind == SPREAD_TASKS) { // task_backlog.h lists them
        fanout->count = MAX_OF(fanout->count, fanout->parts.count);
        return;
    }
    if (fanout->parts.kind == SPREAD_ROLLING)
        list_nodes(fanout);
    else
        list_numbers(fanout);
}

static void claim_tasks(struct fanout *fanout, size_t count)
{
    struct schedule *schedule = fanout->schedule;
    for (size_t i = 0; i < count; i++) {
        struct jobs_pending pending = {.key = fanout->key,
                                       .attempt = fanout->rest[i].attempt,
                                       .cause = FRAME_QUEUED,
                                       .start_ms = MAX_OF(schedule->self->wall_ms, fanout->key.due_ms)};
        pending.key.target = fanout->rest[i].target;
        const enum remote_dispatch_place place = remote_dispatch_place(schedule, fanout->job, &pending);
        if (place == REMOTE_DISPATCH_GONE)
            continue;
        pending.is_placed = place == REMOTE_DISPATCH_HERE;
        schedule_attempt(schedule, fanout->job, &pending);
    }
}

static void advance_all(void *context, struct timeout *timer)
{
    struct schedule *schedule = context;
    (void)timer;
    JOBS_FOR_EACH (i, schedule->jobs)
        if (schedule->jobs->items[i]->spec.fanout_kind == SPREAD_ROLLING ||
            schedule->jobs->items[i]->spec.has_each)
            fanout_advance(schedule, schedule->jobs->items[i]);
}

void fanout_on_result(struct schedule *schedule, const struct job *job, const struct attempts_key *ended)
{
    struct self *self = schedule->self;
    if (job->has_open_fanout && timer_expiry_ms(&self->timers, &schedule->roll_call_timer) > self->now_ms &&
        !rollout_awaits_others(&job->attempts, jobs_definition(schedule->jobs, job), ended))
        timer_start(&self->timers, &schedule->roll_call_timer, self->now_ms, advance_all, schedule);
}

// Replaces the claim of the run's attempt `open`, unless an earlier process has made that.
static void claim_again(struct fanout *fanout, struct ledger_claim claim, const struct attempt *open)
{
    claim.at_ms = MAX_OF(claim.at_ms, open->definition_ms + 1);
    if (run_id_equal(&claim.run, &open->run))
        schedule_write_claim(fanout->schedule, fanout->job, &claim);
}

static void store_node_count(struct fanout *fanout)
{
    const struct attempt *open = open_of(fanout->job, &fanout->key);
    struct ledger_claim claim = schedule_claim_of(fanout->schedule, fanout->job, &fanout->key, open->number);
    claim.definition = open->definition;
    claim.node_count = fanout->count;
    if (claim.node_count != open->node_count)
        claim_again(fanout, claim, open);
}

// Claims a rollout's next `count` tasks, except those of nodes that are offline or miss the roll call.
static void claim_batch(struct fanout *fanout, size_t count)
{
    struct schedule *schedule = fanout->schedule;
    struct roll_call call = {0};
    size_t called = 0, present = 0;
    while (called < MIN_OF(count, fanout->rest_count) && !fanout->rest[called].is_offline)
        roll_call_add(&call, schedule->net, &fanout->rest[called++].target);
    const uint64_t next_ms = roll_call_next_ms(&call, schedule->self->now_ms);
    if (next_ms) {
        timer_start(&schedule->self->timers, &schedule->roll_call_timer, next_ms, advance_all, schedule);
        return;
    }
    for (size_t i = 0; i < called; i++)
        if (roll_call_consume(schedule->net, &fanout->rest[i].target))
            fanout->rest[present++] = fanout->rest[i];
    if (present && rollout_may_change(&fanout->rollout))
        store_node_count(fanout);
    claim_tasks(fanout, present);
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
    return run_outcome_explain(&run, fanout->has_items                                          ? "items"
                                     : fanout->parts.kind == SPREAD_SHARDS                      ? "shards"
                                     : fanout->parts.kind && fanout->parts.kind != SPREAD_TASKS ? "nodes"
                                                                                                : "tasks");
}

static void write_result(struct fanout *fanout, enum ledger_status status, const char *reason)
{
    struct reason noted = {0};
    reason_append(&noted, reason);
    const struct ledger_result result = {.status = status,
                                         .reason = noted.packed,
                                         .files = task_index_store_row(&fanout->schedule->ledger->contents,
                                                                       fanout->job, row_of(fanout), &noted),
                                         .started_ms = fanout->rollout.started_ms,
                                         .ended_ms = fanout->rollout.claimed_ms};
    schedule_close_attempt(fanout->schedule, fanout->job, attempts_find(&fanout->job->attempts, &fanout->key),
                           open_of(fanout->job, &fanout->key), &result);
}

static void end_fanout(struct fanout *fanout, enum ledger_status status, const char *note)
{
    struct reason reason = explain_counts(fanout);
    reason_append(&reason, note);
    if (fanout->removed_count && !note[0])
        reason_append(&reason, reason_make(REASON_ROLLOUT_NODES_REMOVED, fanout->removed_count).packed);
    if (status == LEDGER_OK && lists_are_mixed(fanout->job, &fanout->key))
        write_result(fanout, LEDGER_FAILED, REASON_CONST(LIST_CHANGED));
    else
        write_result(fanout, status, reason.packed);
}

// Returns the status of the fan-out run as a whole, derived from those of its tasks. `unrun` is the status to
// use if some tasks were never started.
static enum ledger_status status_of(const struct fanout *fanout, enum ledger_status unrun)
{
    const struct run_outcome run = final_state(fanout, unrun);
    // A rollout that was stopped has a failed result already, and outcomes never fall.
    if (run.status != LEDGER_OK && (run.failed_count || rollout_last_stop(row_of(fanout))))
        return LEDGER_FAILED;
    return run.count ? run.status : unrun;
}

static void stop_rollout(struct fanout *fanout, const char *cause)
{
    uint32_t attempt = open_of(fanout->job, &fanout->key)->number;
    bool can_resume = attempt < LIMIT_ATTEMPT_MAX;
    struct reason note = {0};
    reason_append(&note, cause);
    reason_append(&note, can_resume ? reason_make(REASON_ROLLOUT_STOPPED, fanout->job->name).packed
                                    : REASON_CONST(ROLLOUT_STOPPED_TOO_OFTEN));
    end_fanout(fanout, LEDGER_FAILED, note.packed);
    if (can_resume)
        claim_fanout(fanout->schedule, fanout->job, fanout->key, attempt + 1);
}

// Cancels a task unless it has ended. The retry of a task that has just failed does not exist yet, so it is
// cancelled by the next call.
static void cancel_task(struct fanout *fanout, const struct attempts_row *task)
{
    const struct attempt *ended = attempts_last_ended(task);
    const struct attempt *open = attempts_open_above(task, ended ? ended->number : 0);
    if (!open || open->is_cancelled || task->skip != LEDGER_OPEN)
        return;
    const struct run_id run = open->run;
    runs_cancel(fanout->schedule->runs, fanout->job->name, &run, 0);
    schedule_cancel(fanout->schedule, fanout->job, &run);
}

static void cancel_tasks(struct fanout *fanout)
{
    for (const struct attempts_row *task = NULL;
         (task = attempts_next_task(&fanout->job->attempts, &fanout->key, task));)
        cancel_task(fanout, task);
}

// Cancels the tasks of a chunk that an operator has named. A skip record counts only after a claim.
static void cancel_named_tasks(struct fanout *fanout, uint16_t count)
{
    struct job *job = fanout->job;
    struct attempts_key key = fanout->key;
    for (uint16_t place = 1; job->task_states && place <= count; place++) {
        if (!jobs_task_state(job, place).is_cancelled)
            continue;
        key.target = spread_target((struct spread_task){place, count});
        if (!attempts_find(&job->attempts, &key))
            schedule_attempt(fanout->schedule, job, &(struct jobs_pending){.key = key, .attempt = 1});
        cancel_task(fanout, attempts_find(&job->attempts, &key));
    }
}

// Returns true if another run makes an idle rollout obsolete. For a stopped rollout that is any run in
// progress. For one that waits for offline nodes it is any later run that has begun and covers those nodes.
static bool is_superseded(const struct fanout *fanout)
{
    const struct job *job = fanout->job;
    const struct attempts_row *own = row_of(fanout);
    const int64_t resumed_ms = jobs_resumed_ms(job);
    for (size_t i = 0; rollout_is_idle(own, resumed_ms) && i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (!rollout_awaits_nodes(own)) {
            if (attempts_find_fanout(due) && !rollout_is_idle(due, resumed_ms))
                return true;
        } else if (run_target_of(&due->key.target) == RUN_ANY_NODE &&
                   attempts_first_claimed_ms(due) > attempts_first_claimed_ms(own) &&
                   (attempts_find_fanout(due) || attempts_last_ended(due))) {
            bool covers = true;
            for (size_t k = 0; k < fanout->rest_count; k++)
                covers &= placement_allows(fanout->schedule->jobs, &due->key, &fanout->rest[k].target);
            if (covers)
                return true;
        }
    }
    return false;
}

// Returns the wall time after which the run may start no more tasks, because the runner would reject them.
// Any run has 23 h. A rollout lasts until its event expires, 23 h beyond its run request or until its
// trigger's next due time. A batch lasts as long as its run request.
static int64_t deadline_ms(const struct fanout *fanout)
{
    const struct self *self = fanout->schedule->self;
    const struct job *job = fanout->job;
    const struct attempts_key *key = &fanout->key;
    const bool has_time = run_kind_of_key(key) == RUN_CALENDAR;
    const int64_t begun_ms = fanout->rollout.started_ms            ? fanout->rollout.started_ms
                             : attempts_last_ended(row_of(fanout)) ? attempts_first_claimed_ms(row_of(fanout))
                                                                   : self->wall_ms;
    int64_t until_ms = (has_time ? key->due_ms : begun_ms) + DEFINITION_WAIT_LIMIT_MS_MAX, next_ms;
    const struct table_run_request *request = key->trigger == OCCURRENCE_RUN_REQUEST
                                                  ? jobs_find_request(fanout->schedule->jobs, &key->cause)
                                                  : NULL;
    if (fanout->parts.kind == SPREAD_TASKS)
        return request ? request->body.not_after_ms : until_ms;
    if (fanout->parts.kind != SPREAD_ROLLING || !fanout->version)
        return fanout->rollout.started_ms ? until_ms : INT64_MAX;
    const struct event_set_item *event = event_set_find(&self->events, &key->cause);
    if (event)
        return rollout_awaits_nodes(row_of(fanout)) ? event->expires_ms : MAX_OF(event->expires_ms, until_ms);
    // `exec --within` says for how long offline nodes may return
    if (request && transient_is_job(job->name) && rollout_awaits_nodes(row_of(fanout)))
        return request->body.not_after_ms;
    if (request)
        return request->body.not_after_ms + DEFINITION_WAIT_LIMIT_MS_MAX;
    if (run_kind_of_key(key) == RUN_EVENT &&
        trigger_by_number(fanout->version, key->trigger)->kind == DEFINITION_EVENT)
        return MIN_OF(until_ms, self->wall_ms - 1); // the event has expired
    if (has_time && key->trigger < job->trigger_count && run_version_is_of_schedule(job, key) &&
        job->triggers[key->trigger].compiled) {
        if (!due_next(job->triggers[key->trigger].compiled, key->due_ms, &next_ms))
            next_ms = INT64_MAX;
        until_ms = MAX_OF(until_ms, MIN_OF(next_ms, key->due_ms + LIMIT_ROLLOUT_MS_MAX));
    }
    return MIN_OF(until_ms, start_time_deadline_ms(fanout->schedule->jobs, job, key));
}

// Returns the reason why the fan-out run may start no more tasks, or an empty one if it may continue.
static struct reason find_stop_reason(const struct fanout *fanout)
{
    const struct schedule *schedule = fanout->schedule;
    if (!fanout->version)
        return reason_make(REASON_VERSION_UNUSABLE);
    if (is_superseded(fanout))
        return reason_make(REASON_FANOUT_SUPERSEDED);
    if (schedule->self->wall_ms > start_time_limit_ms(schedule->jobs, fanout->job, &fanout->key))
        return reason_make(REASON_FANOUT_TOTAL_LIMIT);
    if (schedule->self->wall_ms > deadline_ms(fanout))
        return reason_make(REASON_FANOUT_TOO_LONG, deadline_ms(fanout));
    return (struct reason){0};
}

// Records that the rollout waits for a silent node, unless its last result says so.
static void stop_for_node(struct fanout *fanout, const struct node_id *node)
{
    if (!rollout_is_stopped(row_of(fanout), fanout->resumed_ms) ||
        fanout->rollout.claimed_ms > attempts_last_ended(row_of(fanout))->ended_ms)
        stop_rollout(
            fanout,
            reason_make(REASON_ROLLOUT_NODE_DIED, fleet_node_name(fanout->schedule->fleet, node)).packed);
}

// Gives a rollout whose remaining nodes are all offline an interim result, and claims the attempt under which
// it continues when they return.
static void await_nodes(struct fanout *fanout)
{
    const struct run_outcome *tasks = &fanout->rollout.tasks;
    const uint32_t attempt = open_of(fanout->job, &fanout->key)->number;
    const struct reason reason =
        reason_make(REASON_ROLLOUT_AWAITS_NODES, tasks->ok_count, fanout->count, fanout->rest[0].name,
                    fanout->rest_count - 1, deadline_ms(fanout));
    if (attempt == LIMIT_ATTEMPT_MAX) {
        end_fanout(fanout, status_of(fanout, LEDGER_MISSED), REASON_CONST(ROLLOUT_STOPPED_TOO_OFTEN));
        return;
    }
    write_result(fanout, status_of(fanout, LEDGER_MISSED), reason.packed);
    claim_fanout(fanout->schedule, fanout->job, fanout->key, attempt + 1);
}

static bool is_in_blackout(const struct job *job, int64_t at_ms)
{
    for (size_t i = 0; i < job->trigger_count; i++)
        if (blackout_event_end_ms(&job->triggers[i], at_ms))
            return true;
    return blackout_explain(job, at_ms).packed[0];
}

// Says where each node of a rolling run stands. Its open tasks must all be on offline nodes. A finished node
// may be offline during the pause between two stages, as for a reboot.
static struct plan plan_rollout(const struct fanout *fanout, bool is_pausing)
{
    const struct rollout *rollout = &fanout->rollout;
    struct plan plan = {.stages = &fanout->parts,
                        .counts = {[PLAN_LOST] = rollout->lost_count + rollout->tasks.open_count,
                                   [PLAN_FAILED] = rollout->fresh_count},
                        .examples[PLAN_LOST] = rollout->lost};
    if (is_pausing)
        plan.counts[PLAN_PASSED] = rollout->tasks.ok_count;
    else
        silent_add_finished(&plan, fanout->schedule, fanout->job, row_of(fanout), fanout->resumed_ms);
    for (size_t i = 0; i < fanout->rest_count; i++)
        plan_add(&plan, fanout->rest[i].is_offline ? PLAN_ABSENT : PLAN_READY, NULL);
    plan.node_count = fanout->count; // with the skipped tasks
    return plan;
}

static void advance_rollout(struct fanout *fanout)
{
    const struct rollout *rollout = &fanout->rollout;
    const struct attempt *ended = attempts_last_ended(row_of(fanout));
    const int64_t wall_ms = fanout->schedule->self->wall_ms;
    if (fanout->job->suspension ||
        (rollout_is_stopped(row_of(fanout), fanout->resumed_ms) && !ended->awaits_silent))
        return;
    const bool is_pausing =
        (fanout->parts.wait_ms && wall_ms < rollout->ended_ms + (int64_t)fanout->parts.wait_ms) ||
        (ended && wall_ms <= ended->ended_ms);
    const struct plan plan = plan_rollout(fanout, is_pausing);
    const struct plan_decision decision = plan_decide(&plan);
    if (rollout->tasks.open_count && decision.step != PLAN_NEXT_STAGE)
        return; // the run gets no result before its tasks
    if (decision.step == PLAN_STOP)
        stop_rollout(fanout, "");
    else if (decision.step == PLAN_STOP_FOR_LOST)
        stop_for_node(fanout, &plan.examples[PLAN_LOST]);
    // A node returns at a time that nobody chose, so its task waits even if an operator began the rollout
    else if (is_pausing || (rollout_awaits_nodes(row_of(fanout)) && is_in_blackout(fanout->job, wall_ms)))
        return;
    else if (decision.step == PLAN_NEXT_STAGE)
        claim_batch(fanout, decision.stage_size);
    else if (decision.step >= PLAN_AWAIT_OPERATOR &&
             (!ended || !ended->awaited_total || rollout->claimed_ms > ended->ended_ms))
        await_nodes(fanout);
}

// Returns the wall time at which an operator who may repeat failed tasks has last resumed the job, or 0.
static int64_t find_resumed_ms(const struct fanout *fanout)
{
    int64_t resumed_ms = 0;
    for (const struct table_record *record = NULL;
         (record = table_job_next_record(fanout->job->row, record));) {
        if (record->kind != TABLE_RECORD_RESUME || !record->is_live)
            continue;
        const struct node_id signer = table_record_signer(record);
        if (permission_may_repeat(&fanout->schedule->self->authority, &signer,
                                  jobs_definition(fanout->schedule->jobs, fanout->job)))
            resumed_ms = MAX_OF(resumed_ms, stamp_wall_ms(record->stamp));
    }
    return resumed_ms;
}

static void step_fanout(struct fanout *fanout, bool is_cancelled)
{
    const struct reason why = find_stop_reason(fanout);
    const bool has_rest = fanout->rest_count ||
                          (fanout->parts.kind == SPREAD_TASKS && fanout->count > fanout->rollout.tasks.count);
    const bool may_start = !why.packed[0] && !is_cancelled, has_more = has_rest && may_start;
    if (fanout->job->spec.fanout_kind == SPREAD_TASKS)
        task_backlog_update(fanout->schedule, fanout->job, &fanout->key, may_start ? deadline_ms(fanout) : 0);
    if (has_more && fanout->parts.kind != SPREAD_ROLLING)
        claim_tasks(fanout, MIN_OF(fanout->rest_count, (size_t)fanout->free_count));
    else if (has_more)
        advance_rollout(fanout);
    else if (fanout->rollout.tasks.open_count)
        return;
    else if (is_cancelled)
        end_fanout(fanout, status_of(fanout, LEDGER_CANCELLED), REASON_CONST(FANOUT_CANCELLED));
    else if (fanout->has_items && !fanout->count)
        end_fanout(fanout, LEDGER_OK, "");
    else
        end_fanout(fanout, status_of(fanout, LEDGER_MISSED), has_rest || !fanout->count ? why.packed : "");
}

// Writes the run's claim again if it should name another version of the job, because the tasks follow that
// claim. A run without tasks may have been claimed just before an edit. An idle rollout that has succeeded
// nowhere takes the current version, so that an operator can fix the command and resume.
static void choose_version(struct fanout *fanout)
{
    struct job *job = fanout->job;
    const struct attempt *open = open_of(job, &fanout->key);
    if (!rollout_may_change(&fanout->rollout) || hash_equal(&open->definition, &job->spec.definition_id))
        return;
    struct ledger_claim claim = schedule_claim_of(fanout->schedule, job, &fanout->key, open->number);
    if (attempts_last_ended(row_of(fanout)) && job->spec.fanout_kind == SPREAD_ROLLING &&
        run_version_is_of_schedule(job, &fanout->key))
        claim.definition = job->spec.definition_id;
    if (!hash_equal(&claim.definition, &open->definition))
        claim_again(fanout, claim, open);
}

// Returns how the run is split into tasks. A run that cannot continue still counts its remaining tasks.
static struct spread parts_of(const struct fanout *fanout, const struct definition *current)
{
    const struct attempts_row *task = attempts_next_task(&fanout->job->attempts, &fanout->key, NULL);
    const bool is_rolling = fanout->version && fanout->version->fanout.kind == SPREAD_ROLLING;
    // A rolling run has no numbered tasks, unless a node has forged one.
    const uint32_t count = task && !is_rolling ? spread_task_of(&task->key.target).count : 0;
    if (fanout->version && !is_rolling)
        return fanout->has_items ? (struct spread){.kind = SPREAD_SHARDS, .count = count}
                                 : fanout->version->fanout;
    return !count && current->fanout.kind == SPREAD_ROLLING ? current->fanout
                                                            : (struct spread){.count = count};
}

// Returns true if the run was started as a rolling run, with one task per node, but the job has since been
// changed to another kind. The job's owner would then never receive the results of those tasks.
static bool was_rolling(const struct fanout *fanout)
{
    const struct attempts_row *task = attempts_next_task(&fanout->job->attempts, &fanout->key, NULL);
    return task && !jobs_is_task(fanout->job, &task->key.target);
}

// Takes the number of tasks from the run's list. Returns false if the run waits for that, or has failed.
static bool count_items(struct fanout *fanout)
{
    enum { UPSTREAM_WAIT_MS = 60 * 1000 }; // a new owner may get the upstream result after the claim
    const struct lists_source source = lists_find(fanout->schedule, fanout->job, &fanout->key);
    const int64_t waited_ms =
        fanout->schedule->self->wall_ms - open_of(fanout->job, &fanout->key)->claimed_ms;
    if (!source.is_known && run_kind_of_key(&fanout->key) == RUN_EVENT && waited_ms < UPSTREAM_WAIT_MS)
        return false;
    if (source.problem.packed[0])
        write_result(fanout, LEDGER_FAILED, source.problem.packed);
    fanout->parts.count = source.list.count;
    return !source.problem.packed[0];
}

static void advance(struct schedule *schedule, struct job *job, struct attempts_key key)
{
    const struct definition *current = jobs_definition(schedule->jobs, job);
    CLEANUP(run_version_deinit) struct run_version version = {0};
    struct fanout fanout = {.schedule = schedule, .job = job, .key = key};
    cancel_named_tasks(&fanout, (uint16_t)current->batch.count);
    fanout.resumed_ms = rollout_last_stop(row_of(&fanout)) ? find_resumed_ms(&fanout) : 0;
    fanout.rollout = rollout_of(&job->attempts, current, row_of(&fanout), fanout.resumed_ms);
    choose_version(&fanout);
    if (run_version_init(&version, schedule->jobs, job, &key, 1) && version.definition->fanout.kind)
        fanout.version = version.definition;
    fanout.has_items = fanout.version && definition_has_each(fanout.version);
    fanout.parts = parts_of(&fanout, current);
    fanout.free_count =
        SPREAD_COUNT_MAX - MIN_OF(fanout.rollout.tasks.open_count, (uint32_t)SPREAD_COUNT_MAX);
    bool is_cancelled = open_of(job, &key)->is_cancelled ||
                        ((fanout.rollout.started_ms || fanout.parts.kind == SPREAD_TASKS) &&
                         recovery_is_cancelled(schedule, job, row_of(&fanout), fanout.rollout.started_ms));
    if (is_cancelled)
        cancel_tasks(&fanout);
    if (fanout.rollout.tasks.open_count && fanout.parts.kind == SPREAD_ROLLING &&
        !silent_hold_all_open(schedule, job, row_of(&fanout)))
        return;
    if (fanout.has_items && !fanout.parts.count && !is_cancelled && !count_items(&fanout))
        return;
    if (!fanout.rollout.tasks.count && !is_cancelled && !find_stop_reason(&fanout).packed[0] &&
        spread_is_at_once(fanout.parts.kind) &&
        !(concurrency_may_split(job, row_of(&fanout), fanout.parts.count) &&
          table_shares_admit_tasks(&schedule->self->table.shares, &schedule->self->authority,
                                   &job->spec.signer, &fanout.parts, current)))
        return;
    list_remaining(&fanout);
    if (was_rolling(&fanout))
        write_result(&fanout, fanout.rollout.tasks.failed_count ? LEDGER_FAILED : LEDGER_MISSED,
                     REASON_CONST(VERSION_UNUSABLE));
    else
        step_fanout(&fanout, is_cancelled);
    free(fanout.rest);
}

// Claims the next tasks of the job's fan-out runs, and ends the runs that have none left. Tasks sort after
// their run in the attempt table, so adding them does not disturb the iteration.
void fanout_advance(struct schedule *schedule, struct job *job)
{
    if (!job->has_open_fanout || task_backlog_is_dormant(schedule, job) || !schedule_can_claim(schedule, job))
        return;
    bool has_fanouts = false;
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (!attempts_find_fanout(due))
            continue;
        has_fanouts = true;
        advance(schedule, job, due->key);
    }
    OWN(job, has_open_fanout) = has_fanouts;
    schedule_job(schedule, job);
}

void fanout_abandon(struct schedule *schedule, struct job *job, const char *reason)
{
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (!attempts_find_fanout(due))
            continue;
        struct reason edited = reason_make(REASON_VERSION_UNUSABLE);
        struct ledger_result result = {.status = job->row ? LEDGER_MISSED : LEDGER_SKIPPED,
                                       .reason = job->row ? edited.packed : reason};
        for (const struct attempts_row *task = NULL;
             (task = attempts_next_task(&job->attempts, &due->key, task));)
            if (run_status_so_far(task) == LEDGER_MISSED) // a deletion does not excuse it
                result.status = LEDGER_MISSED;
        if (job->row)
            result.files = task_index_store_row(&schedule->ledger->contents, job, due, &edited);
        schedule_close_attempt(schedule, job, due, attempts_find_fanout(due), &result);
    }
}
