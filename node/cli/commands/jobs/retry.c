// retry.c - the `retry` command: requests a further round of a run that did not succeed.
//
// The request names the run, for which its outcomes count. It also holds what the run was given
// (retry_cause.c), and which of its tasks are to run again (retry_tasks.c).
#include "node/cli/commands/jobs/retry.h"

#include "crdt/scope_match.h"
#include "node/calendar/instant.h"
#include "node/cli/client/job_graph.h"
#include "node/cli/client/run_data.h"
#include "node/cli/client/run_ref.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/commands.h"
#include "node/cli/commands/batches/batches.h"
#include "node/cli/commands/jobs/run.h"
#include "node/cli/output/print.h"
#include "node/cli/validate/resource_demand.h"
#include "node/cli/validate/voter_advice.h"
#include "node/core/jobs/causes/upstream_fan_in.h"
#include "node/ledger/run_kind.h"
#include "node/ledger/run_outcome.h"
#include "node/os/clock.h"
#include "proto/base/sorted_array.h"
#include "proto/base/text.h"
#include "proto/reason/reason.h"
#include "proto/record/parameters.h"
#include "proto/record/transient_job.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void retry_reset(struct repeat *repeat)
{
    arena_deinit(&repeat->arena);
    graph_deinit(&repeat->graph);
    buffer_deinit(&repeat->payload_data);
    buffer_deinit(&repeat->done_nodes);
    task_rows_deinit(&repeat->runs);
    task_rows_deinit(&repeat->tasks);
    free(repeat->targets);
    free(repeat->done);
    memset((char *)repeat + offsetof(struct repeat, arena), 0,
           sizeof *repeat - offsetof(struct repeat, arena));
    repeat->arena.ceiling = SIZE_MAX;
}

void retry_deinit(struct repeat *repeat)
{
    retry_reset(repeat);
    buffer_deinit(&repeat->step_requests);
    session_close(&repeat->session);
}

// Refuses a run that has not ended or has succeeded, and a row that stands for several due times. If the
// user `names_node`, only the task of that node must have ended (retry_tasks.c).
static int check_outcome(const struct repeat *repeat, bool names_node)
{
    const struct control_run *run = repeat->run;
    const char *job = repeat->job;
    char from[INSTANT_TEXT_SIZE], until[INSTANT_TEXT_SIZE];
    const enum ledger_status outcome = run_status_of_reply(run);
    if (outcome == LEDGER_OPEN && !(names_node && run->is_per_node))
        return print_failure("that run of %s has %s; wait for it, or use `katydid cancel %s`", job,
                             run_reply_is_retrying(run) ? "another attempt pending" : "not ended", job);
    if (outcome == LEDGER_OK && !repeat->is_again)
        return print_failure("that run of %s succeeded; --again repeats it and the steps after it, and "
                             "`katydid run %s` starts a new chain",
                             job, job);
    if (run->count <= 1)
        return COMMAND_DONE;
    if (!control_run_is_calendar(run))
        return print_failure(
            "that row of %s stands for %llu runs, whose causes are not stored; use `katydid run %s`", job,
            (unsigned long long)run->count, job);
    instant_print(run->due_ms, from);
    instant_print(run->last_due_ms, until);
    return print_failure("%s has %s for %llu due times; use `katydid run %s --from %s --until %s`", job,
                         repeat->is_again ? "one row" : "not run", (unsigned long long)run->count, job, from,
                         until);
}

// A host chooses no job for the user. A step after the named job is no choice of its own, because signed
// results have to show that its turn has come (retry_cause.c).
static void check_choice(struct repeat *repeat)
{
    const bool follows = repeat->choice == RETRY_FOLLOWS_NAMED && repeat->is_dependent;
    if (repeat->session.client.is_elsewhere && repeat->choice != RETRY_NAMED && !follows)
        retry_doubt(repeat, "%s has to be retried", repeat->job);
}

// The agent lists the tasks, so it could add nodes to those that the user or the old request has named.
static int check_targets(struct repeat *repeat, const char *only)
{
    const struct run_request *request = &repeat->request, *old = &repeat->old;
    const bool is_listed = old->target_count || transient_has_prefix(request->name, TRANSIENT_EXEC_LISTED);
    const struct directory_node *named = NULL;
    if (!only && !is_listed && retry_may_be_widened(repeat))
        retry_doubt(repeat, "that run was not limited to some nodes");
    if (only) {
        RETURN_IF_ERROR(nodes_load(&repeat->session));
        RETURN_IF_ERROR(nodes_find(&repeat->session, only, &named));
    }
    for (size_t i = 0; i < request->target_count; i++)
        if (named ? !node_id_equal(&request->targets[i], &named->id)
                  : is_listed && !node_id_is_among(&request->targets[i], old->targets, old->target_count))
            return print_failure("the agent lists a task of %s on node %s, which was not asked for; use "
                                 "`katydid run %s --on NODE`",
                                 repeat->job, print_hex(&request->targets[i], 4).text, repeat->job);
    return COMMAND_DONE;
}

// Fails if none of the tasks to repeat is on a node that the job still selects. They would wait until the
// request expires.
static int check_selected(struct repeat *repeat)
{
    const struct directory_node *node = NULL;
    if (repeat->target_count)
        RETURN_IF_ERROR(nodes_load(&repeat->session));
    for (size_t i = 0; i < repeat->target_count; i++) {
        node = directory_find(&repeat->session.directory, &repeat->targets[i]);
        if (!node || directory_node_is_selected(node, &repeat->session.view.signed_.definition))
            return COMMAND_DONE;
    }
    return node ? print_failure("%s no longer selects %s, so that task cannot be repeated; select the node "
                                "again, or %s",
                                repeat->job, node->name, retry_advise_new_run(repeat).text)
                : COMMAND_DONE;
}

struct print_text retry_advise_new_run(const struct repeat *repeat)
{
    const struct definition_trigger *trigger =
        trigger_by_number(&repeat->session.view.signed_.definition, repeat->run->trigger);
    return trigger->kind == DEFINITION_AFTER
               ? print_format("repeat the step before it with `katydid retry %s --again`",
                              name_short_job(trigger->jobs[0]))
               : print_format("start a new run with `katydid run %s`", repeat->job);
}

// Fails if the signer's key reaches none of the job's nodes. A denied round would repeat the clean-up.
static int check_scope(struct repeat *repeat)
{
    struct session *session = &repeat->session;
    const struct definition *definition = &session->view.signed_.definition;
    const struct scope *scope = permission_find_scope(&session->trust.log, &session->signer.operator_->id);
    if (scope_has_node(scope, &definition->where))
        return COMMAND_DONE;
    RETURN_IF_ERROR(nodes_load(session));
    for (const struct directory_node *node = NULL; (node = directory_next(&session->directory, node));)
        if (!node->is_revoked && directory_node_is_selected(node, definition) &&
            scope_has_node(scope, &node->labels))
            return COMMAND_DONE;
    return print_failure("operator %s may use none of the nodes of %s; retry it with a key for their labels",
                         session->signer.operator_->name, repeat->job);
}

// Fails on a worker if the retry needs records of other nodes: it would repeat their tasks, or lack its
// inputs.
static int check_worker(const struct repeat *repeat)
{
    const struct definition *definition = &repeat->session.view.signed_.definition;
    if (!repeat->session.client.is_own_only ||
        (!definition->fanout.kind && !retry_follows_upstream(repeat->run)))
        return COMMAND_DONE;
    return print_failure(
        "a worker does not know the other tasks or steps of that run of %s; retry it on a peer", repeat->job);
}

// Loads the named run, or else the job's last one, on `node` unless that is NULL.
static void load_run(struct repeat *repeat, const struct run_ref *ref, const char *node)
{
    struct client *client = &repeat->session.client;
    struct control_reply reply;
    task_rows_deinit(&repeat->runs);
    task_rows_deinit(&repeat->tasks);
    repeat->runs = repeat->tasks = (struct task_rows){0};
    client_send(client, &(struct control_request){.kind = CONTROL_RUNS,
                                                  .job = ref->job,
                                                  .run = ref->run,
                                                  .node = node,
                                                  .limit = ref->run[0] ? 2 : 1});
    while (client_next(client, CONTROL_REPLY_RUN, &reply))
        task_rows_add(reply.is.run.is_task ? &repeat->tasks : &repeat->runs, &reply.is.run);
}

// Returns true if the run has one task, on another node than `node`. With `ensure`, a boot or a file, each
// node has runs of its own.
static bool is_of_other_node(const struct repeat *repeat, const char *node)
{
    return repeat->runs.count && !repeat->tasks.count && repeat->runs.rows->node[0] &&
           strcmp(repeat->runs.rows->node, node) != 0;
}

static int find_run(struct repeat *repeat, const char *typed, const char *only)
{
    struct client *client = &repeat->session.client;
    struct run_ref ref;
    RETURN_IF_ERROR(run_ref_resolve(client, typed, &ref));
    load_run(repeat, &ref, NULL);
    if (only && !ref.run[0] && is_of_other_node(repeat, only)) {
        load_run(repeat, &ref, only);
        if (!repeat->runs.count) // the last run explains the refusal better
            load_run(repeat, &ref, NULL);
    }
    if (!client_has_answer(client))
        return client_end(client);
    if (repeat->runs.count > 1)
        return print_failure("several runs have an id that begins with %s; give more digits", typed);
    if (!repeat->runs.count)
        return print_status(COMMAND_NOT_FOUND, "there is no run %s %s; `katydid runs` lists them",
                            ref.run[0] ? "called" : "of", typed);
    const struct control_run *run = repeat->run = repeat->runs.rows;
    repeat->job = name_short_job(run->job);
    const char *named = command_line_find(repeat->session.signer.line, "job");
    return run_ref_confirm_job(&repeat->session, run->job, named || ref.run[0] ? named : typed,
                               "run that job?");
}

// Returns true if the row was declared lost without a result from the node that may have started it.
static bool is_presumed_lost_on(const struct control_run *row, const char *node)
{
    const enum reason_code code = reason_code(row->reason);
    return row->status == LEDGER_LOST &&
           (code == REASON_VOTES_TAKEN || code == REASON_EXECUTOR_DIED || code == REASON_NODE_UNREACHABLE ||
            code == REASON_OUTCOME_UNKNOWN) &&
           strcmp(reason_string(row->reason, "node").text, node) == 0;
}

// Warns of each offline node that may still be executing the run or one of its tasks.
static int warn_of_offline_nodes(struct repeat *repeat)
{
    struct client *client = &repeat->session.client;
    client_send(client, &(struct control_request){.kind = CONTROL_MEMBERS});
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_MEMBER, &reply);) {
        const struct control_member *member = &reply.is.member;
        bool is_lost = is_presumed_lost_on(repeat->run, member->name);
        for (size_t i = 0; i < repeat->tasks.count; i++)
            is_lost |= is_presumed_lost_on(&repeat->tasks.rows[i], member->name);
        if (is_lost && member->state != CONTROL_ALIVE && member->state != CONTROL_LEFT)
            print_notice("%s is offline and may still be running %s; a retry does not stop that run, so "
                         "check the node",
                         member->name, repeat->job);
    }
    return client_end(client);
}

// Fetches the payload that the request names, to show it and to refuse a retry that could not start.
static int load_payload(struct repeat *repeat)
{
    const struct content_ref ref = run_request_payload(&repeat->request);
    if (run_data_fetch(&repeat->session.client, repeat->run->job, &repeat->run->cause, &repeat->payload_data))
        return client_end(&repeat->session.client);
    return content_ref_matches(&ref, buffer_view(&repeat->payload_data))
               ? COMMAND_DONE
               : print_failure("the agent returned other data than that run of %s had; do not trust it",
                               repeat->job);
}

// Returns true if the node reads the job's results: as a peer, or because it runs the job or one after it.
static bool reads_results(const struct repeat *repeat, const struct control_member *node)
{
    const struct graph *graph = &repeat->graph;
    if (!node->is_worker ||
        definition_selects(&repeat->session.view.signed_.definition, node->name, &node->labels, true))
        return true;
    for (const struct graph_job *job = graph->jobs; job < graph->jobs + graph->count; job++)
        for (size_t i = 0; job->definition && i < job->definition->trigger_count; i++)
            if (upstream_is_named(&job->definition->triggers[i], job->name, repeat->run->job, false) &&
                definition_selects(job->definition, node->name, &node->labels, true))
                return true;
    return false;
}

// Finds a node that would take a round for a run of its own, and so could start a downstream job twice.
static int find_old_node(struct repeat *repeat, char ret_name[NAME_SIZE])
{
    CLEANUP(demand_nodes_deinit) struct demand_nodes nodes = {0};
    RETURN_IF_ERROR(demand_nodes_load(&repeat->session.client, &nodes));
    for (size_t i = 0; i < nodes.count && !ret_name[0]; i++) {
        const struct control_member *node = &nodes.members[i];
        if (node->has_unknown_features || features_has(&node->features, FEATURES_ROUNDS))
            continue;
        if (node->is_worker && !repeat->graph.count)
            RETURN_IF_ERROR(graph_load(&repeat->graph, &repeat->session));
        if (reads_results(repeat, node))
            snprintf(ret_name, NAME_SIZE, "%s", node->name);
    }
    return COMMAND_DONE;
}

// Returns the `order_ms` of the round: the latest among the outcomes that it repeats. An --ensure job has
// none, because its retry applies the current version, whichever has failed.
static int64_t find_order_ms(const struct repeat *repeat)
{
    const struct run_request *request = &repeat->request;
    if (trigger_by_number(&repeat->session.view.signed_.definition, repeat->run->trigger)->kind ==
        DEFINITION_ENSURE)
        return 0;
    int64_t order_ms = repeat->run->order_ms;
    for (size_t i = 0; i < repeat->tasks.count; i++)
        if (node_id_is_among(&repeat->tasks.rows[i].target, request->targets, request->target_count))
            order_ms = MAX_OF(order_ms, repeat->tasks.rows[i].order_ms);
    return order_ms;
}

// Returns true if a node on which the rollout has not succeeded is no longer selected, so that no round can
// repair it.
static bool has_lost_node(const struct repeat *repeat)
{
    const struct session *session = &repeat->session;
    int64_t count = 0;
    for (const struct directory_node *node = NULL; (node = directory_next(&session->directory, node));) {
        const struct control_run *task = FIND_BY(repeat->tasks.rows, repeat->tasks.count, target, &node->id);
        const bool can_run =
            !node->is_revoked && directory_node_is_selected(node, &session->view.signed_.definition);
        if (task && task->status != LEDGER_OK && !can_run)
            return true;
        count += task || (can_run && directory_node_joined_ms(node) <=
                                         MAX_OF(repeat->run->due_ms, repeat->run->ended_ms));
    }
    return !nodes_are_partial(session) && count < reason_number(repeat->run->reason, "total");
}

// Makes the request a further round of the run, or says why it is a run of its own.
static int name_round(struct repeat *repeat, bool is_per_node)
{
    const struct control_run *run = repeat->run;
    const bool was_per_node = run->is_per_node || run_target_of(&run->target) == RUN_ONE_NODE;
    char old[NAME_SIZE] = "";
    RETURN_IF_ERROR(find_old_node(repeat, old));
    if (old[0] && is_per_node)
        return print_failure("node %s is older than 1.2, and would not count a retry for that run of %s; "
                             "upgrade it, or use `katydid run %s --on NODE`",
                             old, repeat->job, repeat->job);
    const bool is_rollout = repeat->session.view.signed_.definition.fanout.kind == SPREAD_ROLLING;
    if (is_rollout)
        RETURN_IF_ERROR(nodes_load(&repeat->session));
    const bool has_other_spread = was_per_node ? !is_per_node : is_per_node && run->has_run;
    if (old[0] || has_other_spread || (is_rollout && has_lost_node(repeat))) {
        print_notice("this retry is listed as a run of its own, because %s",
                     old[0]             ? print_format("node %s is older than 1.2", old).text
                     : has_other_spread ? "the job's --spread has changed"
                                        : "the job no longer selects a node that has not succeeded");
        return COMMAND_DONE;
    }
    repeat->request.root = control_run_next_round(run);
    return COMMAND_DONE;
}

// Shows what is about to be signed, because the agent has chosen it, and not the user.
static void print_request(const struct repeat *repeat)
{
    const struct run_request *request = &repeat->request;
    print_line("retrying %s%s%s", repeat->job, repeat->node ? " on " : "", repeat->node ? repeat->node : "");
    if (request->data.size)
        run_data_print("  data      ",
                       request->payload_bytes ? buffer_view(&repeat->payload_data) : request->data,
                       LIMIT_EVENT_DATA_SIZE_MAX);
    for (size_t i = 0; i < request->context_count; i++)
        if (repeat->has_others_context || repeat->has_unproven_due ||
            text_starts_with(request->context[i], "KATYDID_MEMBER"))
            print_line("  variable  %s", request->context[i]);
    if (request->has_arguments && !request->argument_count)
        print_line(RETRY_NO_ARGUMENTS);
    for (size_t i = 0; i < request->argument_count; i++)
        print_line("  argument  %s", request->arguments[i]);
    for (size_t i = 0; i < request->variable_count; i++)
        print_line("  variable  %s", request->variables[i]);
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct parameter_set set;
    if (parameters_open(request->parameters, &arena, &set))
        for (size_t i = 0; i < set.count; i++)
            print_line("  parameter %s", set.values[i]);
    fflush(stdout);
}

// Completes, checks and shows a request whose inputs and nodes are set.
static int finish_request(struct repeat *repeat)
{
    struct session *session = &repeat->session;
    struct run_request *request = &repeat->request;
    const struct definition *definition = &session->view.signed_.definition;
    if (request->root.round.number)
        request->root.round.order_ms = find_order_ms(repeat);
    if (run_request_override_size(request) > RUN_REQUEST_OVERRIDE_SIZE_MAX)
        return print_failure("the inputs of %s total more than %d bytes, which a retry cannot pass",
                             repeat->job, RUN_REQUEST_OVERRIDE_SIZE_MAX);
    if (request->has_arguments || request->variable_count || request->data.size) {
        memcpy(request->user, definition->user, sizeof request->user);
        RETURN_IF_ERROR(
            sign_check(&session->signer, SCOPE_DEFINE, definition->namespace_name, definition->user));
    }
    if (run_request_names_content(request))
        RETURN_IF_ERROR(sign_check(&session->signer, SCOPE_DEFINE, definition->namespace_name, NULL));
    if (repeat->doubt)
        RETURN_IF_ERROR(retry_confirm(repeat));
    if (!session->is_printing)
        print_request(repeat);
    return COMMAND_DONE;
}

// Submits one request for each chosen node, with that node's inputs. A node whose inputs cannot be passed
// fails the command, but does not hold up the others.
static int submit_each_node(const struct command_line *line, struct repeat *repeat)
{
    const struct run_request shared = repeat->request;
    const char *shared_doubt = repeat->doubt;
    AUTO_FREE struct run_request *parts = base_alloc(repeat->tasks.count + 1, sizeof *parts);
    size_t count = 0;
    for (size_t i = 0; i < repeat->tasks.count; i++) {
        const struct control_run *task = &repeat->tasks.rows[i];
        if (!node_id_is_among(&task->target, shared.targets, shared.target_count))
            continue;
        repeat->node = retry_tasks_node(task);
        repeat->node_id = task->target;
        repeat->doubt = shared_doubt;
        repeat->request = shared;
        repeat->request.targets = &task->target;
        repeat->request.target_count = 1;
        if (retry_cause_copy(repeat) == COMMAND_DONE && finish_request(repeat) == COMMAND_DONE)
            parts[count++] = repeat->request;
        else
            print_notice("left out %s for that reason", repeat->node);
    }
    if (!count)
        return print_failure(
            "no task of that run of %s can get its inputs again; run its upstream job to start a new chain",
            repeat->job);
    if (repeat->is_step)
        retry_chain_sign(repeat, parts, count);
    else
        RETURN_IF_ERROR(run_request_submit_parts(line, &repeat->session, parts, count));
    return count == shared.target_count ? COMMAND_DONE : COMMAND_FAILED;
}

int retry_request(const struct command_line *line, struct repeat *repeat, const char *only)
{
    struct session *session = &repeat->session;
    struct run_request *request = &repeat->request;
    job_view_close(&session->view);
    RETURN_IF_ERROR(job_view_open(&session->client, &session->trust, repeat->run->job, &session->view));
    RETURN_IF_ERROR(check_worker(repeat));
    RETURN_IF_ERROR(check_outcome(repeat, only != NULL));
    RETURN_IF_ERROR(retry_chain_check_current(repeat));
    const struct definition *definition = &session->view.signed_.definition;
    RETURN_IF_ERROR(sign_check(&session->signer, SCOPE_TRIGGER, definition->namespace_name, NULL));
    RETURN_IF_ERROR(check_scope(repeat));
    RETURN_IF_ERROR(repeat->is_again ? voter_advice_check_repeat(&session->client, definition)
                                     : voter_advice_check_retry(&session->client, definition, repeat->run));
    RETURN_IF_ERROR(run_request_prepare(line, session, request));
    request->interface = definition_interface(definition);
    request->root = repeat->run->root;
    request->root.pass.is_repeat = repeat->is_again || repeat->run->is_repeat;
    const bool is_per_node = definition->spread == DEFINITION_SPREAD_ALL;
    if (!is_per_node && only)
        return print_usage("--on selects a task of a job with --spread all, which %s is not", repeat->job);
    if (is_per_node)
        RETURN_IF_ERROR(retry_tasks_choose_nodes(repeat, only));
    RETURN_IF_ERROR(retry_cause_copy(repeat));
    RETURN_IF_ERROR(retry_parameters_copy(repeat));
    if (!is_per_node && !repeat->is_again)
        RETURN_IF_ERROR(retry_tasks_keep_files(repeat));
    if (request->payload_bytes)
        RETURN_IF_ERROR(load_payload(repeat));
    if (!is_per_node) {
        RETURN_IF_ERROR(retry_tasks_choose(repeat));
        RETURN_IF_ERROR(retry_tasks_prove_kept(repeat));
    }
    RETURN_IF_ERROR(repeat->is_again ? retry_chain_again(repeat) : name_round(repeat, is_per_node));
    if (repeat->target_count) {
        request->targets = repeat->targets;
        request->target_count = repeat->target_count;
    }
    check_choice(repeat);
    RETURN_IF_ERROR(check_targets(repeat, only));
    RETURN_IF_ERROR(check_selected(repeat));
    if (definition->guarantee == DEFINITION_AT_MOST_ONCE)
        RETURN_IF_ERROR(warn_of_offline_nodes(repeat));
    if (repeat->has_node_inputs)
        return submit_each_node(line, repeat);
    RETURN_IF_ERROR(finish_request(repeat));
    if (!repeat->is_step)
        return run_request_submit(line, session, request);
    retry_chain_sign(repeat, request, 1);
    return COMMAND_DONE;
}

int commands_retry(const struct command_line *line)
{
    const bool is_again = command_line_has(line, "again");
    const char *only = command_line_find(line, "on");
    if (command_line_has(line, "failed") || batch_ref_is_meant(line))
        return is_again ? print_usage("--again takes a run or a job, not a batch") : batches_retry(line);
    if (is_again && only)
        return print_usage("--again repeats all tasks of a run; omit --on");
    CLEANUP(retry_deinit) struct repeat repeat = {.arena.ceiling = SIZE_MAX};
    CLEANUP(chain_view_deinit) struct chain_view view = {0};
    RETURN_IF_ERROR(session_open_signing(line, &repeat.session));
    RETURN_IF_ERROR(find_run(&repeat, command_line_argument(line, 0), only));
    repeat.is_again = is_again && run_status_of_reply(repeat.run) == LEDGER_OK;
    const bool is_whole = !only && !repeat.is_again && retry_chain_is_meant(&repeat, &view);
    RETURN_IF_ERROR(retry_chain_check_serial(&repeat, is_whole));
    if (is_whole)
        return retry_chain(line, &repeat, &view);
    return retry_request(line, &repeat, only);
}
