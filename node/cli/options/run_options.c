#include "node/cli/options/run_options.h"

#include <string.h>

#include "crdt/directory_node.h"
#include "crdt/scope_match.h"
#include "node/calendar/due_times.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/output/print.h"

static int read_variables(const struct command_line *line, const char *option, struct run_options *storage,
                          struct run_request *request)
{
    const char *text;
    request->variables = storage->variables;
    for (size_t i = 0; (text = command_line_find_nth(line, option, i)); i++) {
        if (request->variable_count == RUN_REQUEST_VARIABLE_COUNT_MAX)
            return print_usage("--%s: a run accepts at most %d variables; put the others into the job",
                               option, RUN_REQUEST_VARIABLE_COUNT_MAX);
        storage->variables[request->variable_count++] = text;
        const char *problem = run_request_variable_problem(request, request->variable_count - 1);
        if (problem)
            return print_usage("--%s: `%.*s` %s", option, (int)MIN_OF(strcspn(text, "="), (size_t)80), text,
                               problem);
    }
    return COMMAND_DONE;
}

static bool takes_data(const struct definition *definition)
{
    return due_count_kind(definition, DEFINITION_EVENT) || definition_find_stream(definition);
}

static int read_data(const struct command_line *line, const struct session *session,
                     struct run_request *request)
{
    const char *text = command_line_find(line, "data");
    if (!text)
        return COMMAND_DONE;
    request->data = bytes_of_text(text);
    if (request->data.size > LIMIT_EVENT_DATA_SIZE_MAX)
        return print_usage("--data is limited to %d bytes; store larger data where the job can fetch it",
                           LIMIT_EVENT_DATA_SIZE_MAX);
    if (!takes_data(&session->view.signed_.definition))
        return print_usage("--data stands for the data of an event, but %s has no event trigger; use --env",
                           name_short_job(session->view.job));
    return COMMAND_DONE;
}

static bool are_utf8(const char *const *words, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!name_is_text(bytes_of_text(words[i]), RUN_REQUEST_OVERRIDE_SIZE_MAX))
            return false;
    return true;
}

int run_options_read_variables(const struct command_line *line, struct run_options *storage,
                               struct run_request *request)
{
    RETURN_IF_ERROR(read_variables(line, "param", storage, request));
    RETURN_IF_ERROR(read_variables(line, "env", storage, request));
    if (request->argument_count > RUN_REQUEST_ARGUMENT_COUNT_MAX)
        return print_usage("%zu arguments given, but a manual run accepts at most %d; pass them in a file",
                           request->argument_count, RUN_REQUEST_ARGUMENT_COUNT_MAX);
    if (run_request_override_size(request) > RUN_REQUEST_OVERRIDE_SIZE_MAX)
        return print_usage("arguments and variables total %zu bytes, but a manual run accepts at most %d; "
                           "pass them in a file",
                           run_request_override_size(request), RUN_REQUEST_OVERRIDE_SIZE_MAX);
    if (!are_utf8(request->arguments, request->argument_count) ||
        !are_utf8(request->variables, request->variable_count))
        return print_usage("an argument or variable is not UTF-8 text; pass it in a file");
    return COMMAND_DONE;
}

int run_options_name_user(const struct command_line *line, const struct session *session,
                          struct run_request *request)
{
    if (!request->has_arguments && !request->variable_count && !request->data.size)
        return COMMAND_DONE;
    if (command_line_has(line, "from"))
        return print_usage("--from: a backfill runs the command as it is defined; omit --data and arguments");
    memcpy(request->user, session->view.signed_.definition.user, sizeof request->user);
    return sign_check(&session->signer, SCOPE_DEFINE, request->namespace_name, request->user);
}

static int check_node(const struct session *session, const struct directory_node *node)
{
    const struct definition *definition = &session->view.signed_.definition;
    const struct authority_log_operator *by = session->signer.operator_;
    const char *job = name_short_job(session->view.job);
    if (!directory_node_holds_name(node))
        return print_failure(
            "--on %s: the node is no longer in the fleet; `katydid members` lists the current nodes",
            node->name);
    if (definition->node[0] && strcmp(definition->node, node->name) != 0)
        return print_failure("--on %s: %s is pinned to %s; omit --on to run it there", node->name, job,
                             definition->node);
    if (!definition_allows_name(definition, node->name))
        return print_failure("--on %s: %s excludes this node; see `katydid show %s`", node->name, job, job);
    if (!labels_cover(&node->labels, &definition->where))
        return print_failure("--on %s: the node lacks labels that %s requires; see `katydid show %s`",
                             node->name, job, job);
    if (!directory_node_is_selected(node, definition))
        return print_failure("--on %s: the node is a worker; allow workers with `katydid set %s --workers`",
                             node->name, job);
    if (definition->fanout.kind == SPREAD_NODES)
        return print_failure("--on %s: %s must run on %u nodes to succeed; omit --on", node->name, job,
                             (unsigned)definition->fanout.count);
    if (!scope_has_node(&by->grants[by->grant_count - 1].scope, &node->labels))
        return print_failure("--on %s: operator %s may only use nodes whose labels match its scope",
                             node->name, by->name);
    return COMMAND_DONE;
}

// Fails if the node named by --on is offline. The check is skipped for a job that is pinned to a node or runs
// on all nodes: the offline node schedules such a job itself, and handles the request when it is back online.
static int check_alive(struct session *session, const struct directory_node *node)
{
    const struct definition *definition = &session->view.signed_.definition;
    struct control_reply reply;
    bool is_alive = false;
    if (definition->node[0] || definition->spread == DEFINITION_SPREAD_ALL)
        return COMMAND_DONE;
    client_send(&session->client, &(struct control_request){.kind = CONTROL_MEMBERS});
    while (client_next(&session->client, CONTROL_REPLY_MEMBER, &reply))
        is_alive |=
            node_id_equal(&reply.is.member.node, &node->id) && reply.is.member.state <= CONTROL_SUSPECT;
    RETURN_IF_ERROR(client_end(&session->client));
    if (!is_alive)
        return print_failure("--on %s: the node appears to be offline; see `katydid members`", node->name);
    return COMMAND_DONE;
}

// Looks up the node named by --on and makes it the target of the run request. If the job can only run on that
// node anyway, no target is set. Other nodes can then still record the run as missed if that node is offline.
static int read_target(const char *text, struct session *session, struct run_options *storage,
                       struct run_request *request)
{
    const struct directory_node *node = NULL;
    RETURN_IF_ERROR(nodes_load(session));
    RETURN_IF_ERROR(nodes_find(session, text, &node));
    RETURN_IF_ERROR(check_node(session, node));
    RETURN_IF_ERROR(check_alive(session, node));
    if (!session->view.signed_.definition.node[0] ||
        gate_origin_of_job(&session->trust, &session->view.signed_).is_outdated) {
        storage->target = node->id;
        request->targets = &storage->target;
        request->target_count = 1;
    } else {
        request->interface = definition_pin(&session->view.signed_.definition);
    }
    return COMMAND_DONE;
}

bool run_options_uses_arguments(const char *shell)
{
    for (const char *at = strchr(shell, '$'); at; at = strchr(at + 1, '$'))
        if (strspn(at + 1 + (at[1] == '{'), "123456789@*"))
            return true;
    return false;
}

static bool mentions_data(const char *text)
{
    return text && (strstr(text, "KATYDID_EVENT_DATA") || strstr(text, "KATYDID_EVENT_FILE"));
}

// Returns true if the job is triggered with data, and its command may read that. The definition does not show
// what an installed program reads, so a job that runs on all nodes, where a mistake costs most, always
// counts.
static bool may_use_data(const struct definition *definition)
{
    bool may_use = definition->event_input || definition->spread == DEFINITION_SPREAD_ALL ||
                   definition->fanout.kind == SPREAD_ROLLING || mentions_data(definition->shell) ||
                   mentions_data(definition->script);
    for (size_t i = 0; i < definition->argument_count; i++)
        may_use |= mentions_data(definition->argv[i]);
    return may_use && takes_data(definition);
}

static void warn_of_input(const struct command_line *line, const struct job_view *view)
{
    const struct definition *definition = &view->signed_.definition;
    if (!command_line_has(line, "data") && !command_line_has(line, "from") && may_use_data(definition))
        print_notice("%s normally gets the data of an event, but this run has none; pass it with --data",
                     name_short_job(view->job));
    if (line->rest_count && definition->shell && !run_options_uses_arguments(definition->shell))
        print_notice("the shell command of %s runs unchanged and does not mention its arguments; use \"$@\" "
                     "in it, or `katydid exec` for another command",
                     name_short_job(view->job));
}

int run_options_read(const struct command_line *line, struct session *session, struct run_options *storage,
                     struct run_request *request)
{
    const char *node = command_line_find(line, "on");
    request->has_arguments = line->has_rest;
    request->arguments = line->rest;
    request->argument_count = line->rest_count;
    RETURN_IF_ERROR(run_options_read_variables(line, storage, request));
    RETURN_IF_ERROR(read_data(line, session, request));
    if (node)
        RETURN_IF_ERROR(read_target(node, session, storage, request));
    warn_of_input(line, &session->view);
    return COMMAND_DONE;
}
