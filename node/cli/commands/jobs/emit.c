// the `emit` command: sends a custom event to the fleet, signed by the operator or by this node.
#include <stdio.h>
#include <string.h>

#include "crdt/scope_match.h"
#include "node/cli/client/event_runs.h"
#include "node/cli/client/session.h"
#include "node/cli/commands.h"
#include "node/cli/commands/jobs/chain_values.h"
#include "node/cli/jobfile/job_set_loader.h"
#include "node/cli/jobfile/standard_input.h"
#include "node/cli/options/option.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/os/clock.h"

#define EXPIRES_MS_DEFAULT (3600LL * 1000)

static int read_name(const struct command_line *line, struct event_record *event)
{
    const char *text = command_line_argument(line, 0);
    const char *namespace_name = command_line_find(line, "namespace");
    if (namespace_name && strchr(text, '/'))
        return print_usage("%s already includes a namespace; omit --namespace", text);
    if (!name_split_job(text, event->namespace_name, event->name))
        return print_usage("%s: invalid event name; use NAME or NAMESPACE/NAME", text);
    if (namespace_name && !name_is_valid(bytes_of_text(namespace_name)))
        return print_usage("--namespace %s: use only letters, digits, dots, dashes and underscores",
                           namespace_name);
    if (namespace_name)
        snprintf(event->namespace_name, sizeof event->namespace_name, "%s", namespace_name);
    return COMMAND_DONE;
}

static int read_data(const struct command_line *line, struct buffer *data)
{
    const char *text = command_line_find(line, "data"), *path = command_line_find(line, "data-file");
    const char *dash = command_line_argument(line, 1);
    if (dash && strcmp(dash, "-") != 0)
        return print_usage("%s: unexpected argument; use - for standard input, or --data TEXT", dash);
    if ((text != NULL) + (path != NULL) + (dash != NULL) > 1)
        return print_usage("use only one of --data, --data-file and -");
    if (text)
        buffer_add_text(data, text);
    else if (path || dash)
        RETURN_IF_ERROR(job_set_read_text(path ? path : dash, data));
    else if (standard_input_peek(line, STANDARD_INPUT_START_MS) == STANDARD_INPUT_UNREAD)
        print_notice("standard input is not read; to send it as the event's data, put - after the name");
    if (data->size > LIMIT_EVENT_DATA_SIZE_MAX)
        return print_failure(
            "event data is limited to %d bytes; store larger data where the job can fetch it",
            LIMIT_EVENT_DATA_SIZE_MAX);
    return COMMAND_DONE;
}

// `runs` is NULL unless the command has waited for them.
static json_t *event_document(const char *name, const struct record_id *id, json_t *runs)
{
    return json_pack("{s:s, s:o, s:O*}", "event", name, "record", document_hex(id, sizeof *id), "runs", runs);
}

// ---- signed by the operator ----

static int emit_signed(const struct command_line *line, struct event_record *event, uint64_t expires_ms)
{
    CLEANUP(session_close) struct session session = {0};
    CLEANUP(arena_deinit) struct arena arena = {0};
    RETURN_IF_ERROR(session_open_signing(line, &session));
    RETURN_IF_ERROR(sign_check(&session.signer, SCOPE_TRIGGER, event->namespace_name, NULL));
    clock_entropy(event->random, sizeof event->random);
    event->stamp = sign_stamp(&session.signer);
    RETURN_IF_ERROR(chain_values_for_event(&session, &arena, event));
    event->expires_ms = stamp_wall_ms(event->stamp) + (int64_t)expires_ms;
    struct record_id id = sign_event(&session.signer, event, session_add(&session));
    RETURN_IF_ERROR(session_put(&session));
    char name[NAME_JOB_SIZE];
    name_join_job(event->namespace_name, event->name, name);
    RESULT_HINT(print_line("emitted %s", name));
    json_auto_t *runs = command_line_has(line, "wait") ? json_array() : NULL;
    const int status = runs ? event_runs_wait(&session, event, &id, runs) : COMMAND_DONE;
    RESULT_FINISH(event_document(name, &id, runs));
    if (!runs)
        event_runs_notice_unheard(&session, event);
    return status;
}

// ---- signed by this node ----

static int emit_as_node(const struct command_line *line, const struct event_record *event,
                        uint64_t expires_ms)
{
    CLEANUP(client_close) struct client client = {0};
    struct control_reply reply;
    char name[NAME_JOB_SIZE];
    name_join_job(event->namespace_name, event->name, name);
    const struct control_request request = {.kind = CONTROL_EMIT,
                                            .job = name,
                                            .replicas = true,
                                            .records = &event->data,
                                            .record_count = event->data.size ? 1 : 0,
                                            .at_ms = clock_wall_ms() + (int64_t)expires_ms};
    RETURN_IF_ERROR(client_open(line, &client));
    RETURN_IF_ERROR(client_query(&client, &request, CONTROL_REPLY_PUT, &reply));
    if (reply.is.put.outcome == CONTROL_PUT_REFUSED)
        return print_failure("refused: %s", reply.is.put.text);
    RESULT_SHOW(event_document(name, &(struct record_id){reply.is.put.record}, NULL),
                print_line("emitted %s", name));
    return COMMAND_DONE;
}

int commands_emit(const struct command_line *line)
{
    struct event_record event = {0};
    CLEANUP(buffer_deinit) struct buffer data = {0};
    uint64_t expires_ms = EXPIRES_MS_DEFAULT;
    if (command_line_has(line, "wait") && command_line_has(line, "as-node"))
        return print_usage(
            "--wait cannot be combined with --as-node; `katydid runs` shows what the event starts");
    if (command_line_has(line, "param") && command_line_has(line, "as-node"))
        return print_usage("--param cannot be combined with --as-node; use an operator key or a webhook");
    RETURN_IF_ERROR(read_name(line, &event));
    RETURN_IF_ERROR(option_duration(line, "expires", &expires_ms));
    if (expires_ms == 0 || expires_ms > LIMIT_EVENT_MS_MAX)
        return print_usage("--expires %s: must be greater than 0 and at most 30d",
                           command_line_find(line, "expires"));
    RETURN_IF_ERROR(read_data(line, &data));
    event.data = buffer_view(&data);
    return command_line_has(line, "as-node") ? emit_as_node(line, &event, expires_ms)
                                             : emit_signed(line, &event, expires_ms);
}
