// retry_tasks.c - chooses the tasks of a fan-out run that a retry repeats.
//
// The retry of a per-node job is a run of its own, whose success stands for that of the whole repeated run.
// It must therefore include every node that has not succeeded yet, if a job waits for that success.
#include "node/cli/commands/jobs/retry.h"

#include "crdt/hlc_stamp.h"
#include "node/cli/client/job_graph.h"
#include "node/cli/client/run_search.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/output/print.h"
#include "node/core/jobs/causes/upstream_fan_in.h"
#include "node/ledger/run_kind.h"
#include "node/ledger/run_outcome.h"
#include "node/os/clock.h"
#include "proto/reason/reason.h"
#include "proto/record/node_filter.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum progress { // of a node, by the best of its tasks in a run and in the retries of that run
    HAS_FAILED,
    MAY_STILL_RUN, // without an outcome, as on an offline node, or waiting for the end of a drain
    HAS_SUCCEEDED,
};

struct node_task {
    struct node_id id; // must be the first member
    char name[NAME_SIZE];
    enum progress progress;
    bool is_wanted; // it did not succeed in the run that the user has named, and --on does not exclude it
};

struct node_tasks {
    struct node_task *items; // owned; sorted by id
    size_t count, capacity;
};

static void node_tasks_deinit(struct node_tasks *tasks)
{
    free(tasks->items);
}

static const char *node_of(const struct control_run *row)
{
    return row->node[0] ? row->node : row->owner; // a task that never started has no executor
}

static void add_task(struct node_tasks *tasks, const struct control_run *row, bool is_wanted)
{
    const char *held = reason_find(row->reason, REASON_UNTIL_UNDRAINED);
    const enum ledger_status status = run_status_of_reply(row);
    const bool may_run = status == LEDGER_OPEN || (held && reason_number(held, "until") >= clock_wall_ms());
    if (run_target_of(&row->target) == RUN_ANY_NODE)
        return;
    struct node_task *task = APPEND(tasks->items, tasks->count, tasks->capacity);
    *task = (struct node_task){.id = row->target,
                               .progress = status == LEDGER_OK ? HAS_SUCCEEDED
                                           : may_run           ? MAY_STILL_RUN
                                                               : HAS_FAILED,
                               .is_wanted = is_wanted && status != LEDGER_OK};
    snprintf(task->name, sizeof task->name, "%s", node_of(row));
}

static int compare_nodes(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct node_id));
}

static void merge_by_node(struct node_tasks *tasks)
{
    size_t last = 0;
    qsort(tasks->items, tasks->count, sizeof *tasks->items, compare_nodes);
    for (size_t i = 1; i < tasks->count; i++) {
        const struct node_task task = tasks->items[i];
        if (!node_id_equal(&task.id, &tasks->items[last].id))
            tasks->items[++last] = task;
        tasks->items[last].progress = MAX_OF(tasks->items[last].progress, task.progress);
        tasks->items[last].is_wanted |= task.is_wanted;
    }
    tasks->count = last + 1;
}

// Adds the tasks of the run's retries, and if the run is a retry itself, those of the run that it repeats.
static int add_related_tasks(struct repeat *repeat, struct node_tasks *tasks)
{
    struct client *client = &repeat->session.client;
    const struct ledger_root *root = &repeat->run->root;
    const struct control_request request = run_search_root(repeat->run->job, root->time_ms, 0, 0);
    bool is_related = false;
    client_send(client, &request);
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_RUN, &reply);) {
        const struct control_run *row = &reply.is.run;
        if (!row->is_task)
            is_related = (control_run_is_retry(row) || control_run_is_retry(repeat->run)) &&
                         row->root.time_ms == root->time_ms && hash_equal(&row->root.cause, &root->cause) &&
                         row->root.lineage == root->lineage && !ledger_root_is_zero(root);
        if (is_related)
            add_task(tasks, row, false);
    }
    return client_has_answer(client) ? COMMAND_DONE : client_end(client);
}

// Returns true unless each node of `downstream` follows its own task of the repeated job.
static bool follows_whole_run(const struct session *session, const struct definition *downstream)
{
    bool follows = downstream->spread != DEFINITION_SPREAD_ALL;
    for (const struct directory_node *node = NULL;
         !follows && (node = directory_next(&session->directory, node));)
        follows = !node->is_revoked && directory_node_is_selected(node, downstream) &&
                  !directory_node_is_selected(node, &session->view.signed_.definition);
    return follows;
}

// Returns the trigger by which `job` would take the success of the retry for that of the whole run, or NULL.
static const struct definition_trigger *find_misled_trigger(const struct repeat *repeat,
                                                            const struct graph_job *job)
{
    const bool is_hook = upstream_is_hook(&repeat->session.view.signed_.definition);
    for (size_t i = 0; job->definition && i < job->definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &job->definition->triggers[i];
        if (trigger->kind == DEFINITION_AFTER && trigger->outcome == DEFINITION_OUTCOME_OK &&
            upstream_is_named(trigger, job->name, repeat->run->job, is_hook) &&
            follows_whole_run(&repeat->session, job->definition))
            return trigger;
    }
    return NULL;
}

// Reports that `count` nodes, such as that of `task`, have not succeeded and are not retried. Refuses if a
// downstream job would then start too early.
static int leave_out(struct repeat *repeat, const struct node_task *task, size_t count)
{
    CLEANUP(graph_deinit) struct graph graph = {0};
    const bool may_run = task->progress == MAY_STILL_RUN;
    const char *state = may_run ? "may still run" : "has not succeeded";
    RETURN_IF_ERROR(graph_load(&graph, &repeat->session));
    RETURN_IF_ERROR(nodes_load(&repeat->session));
    for (const struct graph_job *job = graph.jobs; job < graph.jobs + graph.count; job++) {
        const struct definition_trigger *trigger = find_misled_trigger(repeat, job);
        const char *name = name_short_job(job->name);
        if (trigger && !job->is_paused)
            return print_failure(
                "%s would start after this retry, although the task of %s on %s %s; %s, or use "
                "`katydid pause %s` first",
                name, repeat->job, task->name, state,
                may_run ? "wait for that node" : "retry all nodes of the original run", name);
        if (trigger && trigger->all)
            print_notice("%s is paused, but its join will count a success of this retry for all nodes of %s; "
                         "keep it paused "
                         "until they have succeeded",
                         name, repeat->job);
        else if (trigger)
            print_notice(
                "%s is paused, and will be skipped after this retry; once it is resumed, only a retry of the "
                "remaining nodes or `katydid retry %s` starts it",
                name, name);
    }
    print_notice("left out %s, whose task %s%s", task->name, state,
                 count > 1 ? print_format(", and %s", print_count(count - 1, "other node").text).text : "");
    return COMMAND_DONE;
}

// Names the wanted nodes that have failed. One that an earlier retry has made up for runs again only if the
// user can have meant no other.
static int choose_targets(struct repeat *repeat, const struct node_tasks *tasks)
{
    const struct node_task *end = tasks->items + tasks->count, *worst = NULL, *left_out = NULL;
    size_t left_out_count = 0;
    for (const struct node_task *task = tasks->items; task < end; task++)
        if (task->is_wanted && (!worst || task->progress < worst->progress))
            worst = task;
    if (!worst)
        return COMMAND_DONE;
    if (worst->progress == MAY_STILL_RUN)
        return print_failure("the task of %s on %s is being retried, or may still run when that node returns "
                             "or its drain ends; "
                             "wait for it, or use `katydid cancel %s`",
                             repeat->job, worst->name, repeat->job);
    for (const struct node_task *task = tasks->items; task < end; task++) {
        if (task->is_wanted && task->progress == worst->progress) {
            *APPEND(repeat->targets, repeat->target_count, repeat->target_capacity) = task->id;
        } else if (task->progress != HAS_SUCCEEDED) {
            left_out = task;
            left_out_count++;
        }
    }
    if (repeat->target_count == 1)
        repeat->node = arena_text(&repeat->arena, bytes_of_text(worst->name));
    return left_out ? leave_out(repeat, left_out, left_out_count) : COMMAND_DONE;
}

int retry_tasks_choose_nodes(struct repeat *repeat, const char *only)
{
    CLEANUP(node_tasks_deinit) struct node_tasks tasks = {0};
    const struct task_rows *rows = repeat->tasks.count ? &repeat->tasks : &repeat->runs;
    for (const struct control_run *row = rows->rows; row < rows->rows + rows->count; row++)
        add_task(&tasks, row, !only || strcmp(node_of(row), only) == 0);
    if (tasks.count) {
        RETURN_IF_ERROR(add_related_tasks(repeat, &tasks));
        merge_by_node(&tasks);
        RETURN_IF_ERROR(choose_targets(repeat, &tasks));
    }
    if (only && !repeat->target_count)
        return print_failure(
            "that run of %s has no unsuccessful task on %s; `katydid runs %s` lists its tasks", repeat->job,
            only, repeat->job);
    return COMMAND_DONE;
}

// Moves the nodes that are done from the list into a filter, together with those of an earlier retry.
static void filter_done_nodes(struct repeat *repeat)
{
    const struct directory *directory = &repeat->session.directory;
    AUTO_FREE struct node_filter_item *items = base_alloc(directory->nodes.count, sizeof *items);
    size_t count = 0, task_count = 0;
    for (const struct directory_node *node = NULL; (node = directory_next(directory, node));) {
        const bool was_done = directory_node_joined_ms(node) <= stamp_wall_ms(repeat->old.stamp) &&
                              node_filter_has(repeat->old.done_nodes, &node->id);
        if (!node->is_revoked)
            items[count++] = (struct node_filter_item){
                node->id, was_done || node_id_is_among(&node->id, repeat->done, repeat->done_count)};
    }
    node_filter_build(items, count, &repeat->done_nodes);
    repeat->request.done_nodes = buffer_view(&repeat->done_nodes);
    for (size_t i = 0; i < repeat->done_count; i++)
        if (spread_task_of(&repeat->done[i]).number)
            repeat->done[task_count++] = repeat->done[i];
    repeat->done_count = task_count;
}

int retry_tasks_check_divisible(struct repeat *repeat)
{
    struct print_text downstream;
    RETURN_IF_ERROR(graph_find_downstream(&repeat->session, repeat->run->job, &downstream));
    if (downstream.text[0])
        return print_failure("a retry on more than %zu nodes takes several runs, and each would start %s; "
                             "use `katydid run %s`",
                             sign_target_count_max(), downstream.text, repeat->job);
    return COMMAND_DONE;
}

int retry_tasks_choose(struct repeat *repeat)
{
    const bool needs_nodes = repeat->session.view.signed_.definition.fanout.kind == SPREAD_NODES;
    struct run_request *request = &repeat->request;
    if (needs_nodes)
        RETURN_IF_ERROR(nodes_load(&repeat->session));
    for (size_t i = 0; i < repeat->tasks.count; i++) {
        const struct control_run *task = &repeat->tasks.rows[i];
        if (run_status_of_reply(task) != LEDGER_OK)
            continue;
        *APPEND(repeat->done, repeat->done_count, repeat->done_capacity) = task->target;
        for (const struct directory_node *node = NULL;
             needs_nodes && (node = directory_next(&repeat->session.directory, node));)
            if (!node->is_revoked && strcmp(node->name, task->node) == 0)
                *APPEND(repeat->done, repeat->done_count, repeat->done_capacity) = node->id;
    }
    if (repeat->done_count > sign_target_count_max() || repeat->old.done_nodes.size) {
        RETURN_IF_ERROR(nodes_load(&repeat->session));
        filter_done_nodes(repeat);
    }
    if (repeat->done_count > LIMIT_TARGET_COUNT_MAX)
        return print_failure("more than %d tasks of %s would have to be named; use `katydid run %s`",
                             LIMIT_TARGET_COUNT_MAX, repeat->job, repeat->job);
    request->done = repeat->done;
    request->done_count = repeat->done_count;
    return COMMAND_DONE;
}

static bool is_repeated(const struct repeat *repeat, const struct control_run *task)
{
    if (repeat->run->is_per_node && repeat->target_count)
        return node_id_is_among(&task->target, repeat->targets, repeat->target_count);
    return run_status_of_reply(task) != LEDGER_OK;
}

int retry_tasks_keep_files(struct repeat *repeat)
{
    struct run_request *request = &repeat->request;
    request->keeps_files = repeat->old.keeps_files;
    for (size_t i = 0; i < repeat->tasks.count; i++)
        request->keeps_files |=
            repeat->tasks.rows[i].files.size_bytes && !is_repeated(repeat, &repeat->tasks.rows[i]);
    if (request->keeps_files)
        request->kept_files = repeat->run->task_count ? repeat->run->task_index : repeat->old.kept_files;
    if (!request->keeps_files || request->kept_files.size_bytes)
        return COMMAND_DONE;
    CLEANUP(graph_deinit) struct graph graph = {0};
    RETURN_IF_ERROR(graph_load(&graph, &repeat->session));
    for (size_t i = 0; i < graph.count; i++) {
        const struct definition *taker = graph.jobs[i].definition;
        if (taker && upstream_gives_files(taker, repeat->run->job) &&
            !(repeat->run->is_per_node && taker->spread == DEFINITION_SPREAD_ALL))
            return print_failure("%s needs the files of that run, which are listed once no node of %s is "
                                 "awaited; try again then, or use `katydid run %s`",
                                 name_short_job(graph.jobs[i].name), repeat->job, repeat->job);
    }
    return COMMAND_DONE;
}
