// retry.c - the `retry` command: requests a new run in place of one that did not succeed.
//
// The request has the old run's root, so the chain goes on. It also holds what the old run was given, because
// its trigger may have expired: the event's data, the member change, the overrides of a manual run, and the
// upstream runs and values.
#include "crdt/hlc_stamp.h"
#include "crdt/scope_match.h"
#include "node/calendar/due_times.h"
#include "node/calendar/instant.h"
#include "node/cli/client/job_graph.h"
#include "node/cli/client/result_fields.h"
#include "node/cli/client/run_data.h"
#include "node/cli/client/run_ref.h"
#include "node/cli/client/upstream_runs.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/commands.h"
#include "node/cli/commands/batches/batches.h"
#include "node/cli/commands/jobs/run.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "node/cli/output/task_rows.h"
#include "node/cli/validate/voter_advice.h"
#include "node/core/triggers/sources/member_change_hash.h"
#include "node/core/triggers/sources/upstream_fan_in.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/run_kind.h"
#include "node/ledger/run_outcome.h"
#include "node/os/clock.h"
#include "proto/base/text.h"
#include "proto/reason/reason.h"
#include "proto/record/node_filter.h"
#include "proto/record/step_values.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct repeat {
    struct session session;
    struct arena arena;
    struct task_rows runs, tasks;
    const struct control_run *run; // the run to repeat
    const char *typed;             // how the user named it
    const char *job;               // its short name
    const char *node;              // for a job on every node: the only node that is to run it, or NULL
    struct hash payload;           // the request's data, if the event has a payload
    struct buffer payload_data, done_nodes, upstream_files;
    struct run_request request;
    const char *context[RUN_REQUEST_CONTEXT_COUNT_MAX];
    const char *variables[LIMIT_INPUT_COUNT_MAX];
    struct run_request old;         // the request of that run, or zero
    struct node_id *targets, *done; // owned
    size_t target_count, target_capacity, done_count, done_capacity;
};

static void repeat_deinit(struct repeat *repeat)
{
    session_close(&repeat->session);
    arena_deinit(&repeat->arena);
    buffer_deinit(&repeat->payload_data);
    buffer_deinit(&repeat->done_nodes);
    buffer_deinit(&repeat->upstream_files);
    task_rows_deinit(&repeat->runs);
    task_rows_deinit(&repeat->tasks);
    free(repeat->targets);
    free(repeat->done);
}

// Refuses a run that has not ended or has succeeded, and a row that stands for several due times.
static int check_outcome(const struct repeat *repeat)
{
    const struct control_run *run = repeat->run;
    const char *job = repeat->job;
    char from[INSTANT_TEXT_SIZE], until[INSTANT_TEXT_SIZE];
    const enum ledger_status outcome = run_status_of_reply(run);
    if (outcome == LEDGER_OPEN)
        return print_failure("that run of %s has %s; wait for it, or use `katydid cancel %s`", job,
                             run_reply_is_retrying(run) ? "another attempt pending" : "not ended", job);
    if (outcome == LEDGER_OK)
        return print_failure("that run of %s succeeded; `katydid run %s` starts a new chain", job, job);
    if (run->count <= 1)
        return COMMAND_DONE;
    if (!control_run_is_calendar(run))
        return print_failure(
            "that row of %s stands for %llu runs, whose causes are not stored; use `katydid run %s`", job,
            (unsigned long long)run->count, job);
    instant_print(run->due_ms, from);
    instant_print(run->last_due_ms, until);
    return print_failure("%s has not run for %llu due times; use `katydid run %s --from %s --until %s`", job,
                         (unsigned long long)run->count, job, from, until);
}

static int find_run(struct repeat *repeat, const char *typed)
{
    struct client *client = &repeat->session.client;
    struct run_ref ref;
    struct control_reply reply;
    RETURN_IF_ERROR(run_ref_resolve(client, typed, &ref));
    client_send(client,
                &(struct control_request){
                    .kind = CONTROL_RUNS, .job = ref.job, .run = ref.run, .limit = ref.run[0] ? 2 : 1});
    while (client_next(client, CONTROL_REPLY_RUN, &reply))
        task_rows_add(reply.is.run.is_task ? &repeat->tasks : &repeat->runs, &reply.is.run);
    if (!client_has_answer(client))
        return client_end(client);
    if (repeat->runs.count > 1)
        return print_failure("several runs have an id that begins with %s; give more digits", typed);
    if (!repeat->runs.count)
        return print_status(COMMAND_NOT_FOUND, "there is no run %s %s; `katydid runs` lists them",
                            ref.run[0] ? "called" : "of", typed);
    const struct control_run *run = repeat->run = repeat->runs.rows;
    repeat->job = name_short_job(run->job);
    repeat->typed = run->has_run
                        ? arena_text_format(&repeat->arena, "%s", print_hex(&run->run, RUN_ID_SIZE).text)
                        : typed;
    if (!ref.run[0] && strcmp(run->job, ref.job) != 0)
        return print_failure("the agent returned a run of %s instead of %s; do not trust it", repeat->job,
                             typed);
    return check_outcome(repeat);
}

static void add_context(struct repeat *repeat, const char *name, const char *value)
{
    repeat->context[repeat->request.context_count++] =
        arena_text_format(&repeat->arena, "%s=%s", name, value);
}

static void add_due(struct repeat *repeat, int64_t due_ms)
{
    char text[INSTANT_TEXT_SIZE];
    instant_print(due_ms, text);
    add_context(repeat, "KATYDID_DUE", text);
}

// ---- what the old run was given ----

// Returns true if the event may start the job. Any node can sign an event, and the agent chooses which one we
// see, so without this check the operator's signature would pass on data that the runner refuses.
static bool accepts_event(const struct session *session, const struct event_record *event,
                          const struct record_id *id, const struct node_id *signer,
                          const struct directory_node *node)
{
    const struct definition *definition = &session->view.signed_.definition;
    const struct permission_request request = {.record = &id->hash,
                                               .action = SCOPE_TRIGGER,
                                               .namespace_name = event->namespace_name,
                                               .labels = &definition->where,
                                               .stamp = event->stamp,
                                               .authority_number = event->authority_number};
    char name[NAME_JOB_SIZE];
    name_join_job(event->namespace_name, event->name, name);
    if (event_record_is_line(event)) // copy_event() keeps it on the node that has read it
        return node && !node->is_revoked && definition_find_stream(definition) &&
               directory_node_is_selected(node, definition) && strcmp(name, session->view.job) == 0;
    if (event->is_webhook)
        return directory_node_has_delivered(node, event, definition, definition_webhook_trigger(definition));
    if (node ? node->is_revoked
             : permission_check_at(&session->trust.log, signer, &request, clock_wall_ms()) !=
                   PERMISSION_GRANTED)
        return false;
    for (size_t i = 0; i < definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &definition->triggers[i];
        if (trigger->kind == DEFINITION_EVENT && name_glob(trigger->name, name) &&
            trigger->from != (node ? DEFINITION_FROM_OPERATORS : DEFINITION_FROM_NODES) &&
            (!node || directory_node_fires(node, definition, trigger)))
            return true;
    }
    return false;
}

static int copy_event(struct repeat *repeat, struct bytes record)
{
    struct session *session = &repeat->session;
    struct envelope envelope;
    struct event_record event;
    char name[NAME_JOB_SIZE];
    if (envelope_parse(record, &envelope) || event_record_decode(envelope.body, &repeat->arena, &event))
        return print_failure("the event of that run of %s cannot be read by this version", repeat->job);
    const struct authority_log_operator *by =
        authority_log_find_operator(&session->trust.log, &envelope.signer);
    if (!by)
        RETURN_IF_ERROR(nodes_load(session));
    const struct directory_node *node = by ? NULL : directory_find(&session->directory, &envelope.signer);
    const struct public_key *key =
        node ? &node->key : authority_log_find_key(&session->trust.log, &envelope.signer);
    struct record_id id;
    if (!key || (!by && !node) || envelope_verify(&envelope, &session->trust.log.fleet, key, &id) ||
        !hash_equal(&id.hash, &repeat->run->cause))
        return print_failure("the event of that run of %s cannot be verified; use `katydid run %s --data`",
                             repeat->job, repeat->job);
    name_join_job(event.namespace_name, event.name, name);
    if (!accepts_event(session, &event, &id, &envelope.signer, node))
        return print_failure("%s does not accept the event %s from %s, so that run cannot be repeated; use "
                             "`katydid run %s --data`",
                             repeat->job, name_short_job(name), by ? by->name : node->name, repeat->job);
    add_due(repeat, stamp_wall_ms(event.stamp));
    add_context(repeat, "KATYDID_EVENT", name);
    add_context(repeat, "KATYDID_EVENT_FROM", by ? by->name : node->name);
    repeat->payload = event.payload.hash;
    repeat->request.payload_bytes = event.payload.size_bytes;
    repeat->request.data = event.payload.size_bytes ? bytes_of(&repeat->payload, HASH_SIZE) : event.data;
    if (event_record_is_line(&event)) {
        repeat->target_count = 0;
        *APPEND(repeat->targets, repeat->target_count, repeat->target_capacity) = envelope.signer;
    }
    return COMMAND_DONE;
}

// Nobody signs a member change, so this checks what the runner would: that the node belongs to the fleet, and
// that the job has a trigger for the change.
static int copy_member(struct repeat *repeat, const struct frame_member *change)
{
    const struct definition *definition = &repeat->session.view.signed_.definition;
    const char *kind = member_change_text(change->change);
    RETURN_IF_ERROR(nodes_load(&repeat->session));
    const struct directory_node *node = directory_find(&repeat->session.directory, &change->node);
    for (size_t i = 0; node && kind[0] && i < definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &definition->triggers[i];
        if (trigger->kind != DEFINITION_MEMBER || !(trigger->changes & change->change) ||
            !directory_node_fires(node, definition, trigger))
            continue;
        add_due(repeat, repeat->run->due_ms);
        add_context(repeat, "KATYDID_MEMBER", node->name);
        add_context(repeat, "KATYDID_MEMBER_CHANGE", kind);
        return COMMAND_DONE;
    }
    return print_failure("%s has no trigger for the member change of that run (%s of %s); `katydid run %s` "
                         "runs the job without KATYDID_MEMBER",
                         repeat->job, kind, node ? node->name : "an unknown node", repeat->job);
}

// Returns true if the signer of a verified request may start commands on every node that the job selects.
static bool reaches_all_nodes(const struct session *session, struct bytes record)
{
    struct envelope envelope;
    return envelope_parse(record, &envelope) == 0 &&
           scope_has_node(permission_find_scope(&session->trust.log, &envelope.signer),
                          &session->view.signed_.definition.where);
}

static int copy_request(struct repeat *repeat, struct bytes record)
{
    struct run_request *request = &repeat->request, old;
    RETURN_IF_ERROR(
        trust_open_run_request(&repeat->session.trust, repeat->run->job, record, &repeat->arena, &old));
    if (old.from_ms && !repeat->run->has_run && repeat->run->root.time_ms == stamp_wall_ms(old.stamp)) {
        char from[INSTANT_TEXT_SIZE], until[INSTANT_TEXT_SIZE];
        instant_print(old.from_ms, from);
        instant_print(old.until_ms, until);
        return print_failure("that row of %s stands for a backfill that never began; use `katydid run %s "
                             "--from %s --until %s`",
                             repeat->job, repeat->job, from, until);
    }
    if (old.user[0] && strcmp(old.user, repeat->session.view.signed_.definition.user) != 0)
        return print_failure(
            "that run of %s had its own arguments or variables for user %s, but the job now runs as "
            "another user; use `katydid run %s`",
            repeat->job, old.user, repeat->job);
    if ((old.user[0] || old.data.size) && !reaches_all_nodes(&repeat->session, record))
        return print_failure("that run of %s got its arguments, variables or data from a key that is limited "
                             "to some nodes, and a retry would lift that limit; use `katydid run %s`",
                             repeat->job, repeat->job);
    repeat->old = old;
    request->has_arguments = old.has_arguments;
    request->arguments = old.arguments;
    request->argument_count = old.argument_count;
    request->variables = old.variables;
    request->variable_count = old.variable_count;
    request->data = old.data;
    request->upstream_files = old.upstream_files;
    request->payload_bytes = old.payload_bytes;
    request->targets = old.targets;
    request->target_count = old.target_count;
    for (size_t i = 0; i < old.done_count; i++)
        *APPEND(repeat->done, repeat->done_count, repeat->done_capacity) = old.done[i];
    for (; request->context_count < old.context_count; request->context_count++)
        repeat->context[request->context_count] = old.context[request->context_count];
    if (!request->context_count)
        add_due(repeat, repeat->run->root.time_ms);
    return COMMAND_DONE;
}

// Passes the values that the job takes from an upstream run. The runner denies the run if one is missing.
static int copy_inputs(struct repeat *repeat, const struct upstream_run *upstream)
{
    const struct definition *definition = &repeat->session.view.signed_.definition;
    const struct result_query query = {upstream->job, upstream->listed_ms, .run = &upstream->run};
    const struct bytes values = definition->input_count
                                    ? result_fetch_field(&repeat->session.client, &query, &repeat->arena)
                                    : (struct bytes){0};
    for (size_t i = 0; i < definition->input_count; i++) {
        const struct definition_input *input = &definition->inputs[i];
        struct bytes value;
        if (strcmp(input->job, upstream->job) != 0 || !values_find(values, input->key, &value))
            continue;
        if (!input->is_raw && !values_is_plain(value))
            return print_failure(
                "%s",
                reason_text(reason_make(REASON_INPUT_NOT_PLAIN, input->variable, input->job).packed).text);
        repeat->variables[repeat->request.variable_count++] = arena_text_format(
            &repeat->arena, "%s=%.*s", input->variable, (int)value.size, (const char *)value.data);
    }
    return COMMAND_DONE;
}

static int copy_upstream_files(struct repeat *repeat, const struct upstream_runs *upstream)
{
    for (const struct upstream_run *item = upstream->items; item < upstream->items + upstream->count;
         item++) {
        if (item->has_task_files && !item->files.size_bytes)
            return print_failure("no reachable node has the list of the files of that run of %s; `katydid "
                                 "run %s` starts a new chain",
                                 name_short_job(item->job), name_short_job(item->job));
        buffer_add(&repeat->upstream_files, &item->files.hash, HASH_SIZE);
        buffer_add_u64(&repeat->upstream_files, item->files.size_bytes);
    }
    repeat->request.upstream_files = buffer_view(&repeat->upstream_files);
    return COMMAND_DONE;
}

static int copy_upstream(struct repeat *repeat)
{
    static const char *const NAMES[] = {"KATYDID_UPSTREAM_JOB", "KATYDID_UPSTREAM_OUTCOME",
                                        "KATYDID_UPSTREAM_RUNS", "KATYDID_UPSTREAM_DUE"};
    const struct control_run *run = repeat->run;
    // A join that was given up can only be completed by upstream runs that came later
    const bool is_given_up =
        reason_code(run->reason) == REASON_JOIN_GIVEN_UP || reason_code(run->reason) == REASON_JOIN_FORGOTTEN;
    const struct upstream_runs_query query = {
        &repeat->session.view.signed_.definition, run->trigger, &run->root,
        is_given_up ? 0 : MAX_OF(run->due_ms, run->ended_ms), repeat->node};
    const char *words[COUNT_OF(NAMES)] = {0};
    struct upstream_runs upstream;
    int64_t ended_ms = 0;
    upstream_runs_find(&repeat->session.client, &query, &upstream);
    if (upstream.has_node_runs && !repeat->node && query.definition->spread == DEFINITION_SPREAD_ALL &&
        (query.definition->input_count || query.definition->files.takes_upstream))
        return print_failure("each node of %s has its own inputs; repeat one node at a time with "
                             "`katydid retry %s --on NODE`",
                             repeat->job, repeat->typed);
    if (!upstream.is_complete)
        return print_failure(
            "the upstream runs of that run of %s are not in the history of any reachable node; "
            "`katydid run %s` starts a new chain",
            repeat->job, repeat->job);
    for (const struct upstream_run *item = upstream.items; item < upstream.items + upstream.count; item++) {
        char due[INSTANT_TEXT_SIZE] = "-";
        const struct print_text id = print_hex(&item->run, RUN_ID_SIZE);
        if (item->due_ms)
            instant_print(item->due_ms, due);
        const char *const own[] = {item->job, ledger_status_text(item->status),
                                   run_id_equal(&item->run, &(struct run_id){{0}}) ? "-" : id.text, due};
        for (size_t i = 0; i < COUNT_OF(NAMES); i++)
            words[i] = arena_text_format(&repeat->arena, "%s%s%s", words[i] ? words[i] : "",
                                         words[i] ? " " : "", own[i]);
        ended_ms = MAX_OF(ended_ms, item->ended_ms);
        RETURN_IF_ERROR(copy_inputs(repeat, item));
    }
    add_due(repeat, ended_ms);
    if (query.definition->files.takes_upstream)
        RETURN_IF_ERROR(copy_upstream_files(repeat, &upstream));
    for (size_t i = 0; i < COUNT_OF(NAMES); i++)
        add_context(repeat, NAMES[i], words[i]);
    return COMMAND_DONE;
}

// The files are named only on the node that saw them change. Its runner keeps the list, and finds it by the
// run's root.
static int ask_for_files(struct repeat *repeat)
{
    const enum ledger_status outcome = run_status_of_reply(repeat->run);
    if (!repeat->tasks.count && (outcome == LEDGER_MISSED || outcome == LEDGER_DENIED))
        return print_failure("that run of %s never started, so its files get a new run by themselves; "
                             "`katydid runs %s` shows it",
                             repeat->job, repeat->job);
    repeat->context[repeat->request.context_count++] = RUN_REQUEST_FILES;
    return COMMAND_DONE;
}

// Says what to do instead for a run whose event, request or member change is not stored.
static int refuse(const struct repeat *repeat, const struct definition_trigger *trigger)
{
    const struct control_run *run = repeat->run;
    const char *job = repeat->job;
    if (control_run_is_retry(run))
        return print_failure(
            "the request for that retry of %s is not stored; find the run that it was to repeat with "
            "`katydid runs %s --failed`, and give its id to `katydid retry`",
            job, job);
    if (run->trigger == OCCURRENCE_RUN_REQUEST)
        return print_failure("the options of that manual run of %s are not stored; "
                             "give `katydid run %s` again with the same options",
                             job, job);
    if (trigger && trigger->kind == DEFINITION_EVENT)
        return print_failure("the event of that run of %s is not stored; "
                             "use `katydid run %s --data DATA`, or `katydid emit` for all jobs of the event",
                             job, job);
    if (trigger && trigger->kind == DEFINITION_STREAM)
        return print_failure("the line of that run is not stored; use `katydid run %s --data LINE`", job);
    if (trigger && trigger->kind == DEFINITION_MEMBER)
        return print_failure(
            "the member change of that run of %s is not stored; `katydid why %s` shows it, and "
            "`katydid run %s` runs the job without KATYDID_MEMBER",
            job, job, job);
    return print_failure("what triggered that run of %s is not stored, or the trigger has been edited; "
                         "`katydid run %s` starts a new chain%s",
                         job, job,
                         due_count_kind(&repeat->session.view.signed_.definition, DEFINITION_FILE)
                             ? ", and `touch` hands over a watched file again"
                             : "");
}

static int copy_cause(struct repeat *repeat)
{
    const struct control_run *run = repeat->run;
    const struct definition *definition = &repeat->session.view.signed_.definition;
    const struct definition_trigger *trigger =
        run->trigger_text[0] && run->trigger < definition->trigger_count ? &definition->triggers[run->trigger]
                                                                         : NULL;
    if (trigger && trigger->kind == DEFINITION_AFTER)
        return copy_upstream(repeat);
    if (trigger && trigger->kind == DEFINITION_FILE)
        return ask_for_files(repeat);
    if (trigger && trigger->kind == DEFINITION_BOOT) {
        if (!trigger->ensures)
            repeat->context[repeat->request.context_count++] = RUN_REQUEST_BOOT;
        return COMMAND_DONE;
    }
    if (run->trigger != OCCURRENCE_RUN_REQUEST && ledger_root_is_calendar(&run->root) &&
        run->root.time_ms == run->due_ms) {
        add_due(repeat, run->due_ms);
        return COMMAND_DONE;
    }
    const struct result_query query = {run->job, MAX_OF(run->due_ms, run->ended_ms), .cause = &run->cause};
    const struct bytes record = result_fetch_field(&repeat->session.client, &query, &repeat->arena);
    struct frame_member change = {0};
    if (member_change_decode(record, &run->cause, &change))
        return copy_member(repeat, &change);
    if (record.size)
        return run->trigger == OCCURRENCE_RUN_REQUEST ? copy_request(repeat, record)
                                                      : copy_event(repeat, record);
    // An edit of the schedule hides which trigger it was. The runner knows whether it has files for the run.
    if (!trigger && run->trigger != OCCURRENCE_RUN_REQUEST && run->has_run && !run->root.time_ms &&
        hash_equal(&run->root.cause, &run->cause) && due_count_kind(definition, DEFINITION_FILE))
        return ask_for_files(repeat);
    return refuse(repeat, trigger);
}

// Returns true if the task has no outcome, as on an offline node, or waits for the end of a drain.
static bool may_still_run(const struct control_run *row)
{
    const char *held = reason_find(row->reason, REASON_UNTIL_UNDRAINED);
    return run_status_of_reply(row) == LEDGER_OPEN ||
           (held && reason_number(held, "until") >= clock_wall_ms());
}

// Reports that `node` is not retried. Refuses if no node is left, or a downstream job would start too early.
static int leave_out(struct repeat *repeat, const char *node)
{
    struct print_text downstream;
    RETURN_IF_ERROR(graph_find_downstream(&repeat->session, repeat->run->job, &downstream));
    if (!repeat->target_count || downstream.text[0])
        return print_failure("the task of %s on %s may still run when that node returns or its drain ends; "
                             "wait for it, or use `katydid cancel %s`",
                             repeat->job, node, repeat->job);
    print_notice("left out %s, and any other node whose task may still run", node);
    return COMMAND_DONE;
}

// The nodes of a per-node job decide for themselves, so those that did not succeed are named: all of them, or
// the one called `only`.
static int choose_nodes(struct repeat *repeat, const char *only)
{
    const struct task_rows *rows = repeat->tasks.count ? &repeat->tasks : &repeat->runs;
    const char *unfinished = NULL;
    for (const struct control_run *row = rows->rows; row < rows->rows + rows->count; row++) {
        const char *node = row->node[0] ? row->node : row->owner; // a task that never started has no executor
        if (run_status_of_reply(row) == LEDGER_OK || run_target_of(&row->target) == RUN_ANY_NODE ||
            (only && strcmp(node, only) != 0))
            continue;
        if (may_still_run(row)) {
            unfinished = node;
            continue;
        }
        *APPEND(repeat->targets, repeat->target_count, repeat->target_capacity) = row->target;
        repeat->node = repeat->target_count == 1 ? node : NULL;
    }
    if (unfinished)
        return leave_out(repeat, unfinished);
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

// Refuses a retry that takes several runs if a job depends on them, because each would trigger that job.
static int check_divisible(struct repeat *repeat)
{
    struct print_text downstream;
    RETURN_IF_ERROR(graph_find_downstream(&repeat->session, repeat->run->job, &downstream));
    if (downstream.text[0])
        return print_failure("a retry on more than %zu nodes takes several runs, and each would start %s; "
                             "use `katydid run %s`",
                             sign_target_count_max(), downstream.text, repeat->job);
    return COMMAND_DONE;
}

// Leaves out the tasks that succeeded. With `spread: N`, their nodes must not get another task either.
static int choose_tasks(struct repeat *repeat)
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

// Lets downstream jobs have the files of the tasks that are not run again.
static int keep_files(struct repeat *repeat)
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

// Shows what is about to be signed, because the agent has chosen it, and not the user.
static void print_request(const struct repeat *repeat)
{
    const struct run_request *request = &repeat->request;
    print_line("retrying %s", repeat->job);
    if (request->data.size)
        run_data_print("  data      ",
                       request->payload_bytes ? buffer_view(&repeat->payload_data) : request->data,
                       LIMIT_EVENT_DATA_SIZE_MAX);
    for (size_t i = 0; i < request->context_count; i++)
        if (text_starts_with(request->context[i], "KATYDID_MEMBER"))
            print_line("  variable  %s", request->context[i]);
    for (size_t i = 0; i < request->argument_count; i++)
        print_line("  argument  %s", request->arguments[i]);
    for (size_t i = 0; i < request->variable_count; i++)
        print_line("  variable  %s", request->variables[i]);
    fflush(stdout);
}

int commands_retry(const struct command_line *line)
{
    if (command_line_has(line, "failed") || batch_ref_is_meant(line))
        return batches_retry(line);
    CLEANUP(repeat_deinit) struct repeat repeat = {.arena.ceiling = SIZE_MAX};
    struct session *session = &repeat.session;
    struct run_request *request = &repeat.request;
    RETURN_IF_ERROR(session_open_signing(line, session));
    RETURN_IF_ERROR(find_run(&repeat, command_line_argument(line, 0)));
    RETURN_IF_ERROR(job_view_open(&session->client, &session->trust, repeat.run->job, &session->view));
    const struct definition *definition = &session->view.signed_.definition;
    RETURN_IF_ERROR(sign_check(&session->signer, SCOPE_TRIGGER, definition->namespace_name, NULL));
    RETURN_IF_ERROR(voter_advice_check_retry(&session->client, definition, repeat.run));
    RETURN_IF_ERROR(run_request_prepare(line, session, request));
    request->root = repeat.run->root;
    request->context = repeat.context;
    request->variables = repeat.variables;
    const bool is_per_node = definition->spread == DEFINITION_SPREAD_ALL;
    if (!is_per_node && command_line_has(line, "on"))
        return print_usage("--on selects a task of a job with --spread all, which %s is not", repeat.job);
    if (is_per_node)
        RETURN_IF_ERROR(choose_nodes(&repeat, command_line_find(line, "on")));
    RETURN_IF_ERROR(copy_cause(&repeat));
    RETURN_IF_ERROR(keep_files(&repeat));
    if (request->payload_bytes)
        RETURN_IF_ERROR(load_payload(&repeat));
    if (!is_per_node)
        RETURN_IF_ERROR(choose_tasks(&repeat));
    if (repeat.target_count > sign_target_count_max())
        RETURN_IF_ERROR(check_divisible(&repeat));
    if (repeat.target_count) {
        request->targets = repeat.targets;
        request->target_count = repeat.target_count;
    }
    if (run_request_override_size(request) > RUN_REQUEST_OVERRIDE_SIZE_MAX)
        return print_failure("the inputs of %s total more than %d bytes, which a retry cannot pass",
                             repeat.job, RUN_REQUEST_OVERRIDE_SIZE_MAX);
    if (request->has_arguments || request->variable_count || request->data.size) {
        memcpy(request->user, definition->user, sizeof request->user);
        RETURN_IF_ERROR(
            sign_check(&session->signer, SCOPE_DEFINE, definition->namespace_name, definition->user));
    }
    if (definition->guarantee == DEFINITION_AT_MOST_ONCE)
        RETURN_IF_ERROR(warn_of_offline_nodes(&repeat));
    if (!session->is_printing)
        print_request(&repeat);
    return run_request_submit(line, session, request);
}
