// retry_tasks.c - chooses the tasks of a fan-out run that a retry repeats.
#include "node/cli/commands/jobs/retry.h"

#include "crdt/hlc_stamp.h"
#include "crdt/scope_match.h"
#include "node/cli/client/job_graph.h"
#include "node/cli/client/run_search.h"
#include "node/cli/client/signed_results.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/output/print.h"
#include "node/cli/validate/resource_demand.h"
#include "node/core/jobs/causes/upstream_fan_in.h"
#include "node/ledger/definition_validator.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/run_kind.h"
#include "node/ledger/run_outcome.h"
#include "node/os/clock.h"
#include "proto/reason/reason.h"
#include "proto/record/node_filter.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

// Returns true if the task has no outcome, as on an offline node, or waits for the end of a drain.
static bool may_still_run(const struct control_run *row)
{
    const char *held = reason_find(row->reason, REASON_UNTIL_UNDRAINED);
    return run_status_of_reply(row) == LEDGER_OPEN ||
           (held && reason_number(held, "until") >= clock_wall_ms());
}

const char *retry_tasks_node(const struct control_run *task)
{
    return task->node[0] ? task->node : task->owner; // a task that never started has no executor
}

static int compare_nodes(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct node_id));
}

// Collects the tasks of a due time that no node has started. The history lists them as separate rows.
static int find_unstarted_tasks(struct repeat *repeat)
{
    struct client *client = &repeat->session.client;
    const struct control_run *run = repeat->run;
    const struct control_request request = run_search_period(run->job, run->due_ms, run->due_ms);
    client_send(client, &request);
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_RUN, &reply);) {
        const struct control_run *row = &reply.is.run;
        const bool has_trigger =
            row->trigger == run->trigger && row->schedule_version == run->schedule_version;
        if (has_trigger && control_run_is_calendar(row) && row->due_ms <= run->due_ms &&
            run->due_ms <= row->last_due_ms)
            task_rows_add(&repeat->tasks, row);
    }
    return client_has_answer(client) ? COMMAND_DONE : client_end(client);
}

static bool is_member(const struct repeat *repeat, const struct demand_nodes *members,
                      const struct node_id *id)
{
    const struct directory_node *node = directory_find(&repeat->session.directory, id);
    return !node || (!node->is_revoked && FIND_BY(members->members, members->count, node, id));
}

int retry_tasks_choose_nodes(struct repeat *repeat, const char *only)
{
    CLEANUP(demand_nodes_deinit) struct demand_nodes members = {0};
    RETURN_IF_ERROR(demand_nodes_load(&repeat->session.client, &members));
    RETURN_IF_ERROR(nodes_load(&repeat->session));
    if (!repeat->tasks.count && control_run_is_calendar(repeat->run))
        RETURN_IF_ERROR(find_unstarted_tasks(repeat));
    const struct task_rows *rows = repeat->tasks.count ? &repeat->tasks : &repeat->runs;
    const char *waiting = NULL, *departed = NULL, *left_out = NULL;
    size_t left_out_count = 0;
    for (const struct control_run *row = rows->rows; row < rows->rows + rows->count; row++) {
        const char *node = retry_tasks_node(row);
        const bool is_wanted = !only || strcmp(node, only) == 0;
        if (run_target_of(&row->target) != RUN_ONE_NODE || row->status == LEDGER_OK)
            continue;
        const bool has_departed = !is_member(repeat, &members, &row->target);
        if (is_wanted && !has_departed && !may_still_run(row)) {
            repeat->node = repeat->target_count ? NULL : node;
            repeat->node_id = row->target;
            *APPEND(repeat->targets, repeat->target_count, repeat->target_capacity) = row->target;
            continue;
        }
        if (is_wanted)
            *(has_departed ? &departed : &waiting) = node;
        left_out = node;
        left_out_count++;
    }
    if (waiting && !repeat->target_count)
        return print_failure("the task of %s on %s has not ended, or may still run when that node returns "
                             "or its drain ends; wait for it, or use `katydid cancel %s`",
                             repeat->job, waiting, repeat->job);
    if (departed && !repeat->target_count)
        return print_failure("%s is no longer in the fleet, so its task of %s cannot be repeated; %s",
                             departed, repeat->job, retry_advise_new_run(repeat).text);
    if (only && !repeat->target_count)
        return print_failure(
            "that run of %s has no unsuccessful task on %s; `katydid runs %s` lists its tasks", repeat->job,
            only, repeat->job);
    if (left_out)
        print_notice("left out %s%s; the run is ok only when all its nodes have succeeded", left_out,
                     left_out_count > 1
                         ? print_format(" and %s", print_count(left_out_count - 1, "other node").text).text
                         : "");
    if (repeat->target_count)
        qsort(repeat->targets, repeat->target_count, sizeof *repeat->targets, compare_nodes);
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

// Leaves out the items that have succeeded, unless they came from another list.
static int choose_items(struct repeat *repeat, const struct definition *definition)
{
    struct run_request *request = &repeat->request;
    if (repeat->run->trigger == OCCURRENCE_RUN_REQUEST && !request->list.content.size_bytes)
        return print_failure("no upstream run started that run of %s, so it has no list; retry the run that "
                             "%s started, or run that job again",
                             repeat->job, name_short_job(definition->each.job));
    const struct reason problem = validator_check_list(definition, &request->list);
    if (problem.packed[0])
        return print_failure("%s", reason_text(problem.packed).text);
    bool has_done = false;
    const size_t size = request->list.count / 8 + 1;
    uint8_t *done = memset(arena_alloc(&repeat->arena, size, 1), 0, size);
    for (size_t i = 0; i < repeat->tasks.count; i++) {
        const struct control_run *task = &repeat->tasks.rows[i];
        const uint32_t index = spread_task_of(&task->target).number - 1;
        if (!repeat->is_again && run_status_of_reply(task) == LEDGER_OK &&
            task->list_tag == values_list_tag(&request->list, definition->each.key) &&
            index < request->list.count) {
            done[index / 8] |= (uint8_t)(1U << index % 8);
            has_done = true;
        }
    }
    request->done_items = bytes_of(done, size);
    request->kept_files = repeat->run->task_index; // which also has their values
    request->keeps_files = has_done && request->kept_files.size_bytes;
    return sign_check(&repeat->session.signer, SCOPE_DEFINE, definition->namespace_name, definition->user);
}

// Returns true if the job still divides its runs as when it had the task. Otherwise all the work is redone.
static bool is_current_task(const struct repeat *repeat, const struct node_id *target)
{
    const struct definition *definition = &repeat->session.view.signed_.definition;
    const struct spread *fanout = &definition->fanout;
    if (definition_has_each(definition)) // choose_items() compares the lists
        return true;
    return fanout->kind &&
           spread_task_of(target).count == (spread_is_at_once(fanout->kind) ? fanout->count : 0);
}

int retry_tasks_choose(struct repeat *repeat)
{
    if (definition_has_each(&repeat->session.view.signed_.definition))
        return choose_items(repeat, &repeat->session.view.signed_.definition);
    if (repeat->is_again)
        return COMMAND_DONE;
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

int retry_tasks_keep_files(struct repeat *repeat)
{
    struct run_request *request = &repeat->request;
    request->keeps_files =
        repeat->old.keeps_files && (!repeat->old.done_count || is_current_task(repeat, repeat->old.done));
    for (const struct control_run *task = repeat->tasks.rows; task < repeat->tasks.rows + repeat->tasks.count;
         task++)
        request->keeps_files |=
            task->files.size_bytes && task->status == LEDGER_OK && is_current_task(repeat, &task->target);
    if (request->keeps_files)
        request->kept_files = repeat->run->task_count ? repeat->run->task_index : repeat->old.kept_files;
    if (!request->keeps_files || request->kept_files.size_bytes)
        return COMMAND_DONE;
    struct graph *graph = &repeat->graph;
    if (!graph->count)
        RETURN_IF_ERROR(graph_load(graph, &repeat->session));
    for (size_t i = 0; i < graph->count; i++) {
        const struct definition *taker = graph->jobs[i].definition;
        if (taker && upstream_gives_files(taker, repeat->run->job))
            return print_failure("%s needs the files of that run, which are listed once no node of %s is "
                                 "awaited; try again then, or use `katydid run %s`",
                                 name_short_job(graph->jobs[i].name), repeat->job, repeat->job);
    }
    return COMMAND_DONE;
}

int retry_tasks_prove_kept(struct repeat *repeat)
{
    CLEANUP(signed_results_deinit) struct signed_results results = {0};
    const struct control_run *run = repeat->run;
    const struct content_ref *files = &repeat->request.kept_files;
    const struct result_query query = {run->job, run->due_ms, .cause = &run->cause};
    const bool has_new_files = repeat->request.keeps_files && files->size_bytes &&
                               !content_ref_equal(files, &repeat->old.kept_files);
    if (repeat->is_again || (!repeat->tasks.count && !has_new_files))
        return COMMAND_DONE;
    RETURN_IF_ERROR(signed_results_load(&repeat->session, &query, &(struct upstream_key){.root = run->root},
                                        &repeat->arena, &results));
    size_t unproven_count = 0;
    for (const struct control_run *task = repeat->tasks.rows; task < repeat->tasks.rows + repeat->tasks.count;
         task++)
        unproven_count += run_status_of_reply(task) == LEDGER_OK &&
                          !signed_results_prove(
                              &results, &(struct signed_results_filter){task->target, .status = LEDGER_OK});
    if (unproven_count)
        retry_doubt(repeat, "%s of that run succeeded", print_count(unproven_count, "task").text);
    if (has_new_files && !signed_results_prove(&results, &(struct signed_results_filter){.files = files}))
        retry_doubt(repeat, "these are the files of the tasks that succeeded");
    return COMMAND_DONE;
}
