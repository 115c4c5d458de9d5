// retry_cause.c - copies what a run was given into the request that repeats it, because its trigger may have
// expired: the event's data, the member change, the overrides of a manual run, and the upstream runs and
// values.
#include "node/cli/commands/jobs/retry.h"

#include "crdt/hlc_stamp.h"
#include "crdt/scope_match.h"
#include "node/calendar/due_times.h"
#include "node/calendar/instant.h"
#include "node/cli/client/signed_results.h"
#include "node/cli/client/upstream_runs.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "node/core/jobs/causes/member_change_hash.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/run_outcome.h"
#include "node/os/clock.h"
#include "proto/base/text.h"
#include "proto/reason/reason.h"
#include "proto/record/step_values.h"

#include <stdio.h>
#include <string.h>

// Returns the Unix time at which the run has ended, or now while other nodes are still running it.
static int64_t end_ms(const struct control_run *run)
{
    return run->status == LEDGER_OPEN ? clock_wall_ms() : run->ended_ms;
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
    // The steps after this one get the time of the root.
    if (MAX_OF(due_ms, repeat->run->root.time_ms) > clock_wall_ms() + LIMIT_STAMP_AHEAD_MS)
        retry_doubt(repeat, "that run was due at a time which is yet to come");
}

// Doubts the root that the agent reports, unless it is the one that the run's cause has begun. Joins pair
// results by their root, so a false one would credit this run's success to another chain run.
static void check_root(struct repeat *repeat, int64_t time_ms, const struct hash *cause)
{
    const struct ledger_root *root = &repeat->run->root;
    if (!ledger_root_is_zero(root) && (root->time_ms != time_ms || !hash_equal(&root->cause, cause)))
        retry_doubt(repeat, "that run belongs to another chain run than its trigger began");
}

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
    if (node ? !directory_node_is_trusted_at(node, stamp_wall_ms(event->stamp))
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
    if (by ? gate_origin_of(&session->trust, &by->id, &id, PERMISSION_GRANTED).is_denied
           : nodes_is_outdated(session, node))
        return print_failure(
            "the event of that run is from %s, and the agent lacks its revocation or another change "
            "that you have seen; use another peer",
            by ? by->name : node->name);
    repeat->event_stamp = event.stamp;
    repeat->cause_parameters = event.parameters;
    repeat->cause_signer = envelope.signer;
    check_root(repeat, stamp_wall_ms(event.stamp), &id.hash);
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
        check_root(repeat, 0, &repeat->run->cause);
        repeat->has_unproven_due = true;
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

// The agent chooses the old request, whose arguments, variables and files are as powerful as a command.
static int pass_overrides(const struct repeat *repeat, const struct trust_request *signed_)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    const struct trust *trust = &repeat->session.trust;
    const struct run_request *old = &signed_->request;
    struct gate_origin origin = gate_origin_of(trust, &signed_->signer_id, &signed_->id, PERMISSION_GRANTED);
    snprintf(origin.subject, sizeof origin.subject, "a manual run of %s", repeat->job);
    if (old->has_arguments || old->variable_count)
        retry_doubt_overrides(repeat, seen_key(SEEN_MANUAL_RUN, old->namespace_name, old->name), old->stamp,
                              &origin);
    origin.is_unproven |= run_request_names_content(old) && gate_is_adopted(&repeat->session.signer, &origin);
    retry_describe(old, &text);
    return gate_pass(&repeat->session.signer, &origin, buffer_view(&text));
}

// Returns true if a retry passes on more of its cause than the time, such as the name of an event.
static bool names_cause(const struct run_request *retry)
{
    for (size_t i = 0; i < retry->context_count; i++)
        if (!text_starts_with(retry->context[i], "KATYDID_DUE="))
            return true;
    return false;
}

// Returns the time of the root that a verified request has begun or continued.
static int64_t check_request_root(struct repeat *repeat, const struct trust_request *signed_)
{
    const struct run_request *old = &signed_->request;
    struct ledger_root root = {MAX_OF(stamp_wall_ms(old->stamp), old->not_before_ms),
                               .cause = signed_->id.hash};
    if (old->from_ms)
        root =
            (struct ledger_root){.time_ms = MIN_OF(MAX_OF(repeat->run->due_ms, old->from_ms), old->until_ms)};
    else if (run_request_is_retry(old))
        root = old->root;
    check_root(repeat, root.time_ms, &root.cause);
    return root.time_ms;
}

static int copy_request(struct repeat *repeat, struct bytes record)
{
    struct run_request *request = &repeat->request;
    struct trust_request signed_;
    RETURN_IF_ERROR(
        trust_open_run_request(&repeat->session.trust, repeat->run->job, record, &repeat->arena, &signed_));
    const struct run_request old = signed_.request;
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
    const bool is_of_other_key = !node_id_equal(&signed_.signer_id, &repeat->session.signer.operator_->id),
               has_others_values = old.parameters.size && is_of_other_key;
    const bool has_input = old.user[0] || old.data.size || has_others_values ||
                           run_request_names_content(&old) || (is_of_other_key && names_cause(&old));
    if (has_input && !reaches_all_nodes(&repeat->session, record))
        return print_failure("that run of %s got its arguments, variables or data from a key that is limited "
                             "to some nodes, and a retry would lift that limit; use `katydid run %s`",
                             repeat->job, repeat->job);
    repeat->old = old;
    repeat->has_others_context = is_of_other_key && old.context_count;
    RETURN_IF_ERROR(pass_overrides(repeat, &signed_));
    repeat->cause_parameters = old.parameters;
    repeat->cause_signer = signed_.signer_id;
    request->has_arguments = old.has_arguments;
    request->arguments = old.arguments;
    request->argument_count = old.argument_count;
    request->variables = old.variables;
    request->variable_count = old.variable_count;
    request->data = old.data;
    request->upstream_files = old.upstream_files;
    request->list = old.list;
    request->payload_bytes = old.payload_bytes;
    request->targets = old.targets;
    request->target_count = old.target_count;
    for (size_t i = 0; i < old.done_count; i++)
        *APPEND(repeat->done, repeat->done_count, repeat->done_capacity) = old.done[i];
    for (; request->context_count < old.context_count; request->context_count++)
        repeat->context[request->context_count] = old.context[request->context_count];
    const int64_t root_ms = check_request_root(repeat, &signed_);
    if (!request->context_count)
        add_due(repeat, root_ms);
    return COMMAND_DONE;
}

// Returns true if the job takes a value or its list from the upstream job `name`.
static bool takes_values(const struct definition *definition, const char *name)
{
    for (size_t i = 0; i < definition->input_count; i++)
        if (strcmp(definition->inputs[i].job, name) == 0)
            return true;
    return definition_has_each(definition) && strcmp(definition->each.job, name) == 0;
}

// Passes the values that the job takes from an upstream result. The runner denies the run if one is missing.
static int copy_values(struct repeat *repeat, const struct ledger_result *result)
{
    const struct definition *definition = &repeat->session.view.signed_.definition;
    const char *job = result->occurrence.job;
    for (size_t i = 0; i < definition->input_count; i++) {
        const struct definition_input *input = &definition->inputs[i];
        struct bytes value;
        if (strcmp(input->job, job) != 0 || !values_find(result->values, input->key, &value))
            continue;
        if (!input->is_raw && !values_is_plain(value))
            return print_failure(
                "%s",
                reason_text(reason_make(REASON_INPUT_NOT_PLAIN, input->variable, input->job).packed).text);
        repeat->variables[repeat->request.variable_count++] = arena_text_format(
            &repeat->arena, "%s=%.*s", input->variable, (int)value.size, (const char *)value.data);
    }
    if (definition_has_each(definition) && strcmp(definition->each.job, job) == 0)
        repeat->request.list = values_list_of(result->values, &result->lists, definition->each.key);
    return COMMAND_DONE;
}

// Finds the result that has started the run: that of the whole upstream run, or for a job on every node that
// of each node's own task. Of those, it returns one that is not proven, if there is any.
static const struct signed_result *find_result(const struct repeat *repeat,
                                               const struct signed_results *results,
                                               struct signed_results_filter filter)
{
    const struct signed_result *whole = signed_results_find(results, &filter), *own = NULL;
    const size_t count = repeat->node ? 1 : repeat->target_count;
    if (whole && whole->is_proven)
        return whole;
    for (size_t i = 0; i < count && (!i || (own && own->is_proven)); i++) {
        filter.target = repeat->node ? repeat->node_id : repeat->targets[i];
        own = signed_results_find(results, &filter);
    }
    return own ? own : whole;
}

// Takes the values and the end of an upstream run from its signed result. The runner checks no upstream run
// of a request, so this asks for the proof that would have made it start the job.
static int copy_result(struct repeat *repeat, struct upstream_run *upstream, const struct upstream_key *key)
{
    CLEANUP(signed_results_deinit) struct signed_results results = {0};
    const struct definition *definition = &repeat->session.view.signed_.definition;
    const bool has_values = takes_values(definition, upstream->job);
    const bool has_files = definition->files.takes_upstream && upstream->files.size_bytes;
    // Any peer may say that a run did not happen, and so start a job that needs no success. A host that picks
    // the step is no peer of that job.
    const bool needs_result = upstream->status == LEDGER_OK || has_files ||
                              (repeat->session.client.is_elsewhere && repeat->choice != RETRY_NAMED);
    if (!needs_result && !has_values)
        return COMMAND_DONE;
    const struct result_query query = {upstream->job, MAX_OF(upstream->listed_ms, upstream->due_ms),
                                       .cause = &upstream->cause};
    RETURN_IF_ERROR(signed_results_load(&repeat->session, &query, key, &repeat->arena, &results));
    const struct signed_result *found = find_result(
        repeat, &results,
        (struct signed_results_filter){.status = upstream->status,
                                       .files = definition->files.takes_upstream ? &upstream->files : NULL,
                                       .run = has_values ? &upstream->run : NULL});
    if (found ? !found->is_proven : needs_result)
        retry_doubt(repeat, "%s has ended as `%s`%s", name_short_job(upstream->job),
                    ledger_status_text(upstream->status),
                    has_files || has_values ? ", with these files or values" : "");
    if (!found)
        return COMMAND_DONE;
    if (!found->is_proven && found->node)
        print_notice("%s has signed that result, but %s is gone or no longer selects it, or the node or the "
                     "job's key is revoked",
                     found->node, name_short_job(upstream->job));
    upstream->ended_ms = found->result.ended_ms;
    return copy_values(repeat, &found->result);
}

static int copy_upstream_files(struct repeat *repeat, const struct upstream_runs *upstream)
{
    CLEANUP(buffer_deinit) struct buffer files = {0};
    for (const struct upstream_run *item = upstream->items; item < upstream->items + upstream->count;
         item++) {
        if (item->has_task_files && !item->files.size_bytes)
            return print_failure("no reachable node has the list of the files of that run of %s; `katydid "
                                 "run %s` starts a new chain",
                                 name_short_job(item->job), name_short_job(item->job));
        buffer_add(&files, &item->files.hash, HASH_SIZE);
        buffer_add_u64(&files, item->files.size_bytes);
    }
    repeat->request.upstream_files = bytes_of(arena_text(&repeat->arena, buffer_view(&files)), files.size);
    return COMMAND_DONE;
}

static int copy_upstream(struct repeat *repeat)
{
    static const char *const NAMES[] = {"KATYDID_UPSTREAM_JOB", "KATYDID_UPSTREAM_OUTCOME",
                                        "KATYDID_UPSTREAM_RUNS", "KATYDID_UPSTREAM_DUE"};
    const struct control_run *run = repeat->run;
    // Unless it waits for a success, the run follows the upstream round that had begun before it.
    const bool follows_round =
        !run->is_per_node &&
        trigger_by_number(&repeat->session.view.signed_.definition, run->trigger)->outcome !=
            DEFINITION_OUTCOME_OK;
    // A join that was given up can only be completed by upstream runs that came later
    const bool is_given_up =
        reason_code(run->reason) == REASON_JOIN_GIVEN_UP || reason_code(run->reason) == REASON_JOIN_FORGOTTEN;
    // A join that is repeated takes the inputs that have been repeated meanwhile.
    const struct definition_trigger *trigger =
        trigger_by_number(&repeat->session.view.signed_.definition, run->trigger);
    const bool takes_latest = is_given_up || (repeat->is_again && trigger->all && upstream_is_step(trigger));
    const struct upstream_runs_query query = {
        &repeat->session.view.signed_.definition,
        trigger_position(&repeat->session.view.signed_.definition, run->trigger), &run->root,
        takes_latest ? 0 : MAX_OF(run->due_ms, follows_round ? 0 : end_ms(run)), repeat->node};
    const char *words[COUNT_OF(NAMES)] = {0};
    struct upstream_runs upstream;
    int64_t ended_ms = 0;
    upstream_runs_find(&repeat->session.client, &query, &upstream);
    if (upstream.has_node_runs && !repeat->node && query.definition->spread == DEFINITION_SPREAD_ALL &&
        (query.definition->input_count || query.definition->files.takes_upstream)) {
        repeat->has_node_inputs = true;
        return COMMAND_DONE;
    }
    if (!upstream.is_complete)
        return print_failure(
            "the upstream runs of that run of %s are not in the history of any reachable node; "
            "`katydid run %s` starts a new chain",
            repeat->job, repeat->job);
    for (struct upstream_run *item = upstream.items; item < upstream.items + upstream.count; item++) {
        char due[INSTANT_TEXT_SIZE] = "-";
        const struct print_text id = print_hex(&item->run, RUN_ID_SIZE);
        if (item->due_ms)
            instant_print(item->due_ms, due);
        const char *const own[] = {item->job, ledger_status_text(item->status),
                                   run_id_equal(&item->run, &(struct run_id){{0}}) ? "-" : id.text, due};
        for (size_t i = 0; i < COUNT_OF(NAMES); i++)
            words[i] = arena_text_format(&repeat->arena, "%s%s%s", words[i] ? words[i] : "",
                                         words[i] ? " " : "", own[i]);
        RETURN_IF_ERROR(copy_result(repeat, item, &upstream.key));
        ended_ms = MAX_OF(ended_ms, item->ended_ms);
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
    check_root(repeat, 0, &repeat->run->cause);
    repeat->context[repeat->request.context_count++] = RUN_REQUEST_FILES;
    return COMMAND_DONE;
}

// Says what to do instead for a run whose event, request or member change is not stored.
static int refuse(const struct repeat *repeat, const struct definition_trigger *trigger)
{
    const struct control_run *run = repeat->run;
    const char *job = repeat->job;
    if (control_run_is_retry(run) && run->round <= 1)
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

bool retry_follows_upstream(const struct control_run *run)
{
    return run->trigger != OCCURRENCE_RUN_REQUEST && !run->has_due_time &&
           !ledger_root_begins_with(&run->root, 0, &run->cause);
}

int retry_cause_copy(struct repeat *repeat)
{
    const struct control_run *run = repeat->run;
    const struct definition *definition = &repeat->session.view.signed_.definition;
    const struct definition_trigger *trigger = trigger_by_number(definition, run->trigger);
    // Another division into tasks makes a trigger new. The root still shows that upstream runs were the
    // cause.
    if (!(run->trigger_text[0] && trigger->kind) &&
        !(retry_follows_upstream(run) && trigger->kind == DEFINITION_AFTER))
        trigger = NULL;
    repeat->request.context = repeat->context =
        arena_alloc(&repeat->arena, RUN_REQUEST_CONTEXT_COUNT_MAX, sizeof(char *));
    repeat->request.variables = repeat->variables =
        arena_alloc(&repeat->arena, LIMIT_INPUT_COUNT_MAX, sizeof(char *));
    repeat->is_dependent = trigger && trigger->kind == DEFINITION_AFTER;
    if (repeat->is_dependent)
        return copy_upstream(repeat);
    if (trigger && trigger->kind == DEFINITION_FILE)
        return ask_for_files(repeat);
    if (trigger && (trigger->kind == DEFINITION_ENSURE || trigger->kind == DEFINITION_BOOT)) {
        check_root(repeat, 0, &run->cause);
        if (trigger->kind == DEFINITION_BOOT)
            repeat->context[repeat->request.context_count++] = RUN_REQUEST_BOOT;
        return COMMAND_DONE;
    }
    // The row of events that a throttle, rate or blackout has dropped is also known only by its time.
    const bool is_due_time = run->trigger != OCCURRENCE_RUN_REQUEST && ledger_root_is_calendar(&run->root) &&
                             run->root.time_ms == run->due_ms && (!trigger || trigger->kind <= DEFINITION_AT);
    if (is_due_time && !run->has_parameters) { // otherwise a backfill has signed them
        repeat->is_calendar = true;
        repeat->has_unproven_due = !retry_is_due_between(definition, run->due_ms - 1, run->due_ms);
        add_due(repeat, run->due_ms);
        return COMMAND_DONE;
    }
    const struct result_query query = {run->job, MAX_OF(run->due_ms, end_ms(run)), .cause = &run->cause};
    const struct bytes record = result_fetch_field(&repeat->session.client, &query, &repeat->arena);
    struct frame_member change = {0};
    if (member_change_decode(record, &run->cause, &change))
        return copy_member(repeat, &change);
    if (record.size)
        return run->trigger == OCCURRENCE_RUN_REQUEST || is_due_time ? copy_request(repeat, record)
                                                                     : copy_event(repeat, record);
    // An edit of the schedule hides which trigger it was. The runner knows whether it has files for the run.
    if (!trigger && run->trigger != OCCURRENCE_RUN_REQUEST && run->has_run && !run->root.time_ms &&
        hash_equal(&run->root.cause, &run->cause) && due_count_kind(definition, DEFINITION_FILE))
        return ask_for_files(repeat);
    return refuse(repeat, trigger);
}
