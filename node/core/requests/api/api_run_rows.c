// api_run_rows.c - turns a collected history into the rows that clients see, and filters them.
#include "node/core/requests/api/api.h"

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/executor_placement.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/core/jobs/job/start_time_jitter.h"
#include "node/core/jobs/job/task_nodes.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/query/query_targets.h"
#include "node/core/requests/runs/run_tally.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/scheduler/vote_wait.h"
#include "node/ledger/collection_failure.h"
#include "node/ledger/history_rows.h"
#include "proto/base/sorted_array.h"
#include "proto/reason/reason.h"
#include "proto/record/transient_job.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

// Adds the start time and current state to the runs that are still in progress, on this node or on peers. The
// history on disk does not have this information yet.
static void add_live(struct api *api, const struct answer *answer, struct history_item *due)
{
    for (size_t i = 0; i < due->run_count; i++) {
        struct history_run *run = &due->runs[i];
        for (size_t k = 0; k < answer->live_count && run->status == LEDGER_OPEN; k++)
            if (run_id_equal(&answer->live[k].run, &run->run) &&
                node_id_equal(&answer->live[k].node, &run->executor)) {
                run->is_live = true;
                run->started_ms = answer->live[k].started_ms;
            }
        run->is_unasked = run->status == LEDGER_OPEN && history_time_ms(due) <= api->self->wall_ms &&
                          targets_is_unasked(api->ingest, answer, &run->executor);
        run->is_cut_off = run->status == LEDGER_OPEN && due->run_count > 1 &&
                          fleet_is_offline(api->fleet, &run->executor) &&
                          fleet_generation(api->fleet, &run->executor) <= run->generation;
        const struct run *live = runs_find(api->runs, &run->run);
        if (!live || run->status != LEDGER_OPEN)
            continue;
        run->is_live = live->progress.state == ATTEMPT_RUNNING;
        run->started_ms = live->started_ms;
        run->output_bytes = live->log.offset;
    }
    const struct history_run *deciding = due->skip <= LEDGER_LOST ? history_deciding_run(due) : NULL;
    if (deciding && deciding->is_live) // its node was only cut off
        due->skip = LEDGER_OPEN;
}

// Returns the job of this due time, or NULL if the job was deleted or its trigger is gone.
static const struct job *find_job(const struct api *api, const struct history_item *due)
{
    const struct job *job = jobs_find_incarnation(api->jobs, due->job, due->incarnation);
    return job && job->row && jobs_find_trigger(job, due->key.schedule_version, due->key.trigger) ? job
                                                                                                  : NULL;
}

// For a history entry that covers several consecutive due times, returns the interval between them, or 0 if
// they are not evenly spaced.
static uint64_t step_ms(const struct api *api, const struct history_item *due)
{
    if (due->count <= 1 || !tally_find_trigger(api->ingest, due))
        return 0;
    const struct job *job = find_job(api, due);
    const struct definition_trigger *trigger =
        trigger_by_number(jobs_definition(api->jobs, job), due->key.trigger);
    return trigger->kind == DEFINITION_EVERY ? trigger->period_ms : 0;
}

// Writes the trigger's description to `text`, or "" if the schedule has changed since.
static void describe_trigger(const struct api *api, const struct history_item *due,
                             char text[TRIGGER_TEXT_SIZE])
{
    const struct job *job = find_job(api, due);
    const struct definition *definition = job ? jobs_definition(api->jobs, job) : NULL;
    text[0] = 0;
    if (definition && trigger_by_number(definition, due->key.trigger)->kind != DEFINITION_NONE)
        trigger_text_print(trigger_by_number(definition, due->key.trigger), text);
}

// Says so in `row` if one of these tasks of a rollout with files waits for its node (failover_recovery.c).
static void explain_reboot(const struct api *api, const struct history_item *tasks, size_t count,
                           struct control_run *row, struct reason *reason)
{
    const struct job *job = jobs_find_present(api->jobs, row->job);
    if (!job || job->spec.fanout_kind != SPREAD_ROLLING ||
        !definition_has_files(jobs_definition(api->jobs, job)))
        return;
    for (const struct history_item *task = tasks; task < tasks + count; task++) {
        if (!task->is_task || !task->run_count || history_status(task) != LEDGER_OPEN ||
            !fleet_is_offline(api->fleet, &task->key.target))
            continue;
        *reason = reason_make(REASON_ROLLOUT_AWAITS_REBOOT, fleet_node_name(api->fleet, &task->key.target));
        row->reason = reason->packed;
    }
}

// Says so in the row of a cancelled run if the cancellation cannot have reached one of its attempts.
static void explain_cut_off(const struct api *api, const struct history_item *due, struct control_run *row,
                            struct reason *reason)
{
    for (const struct history_run *run = due->runs; run < due->runs + due->run_count; run++) {
        if (!run->is_cut_off || !history_may_have_executed(due, run))
            continue;
        *reason = reason_make(REASON_CANCELLED_BUT_CUT_OFF, run->attempt,
                              fleet_node_name(api->fleet, &run->executor));
        row->reason = reason->packed;
    }
}

// Returns true if the row is a node's task, and its job on every node no longer selects that node.
static bool is_deselected(const struct api *api, const struct history_item *due)
{
    const struct job *job = jobs_find_present(api->jobs, due->job);
    return job && job->spec.is_per_node &&
           task_nodes_is_removed(api->jobs, job, &due->key.target, api->self->wall_ms);
}

static const char *open_reason(const struct api *api, const struct history_item *due,
                               const struct history_run *run)
{
    const struct job *job = jobs_find(api->jobs, due->job);
    if (run && run->is_live)
        return REASON_CONST(RUNNING);
    if (run && run->started_ms)
        return REASON_CONST(FINISHING);
    if (is_deselected(api, due))
        return REASON_CONST(TASK_NODE_REMOVED);
    if (tally_task(api->ingest, due).is_offline)
        return REASON_CONST(TASK_NODE_OFFLINE);
    if (job && job->open && job->open->warning &&
        history_time_ms(due) < evidence_horizon_ms(api->jobs, job) && !jobs_find_pending(job, &due->key))
        return job->open->warning;
    if (job && run && node_id_equal(&run->executor, &api->self->id) &&
        history_time_ms(due) <= api->self->wall_ms && vote_wait_since_ms(api->ingest->schedule, job))
        return job->vote_problem;
    if (run && history_time_ms(due) <= api->self->wall_ms && fleet_is_offline(api->fleet, &run->executor))
        return REASON_CONST(CLAIMED_BY_OFFLINE);
    return run && run->is_unasked ? REASON_CONST(CLAIMED_ON_WORKER) : REASON_CONST(CLAIMED);
}

// Returns the random delay (jitter) between the due time and the start. It is computed from the job's current
// definition, because the history does not record which jitter setting applied at the time.
static uint64_t jitter_ms(const struct api *api, const struct history_item *due)
{
    const struct job *job = due->key.due_ms ? find_job(api, due) : NULL;
    return job ? (uint64_t)(start_time_first_ms(api->jobs, job, &due->key, due->key.due_ms) - due->key.due_ms)
               : 0;
}

static bool is_total_limit(const char *reason)
{
    return reason_class(reason) == REASON_CLASS_TOTAL_LIMIT ||
           reason_find(reason, REASON_FANOUT_TOTAL_LIMIT) ||
           reason_code(reason) == REASON_LATE_BEYOND_TOTAL_LIMIT;
}

// Returns the reason to display if the job's total time limit stopped further retries, otherwise "". The
// history row describes the last failed attempt, so it would not mention the limit otherwise.
static const char *limit_reason(const struct history_item *due)
{
    for (size_t i = 0; i < due->run_count; i++)
        if (is_total_limit(due->runs[i].reason))
            return due->runs[i].reason;
    return is_total_limit(due->reason) ? due->reason : "";
}

// Returns true if a rolling run, which proceeds through the nodes in batches, has assigned a task since an
// operator resumed it or since it began to wait for offline nodes. A later task alone proves nothing, because
// its claim may come from the other side of a partition or from a clock that was ahead. Other kinds of runs
// are never resumed.
static bool was_resumed(const struct api *api, const struct history_item *fanout,
                        const struct history_run *run)
{
    const struct job *job = jobs_find(api->jobs, fanout->job);
    if (!job || job->spec.fanout_kind != SPREAD_ROLLING || fanout->skip != LEDGER_OPEN ||
        run->status == LEDGER_OK || !history_has_open_attempt(fanout) ||
        (jobs_resumed_ms(job) <= run->ended_ms && reason_code(run->reason) != REASON_ROLLOUT_AWAITS_NODES &&
         !reason_find(run->reason, REASON_ROLLOUT_NODE_DIED)))
        return false;
    for (const struct history_item *task = fanout + 1; task <= fanout + fanout->task_count; task++)
        if (task->run_count && task->runs[task->run_count - 1].claimed_ms > run->ended_ms)
            return true;
    return false;
}

// Returns the task index of the last round, which need not decide the outcome, as when it was cancelled.
static struct content_ref last_index(const struct history_item *fanout, const struct history_run *last)
{
    for (size_t i = 0; fanout->later_round && i < fanout->other_count; i++)
        if (fanout->others[i].files.size_bytes && fanout->others[i].ended_ms > last->ended_ms)
            last = &fanout->others[i];
    return last->files;
}

// Completes the history row of a run that consists of several tasks. The row shows no node, the start time of
// the earliest task and the total output size of all tasks.
static void fill_fanout_row(const struct api *api, const struct history_item *fanout,
                            const struct history_run *run, struct control_run *row, struct reason *reason)
{
    const struct run_outcome outcome = tally_outcome(api->ingest, fanout);
    row->task_count = outcome.count;
    row->ok_count = outcome.ok_count;
    row->failed_count = outcome.failed_count;
    row->offline_count = outcome.offline_count;
    row->node = "";
    row->exit_code = -1;
    row->started_ms = 0;
    for (const struct history_item *task = fanout + 1; task <= fanout + fanout->task_count; task++)
        for (const struct history_run *attempt = task->runs; attempt < task->runs + task->run_count;
             attempt++) {
            if (attempt->started_ms && (!row->started_ms || attempt->started_ms < row->started_ms))
                row->started_ms = attempt->started_ms;
            row->output_bytes += attempt->output_bytes;
            if (!run && outcome.status != LEDGER_OPEN)
                row->ended_ms = MAX_OF(row->ended_ms, attempt->ended_ms);
        }
    if (!run) { // the job runs on every node, and no owner has recorded an outcome
        *reason = run_outcome_explain(&outcome, "nodes");
        row->status = outcome.status;
        row->reason = reason->packed;
        row->owner = "";
        return;
    }
    if (row->round > 1 && row->status == outcome.status) { // the result counts only its own round's tasks
        *reason = run_outcome_explain(&outcome, "tasks");
        row->reason = collection_failure_find(row->reason) || history_has_open_attempt(fanout)
                          ? row->reason
                          : reason->packed;
    }
    if (row->status != LEDGER_OPEN && !was_resumed(api, fanout, run))
        return;
    row->status = LEDGER_OPEN;
    row->ended_ms = 0;
    row->reason = REASON_CONST(IN_PROGRESS);
}

// Completes the row of a due time that has no attempt.
static void fill_unrun_row(const struct api *api, const struct history_item *due, struct control_run *row,
                           struct reason *reason)
{
    row->owner = fleet_node_name(api->fleet, due->is_derived ? &due->key.target : &due->skipped_by);
    if (due->task_count) {
        fill_fanout_row(api, due, NULL, row, reason);
    } else if (due->is_derived) {
        const struct run_task task = tally_task(api->ingest, due);
        row->status = task.is_offline && api->self->wall_ms > tally_deadline_ms(api->ingest, due)
                          ? tally_absent_status(api->ingest, due)
                          : task.status;
        row->reason = is_deselected(api, due) ? REASON_CONST(TASK_NODE_REMOVED)
                      : task.is_offline       ? REASON_CONST(TASK_NODE_OFFLINE)
                                              : REASON_CONST(TASK_NOT_STARTED);
    }
}

// Makes the row of a lost at-most-once run name the start that got the votes, instead of the later claim
// that found them taken.
static void show_voted_start(const struct api *api, const struct history_item *due, struct control_run *row)
{
    const struct reason_text holder = reason_string(row->reason, "node");
    row->node = "";
    for (const struct history_run *run = due->runs; run < due->runs + due->run_count; run++) {
        const char *executor = fleet_node_name(api->fleet, &run->executor);
        if (strcmp(executor, holder.text) != 0)
            continue;
        row->run = run->run;
        row->node = executor;
        row->owner = fleet_node_name(api->fleet, &run->owner);
        row->claimed_ms = run->claimed_ms;
    }
}

// Returns the fields of a row that depend on no attempt.
static struct control_run describe_due(const struct api *api, const struct history_item *due,
                                       const char *trigger_text)
{
    return (struct control_run){
        .job = due->job,
        .due_ms = history_time_ms(due),
        .triggered_ms = history_triggered_ms(due),
        .jitter_ms = jitter_ms(api, due),
        .last_due_ms = due->count > 1 ? due->last_due_ms : history_time_ms(due),
        .count = due->count,
        .step_ms = step_ms(api, due),
        .status = history_status(due),
        .trigger = due->key.trigger,
        .trigger_text = trigger_text,
        .cause = due->key.cause,
        .target = due->key.target,
        .root = ledger_root_of(&due->root, due->key.due_ms),
        .round = history_round(due),
        .is_repeat = due->root.pass.is_repeat,
        .order_ms = due->order_ms,
        .schedule_version = due->key.schedule_version,
        .has_due_time = due->key.due_ms != 0,
        .has_parameters = due->root.parameters != 0,
        .root_request = due->key.due_ms && placement_find_request(api->jobs, &due->key) ? due->key.cause
                                                                                        : due->root.request,
        .is_task = due->is_task,
        .task_number = spread_task_of(&due->key.target).number,
        .task_text = "",
        .owner = "",
        .node = "",
        .reason = due->reason ? due->reason : "",
        .exit_code = -1,
        .duplicate_count = due->task_count ? 0 : (uint32_t)history_duplicate_count(due),
        .copies = history_copy_count(due)};
}

struct control_run api_run_row(struct api *api, const struct history_item *due, struct api_row_texts *texts)
{
    describe_trigger(api, due, texts->trigger);
    const struct history_run *run = history_deciding_run(due);
    struct control_run row = describe_due(api, due, texts->trigger);
    if (!run) {
        fill_unrun_row(api, due, &row, &texts->reason);
        return row;
    }
    row.has_run = true;
    row.run = run->run;
    row.attempt = run->attempt;
    row.owner = fleet_node_name(api->fleet, &run->owner);
    row.node = fleet_node_name(api->fleet, &run->executor);
    row.claimed_ms = run->claimed_ms;
    row.started_ms = run->started_ms;
    row.ended_ms = run->ended_ms;
    row.exit_code = run->exit_code;
    row.signal = run->signal;
    row.output_bytes = run->output_bytes;
    *(due->task_count ? &row.task_index : &row.files) = due->task_count ? last_index(due, run) : run->files;
    row.usage = run->usage;
    row.list_tag = run->list_tag;
    const struct run_task task = tally_task(api->ingest, due);
    row.is_retrying = task.is_retrying && !due->task_count;
    // That reason would hide that a lost attempt has done part of the work.
    const bool is_rerun_cancelled =
        run->started_ms && reason_code(row.reason) == REASON_CANCELLED_BEFORE_START;
    if (row.status == LEDGER_OPEN && task.status == LEDGER_LOST) {
        row.status = LEDGER_LOST;
        row.reason = REASON_CONST(EXECUTOR_EXPELLED);
    } else if (row.status == LEDGER_OPEN)
        row.reason = open_reason(api, due, run);
    else if (run->reason && (run->status >= due->skip || is_rerun_cancelled))
        row.reason = run->reason;
    if (row.status == LEDGER_FAILED && !row.reason[0])
        row.reason = limit_reason(due);
    if (reason_code(row.reason) == REASON_VOTES_TAKEN)
        show_voted_start(api, due, &row);
    if (due->task_count)
        fill_fanout_row(api, due, run, &row, &texts->reason);
    else if (row.status == LEDGER_CANCELLED)
        explain_cut_off(api, due, &row, &texts->reason);
    if (row.status == LEDGER_OPEN)
        explain_reboot(api, due, 1 + due->task_count, &row, &texts->reason);
    if (due->later_reason) {
        struct reason both = {0};
        reason_append(&both, row.reason);
        reason_append(&both, due->later_reason);
        texts->reason = both;
        row.reason = texts->reason.packed;
    }
    return row;
}

static void reply_row(struct api *api, const struct answer *answer, const struct control_run *row)
{
    struct control_reply reply = {.kind = CONTROL_REPLY_RUN, .is.run = *row};
    answer_reply(api->answers, answer->client, &reply);
}

enum { TASK_TEXT_SIZE = NAME_SIZE + 16 };

static void name_task(const struct api *api, const struct history_item *due, char text[TASK_TEXT_SIZE])
{
    const struct spread_task place = spread_task_of(&due->key.target);
    const struct job *job = jobs_find(api->jobs, due->job);
    const struct definition *definition = job && place.number ? jobs_definition(api->jobs, job) : NULL;
    text[0] = 0;
    if (place.number)
        snprintf(text, TASK_TEXT_SIZE, "%s %u/%u",
                 definition && definition_has_each(definition)            ? "item"
                 : definition && definition->fanout.kind == SPREAD_SHARDS ? "shard"
                                                                          : "task",
                 place.number, place.count);
    else if (due->is_task)
        snprintf(text, TASK_TEXT_SIZE, "node %s", fleet_node_name(api->fleet, &due->key.target));
}

// Returns the task index of a run on every node, if it has a summary with this status.
static struct content_ref summary_files(const struct answer *answer, const struct history_item *due,
                                        enum ledger_status status)
{
    struct ledger_occurrence run = attempts_occurrence(due->job, due->incarnation, &due->key);
    run.target = (struct node_id){{0}}; // a run on a single node is listed as its task

    for (size_t i = 0; i < answer->summary_count; i++) {
        const struct answer_summary *found = &answer->summaries[i];
        if (attempts_series_overlap(&found->run, found->run.due_ms, &run, run.due_ms) &&
            found->status == status)
            return found->files;
    }
    return (struct content_ref){0};
}

void api_reply_due(struct api *api, const struct answer *answer, const struct history_item *due,
                   const struct history_item *run)
{
    struct api_row_texts texts;
    char task[TASK_TEXT_SIZE];
    struct control_run row = api_run_row(api, due, &texts);
    name_task(api, due, task);
    row.task_text = task;
    row.is_per_node = run->is_derived;
    if (!due->is_task && !row.task_index.size_bytes)
        row.task_index = summary_files(answer, due, row.status);
    reply_row(api, answer, &row);
}

const struct history_run *api_run_on_node(const struct api *api, const struct history_item *row,
                                          const char *name)
{
    const struct history_run *deciding = history_deciding_run(row), *last = NULL;
    if (!deciding || !name[0] || strcmp(fleet_node_name(api->fleet, &deciding->executor), name) == 0)
        return deciding;
    // NOLINTNEXTLINE(*NullPointerArithm): `deciding` is one of the runs
    for (const struct history_run *run = row->runs; run < row->runs + row->run_count; run++)
        if (history_may_have_executed(row, run) && (!last || run->attempt > last->attempt) &&
            strcmp(fleet_node_name(api->fleet, &run->executor), name) == 0)
            last = run;
    return last;
}

// Returns true if the row was assigned to the node of this name, in any attempt.
static bool is_on_node(const struct api *api, const struct history_item *row, const char *name)
{
    return strcmp(fleet_node_name(api->fleet, &row->key.target), name) == 0 ||
           api_run_on_node(api, row, name);
}

static bool is_task_selected(const struct api *api, const struct answer *answer,
                             const struct history_item *task)
{
    return (!answer->failed || history_status(task) != LEDGER_OK) &&
           (!answer->node[0] || is_on_node(api, task, answer->node));
}

bool api_run_is_selected(struct api *api, const struct answer *answer, const struct history_item *run)
{
    struct api_row_texts texts;
    bool is_there = !answer->node[0] || (!run->task_count && is_on_node(api, run, answer->node));
    for (const struct history_item *task = run + 1; !is_there && task <= run + run->task_count; task++)
        is_there = is_task_selected(api, answer, task);
    if (!is_there || !answer->failed)
        return is_there;
    const struct control_run row = api_run_row(api, run, &texts);
    if (reason_code(row.reason) == REASON_UPSTREAM_TASK_NOT_OK) // the step that has failed is listed
        return false;
    return ledger_status_is(row.status, LEDGER_IS_UNSUCCESSFUL) ||
           (run->is_derived && (row.failed_count || row.offline_count));
}

struct named_task {
    const char *node;
    const struct history_item *row;
};

static int by_node(const void *a, const void *b)
{
    const struct named_task *left = a, *right = b;
    int order = strcmp(left->node, right->node);
    return order ? order : ORDER_OF(left->row, right->row);
}

void api_reply_tasks(struct api *api, const struct answer *answer, const struct history_item *fanout)
{
    AUTO_FREE struct named_task *tasks = base_alloc(fanout->task_count + 1, sizeof *tasks);
    size_t count = 0;
    for (const struct history_item *task = fanout + 1; task <= fanout + fanout->task_count; task++)
        if (is_task_selected(api, answer, task))
            tasks[count++] = (struct named_task){fleet_node_name(api->fleet, &task->key.target), task};
    if (fanout->is_derived) // the tasks of a run on every node have no order of their own
        qsort(tasks, count, sizeof *tasks, by_node);
    for (size_t i = 0; i < count; i++) {
        struct history_item task = *tasks[i].row;
        const struct history_run *run =
            answer->kind == CONTROL_LOGS ? api_run_on_node(api, &task, answer->node) : NULL;
        if (run &&
            run != history_deciding_run(&task)) { // the client asks for the output of the attempt in the row
            task.runs += run - task.runs;
            task.run_count = 1;
        }
        api_reply_due(api, answer, &task, fanout);
    }
}

// Sends every attempt of a due time that ran more than once. Later attempts are marked as duplicates of the
// first.
static void reply_duplicates(struct api *api, const struct answer *answer, const struct history_item *due)
{
    const struct history_run *first = NULL;
    assert(due->runs || !due->run_count);
    for (size_t i = 0; i < due->run_count; i++) {
        const struct history_run *run = &due->runs[i];
        if (!history_is_execution(due, run))
            continue;
        struct history_item single = *due;
        single.runs = &due->runs[i];
        single.run_count = 1;
        single.skip = LEDGER_OPEN;
        struct api_row_texts texts;
        char task[TASK_TEXT_SIZE];
        struct control_run row = api_run_row(api, &single, &texts);
        name_task(api, due, task);
        row.task_text = task;
        const struct reason died = reason_make(REASON_EXECUTOR_DIED, row.node);
        if (row.status == LEDGER_OPEN && !run->is_live) {
            row.status = LEDGER_LOST;
            row.reason = died.packed;
        }
        row.is_task = false; // list the task as a run of its own, because its parent run is not sent
        row.is_duplicate = first != NULL;
        if (first)
            row.duplicate_of = first->run;
        else
            first = run;
        reply_row(api, answer, &row);
    }
}

void api_merge_rounds(struct answer *answer)
{
    const bool is_exact =
        answer->run_prefix[0] && (answer->omits_later_rounds || answer->kind == CONTROL_LOGS);
    const struct history_item *named =
        is_exact ? api_find_run(answer, &(const struct history_run *){0}) : NULL;
    history_merge_rounds(&answer->history, named ? named->root.round.number : UINT16_MAX);
}

void api_sort_history(struct api *api, const struct answer *answer, struct history *history)
{
    for (size_t i = 0; i < history->count; i++)
        add_live(api, answer, &history->items[i]);
    tally_group(api->ingest, answer, history, NULL);
}

// Returns when the run's cause arose, as far as its rows say.
static int64_t cause_ms_of(const struct history_item *run)
{
    int64_t at_ms = history_triggered_ms(run);
    for (const struct history_item *row = run; !run->key.due_ms && row <= run + run->task_count; row++)
        if (row->root.time_ms && hash_equal(&row->root.cause, &row->key.cause))
            at_ms = MIN_OF(at_ms, row->root.time_ms);
    return at_ms;
}

// Returns true for the late tasks of a run from before the client's period, whose other tasks were not sent.
static bool is_before_period(const struct answer *answer, const struct history_item *run)
{
    return run->is_derived && !run->is_task && !run->key.due_ms && !answer->search.filter.kind &&
           cause_ms_of(run) < answer->since_ms &&
           FIND_BY(run + 1, run->task_count, is_derived, &(bool){true});
}

bool api_passes_filter(struct api *api, const struct answer *answer, const struct history_item *due)
{
    if (history_time_ms(due) > api->self->wall_ms || is_before_period(answer, due))
        return false;
    if (answer->duplicates ? due->task_count || !history_duplicate_count(due) : due->is_task)
        return false;
    return api_run_is_selected(api, answer, due);
}

static bool is_unmarked(const void *context, const struct history_item *row)
{
    (void)context;
    return row->count > 0;
}

void api_keep_newest(struct api *api, struct answer *answer, size_t count)
{
    struct history *history = &answer->history;
    AUTO_FREE int64_t *times_ms = base_alloc(history->count + 1, sizeof *times_ms);
    size_t run_count = 0;
    for (size_t i = 0; i < history->count; i++)
        if (!history->items[i].is_task && api_passes_filter(api, answer, &history->items[i]))
            times_ms[run_count++] = cause_ms_of(&history->items[i]);
    if (run_count <= count)
        return;
    qsort(times_ms, run_count, sizeof *times_ms, sorted_by_int64);
    bool is_older = false;
    for (struct history_item *row = history->items; row < history->items + history->count; row++) {
        if (!row->is_task)
            is_older = row->is_derived && !row->key.due_ms && cause_ms_of(row) < times_ms[run_count - count];
        if (is_older)
            row->count = 0;
    }
    history_keep(history, is_unmarked, NULL);
}

bool api_reply_if_match(struct api *api, const struct answer *answer, const struct history_item *due)
{
    if (!api_passes_filter(api, answer, due))
        return false;
    if (answer->duplicates) {
        reply_duplicates(api, answer, due);
    } else {
        api_reply_due(api, answer, due, due);
        api_reply_tasks(api, answer, due);
    }
    return true;
}

uint32_t api_count_offline(const struct api *api, const struct job *job)
{
    uint32_t count = 0;
    if (fleet_is_worker(api->fleet, &api->self->id))
        return 0;
    for (const struct directory_node *node = NULL;
         job->row && job->spec.is_per_node && (node = jobs_next_node(api->jobs, job, node));)
        count += fleet_is_offline(api->fleet, &node->id);
    return count;
}

const struct job *api_find_with_offline(const struct api *api, const struct answer *answer, const char *after)
{
    for (size_t i = jobs_count_up_to(api->jobs, after);
         answer->failed && !answer->local && i < api->jobs->count; i++) {
        const struct job *job = api->jobs->items[i];
        if ((answer->job[0] ? strcmp(answer->job, job->name) == 0 : !transient_is_job(job->name)) &&
            api_count_offline(api, job))
            return job;
    }
    return NULL;
}
