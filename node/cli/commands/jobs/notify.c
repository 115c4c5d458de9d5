// the `notify` command: manages alert channels. A channel is a job that runs `notify send`.
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "crdt/directory_node.h"
#include "crdt/scope_match.h"
#include "node/cli/client/session.h"
#include "node/cli/client/trigger_view.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/commands.h"
#include "node/cli/commands/jobs/run.h"
#include "node/cli/notify/alert_delivery.h"
#include "node/cli/notify/channel_definition.h"
#include "node/cli/output/local_time.h"
#include "node/cli/output/print.h"
#include "node/cli/output/table_grid.h"
#include "node/cli/validate/resource_demand.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "proto/reason/reason.h"

enum {
    TEST_WITHIN_MS = 30 * 1000,
    TO_WIDTH = 32, // width of the TO column
    LAST_WIDTH = 48,
    ROW_COUNT = 8, // number of recent runs to search for the last finished one
};

// ---- the result of a channel's run ----

struct sending {
    enum ledger_status status; // 0 if there is no finished run
    int64_t at_ms;
    char node[NAME_SIZE];
    // Last line that `katydid notify send` printed, or else the reason recorded for the run
    char message[DELIVERY_ANSWER_SIZE + ALERT_MESSAGE_TITLE_SIZE];
    struct print_text answer, title; // receiver's answer and alert title, or "" if nothing was sent
};

// Parses the line that `katydid notify send` prints after it has delivered an alert. The line has three
// tab-separated fields: a label, the receiver's answer and the alert's title.
static void read_delivery(struct sending *sending)
{
    const char *first = strchr(sending->message, '\t'), *last = strrchr(sending->message, '\t');
    if (sending->status != LEDGER_OK || first == last)
        return;
    sending->answer = print_format("%.*s", (int)(last - first - 1), first + 1);
    sending->title = print_format("%s", last + 1);
    AUTO_FREE char *text = print_new("sent (%s): %s", sending->answer.text, sending->title.text);
    snprintf(sending->message, sizeof sending->message, "%s", text);
}

// Sends `request` and fills `ret` from the newest finished run in the reply.
static void find_sending(struct client *client, const struct control_request *request, struct sending *ret)
{
    static const char PREFIX[] = "katydid: ";
    struct control_reply reply;
    struct control_run end = {0};
    CLEANUP(buffer_deinit) struct buffer line = {0};
    *ret = (struct sending){0};
    client_send(client, request);
    while (client_next(client, CONTROL_REPLY_RUN, &reply)) {
        if (ret->status || !reply.is.run.status)
            continue;
        end = reply.is.run;
        *ret = (struct sending){.status = end.status, .at_ms = end.ended_ms ? end.ended_ms : end.last_due_ms};
        snprintf(ret->node, sizeof ret->node, "%s", end.node);
        reason_copy(ret->message, sizeof ret->message, reason_text(end.reason).text);
    }
    if (end.output_bytes)
        alert_message_find_tail(client, request->job, &end.run, 1, &line);
    if (line.size > strlen(PREFIX) && memcmp(line.data, PREFIX, strlen(PREFIX)) == 0)
        buffer_drop_front(&line, strlen(PREFIX));
    if (line.size)
        snprintf(ret->message, sizeof ret->message, "%.*s", (int)line.size, (const char *)line.data);
    read_delivery(ret);
}

static json_t *sending_document(const struct sending *sending)
{
    if (!sending->status)
        return json_null();
    return json_pack("{s:o, s:o, s:o, s:o}", "outcome", document_outcome(sending->status), "at",
                     document_time(sending->at_ms), "node", document_text_or_null(sending->node), "said",
                     document_text(sending->message));
}

// ---- the list ----

struct listing {
    struct listed {
        char job[NAME_JOB_SIZE];
        struct buffer to; // owned
        struct print_text subjects;
        bool is_paused;
    } * items; // owned
    size_t count, capacity;
};

static struct print_text describe_trigger(const struct definition_trigger *trigger)
{
    bool has_jobs = trigger->changes & DEFINITION_OF_JOBS,
         has_nodes = trigger->changes & DEFINITION_OF_MACHINES;
    if (trigger->kind != DEFINITION_ALERT)
        return print_format("heartbeat every %s", print_duration((int64_t)trigger->period_ms).text);
    return print_format("%s%s%s",
                        !has_jobs            ? ""
                        : trigger->job_count ? "some jobs"
                                             : "jobs",
                        has_jobs && has_nodes ? ", " : "", has_nodes ? "nodes" : "");
}

static int collect_channel(void *context, const struct job_view *view)
{
    struct listing *listing = context;
    const struct definition *definition = &view->signed_.definition;
    if (!channel_is(definition))
        return COMMAND_DONE;
    struct listed *item = APPEND(listing->items, listing->count, listing->capacity);
    *item = (struct listed){.subjects = describe_trigger(&definition->triggers[0]),
                            .is_paused = view->row->paused};
    memcpy(item->job, view->job, sizeof item->job);
    destination_show(definition->standard_input, &item->to);
    return COMMAND_DONE;
}

static struct print_text shorten(const char *text, int width)
{
    return strlen(text) > (size_t)width ? print_format("%.*s...", width - 3, text) : print_format("%s", text);
}

static void add_row(struct grid *grid, const struct listed *item, const struct sending *last)
{
    const struct print_text at =
        local_time_short(zone_file_local().zone, last->at_ms / 60000 * 60000, clock_wall_ms());
    const char *text = last->title.text[0] ? last->title.text : last->message;
    grid_add(grid, definition_channel_name(item->job));
    grid_add(grid, shorten((const char *)item->to.data, TO_WIDTH).text);
    grid_add(grid, item->is_paused ? "nothing: paused" : item->subjects.text);
    if (!last->status)
        grid_add(grid, "-");
    else
        grid_add_colour(
            grid,
            shorten(print_format("%s %s, %s", ledger_status_text(last->status), at.text, text).text,
                    LAST_WIDTH)
                .text,
            terminal_colour_of(last->status));
}

static void print_listing(struct client *client, const struct listing *listing)
{
    static const char *const HEADINGS[] = {"NAME", "TO", "ALERTS FOR", "LAST"};
    json_auto_t *items = json_array();
    CLEANUP(grid_deinit) struct grid grid = {0};
    grid_init(&grid, HEADINGS, COUNT_OF(HEADINGS));
    for (const struct listed *item = listing->items; item && item < listing->items + listing->count; item++) {
        struct sending last;
        find_sending(client,
                     &(struct control_request){.kind = CONTROL_RUNS, .job = item->job, .limit = ROW_COUNT},
                     &last);
        RESULT_ADD(items,
                   json_pack("{s:s, s:o, s:s, s:b, s:o}", "name", definition_channel_name(item->job), "to",
                             document_text((const char *)item->to.data), "hears", item->subjects.text,
                             "paused", item->is_paused, "last", sending_document(&last)),
                   add_row(&grid, item, &last));
    }
    RESULT_SHOW(
        json_pack("{s:O}", "items", items),
        grid_print_or(&grid,
                      "no alert channels; add one with `katydid notify add phone https://ntfy.sh/TOPIC`"));
}

static int list(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    struct listing listing = {0};
    int status = session_open(line, &session);
    if (status == COMMAND_DONE)
        status = job_view_each(&session.client, &session.trust, collect_channel, &listing);
    if (status == COMMAND_DONE)
        print_listing(&session.client, &listing);
    for (size_t i = 0; i < listing.count; i++)
        buffer_deinit(&listing.items[i].to);
    free(listing.items);
    return status;
}

// ---- test, add, rm ----

static int open_channel(const struct command_line *line, struct session *session)
{
    char job[NAME_JOB_SIZE];
    *session = (struct session){0};
    RETURN_IF_ERROR(channel_job_name(command_line_argument(line, 1), job));
    RETURN_IF_ERROR(session_open_signing(line, session));
    return session_find_job(session, job);
}

static int open_existing(const struct command_line *line, struct session *session)
{
    RETURN_IF_ERROR(open_channel(line, session));
    if (!session->view.row)
        return print_status(COMMAND_NOT_FOUND, "there is no channel %s; `katydid notify` lists all channels",
                            command_line_argument(line, 1));
    return COMMAND_DONE;
}

// Sends a test alert by requesting a manual run of the job that implements the alert channel. The test thus
// takes the same path as a real alert: from a node of the fleet, as that job's user.
static int send_test(struct session *session)
{
    const char *name = definition_channel_name(session->view.job);
    struct record_id request_id;
    struct sending test;
    if (session->view.row->paused)
        return print_failure("%s is paused; run `katydid resume %s` first", name, session->view.job);
    RETURN_IF_ERROR(sign_check(&session->signer, SCOPE_TRIGGER, DEFINITION_CHANNELS, NULL));
    RETURN_IF_ERROR(run_request_now(session, TEST_WITHIN_MS, &request_id));
    session->client.no_timeout = true;
    session->client.awaited = "the test to be sent";
    find_sending(
        &session->client,
        &(struct control_request){.kind = CONTROL_WAIT, .run = print_hex(&request_id, HASH_SIZE).text},
        &test);
    if (!test.status)
        return client_end(&session->client);
    RESULT_SHOW(json_pack("{s:s, s:o}", "name", name, "test", sending_document(&test)),
                test.status == LEDGER_OK ? print_line("sent a test to %s, from %s: %s", name, test.node,
                                                      test.answer.text[0] ? test.answer.text : "ok")
                                         : (void)0);
    if (test.status == LEDGER_OK)
        return COMMAND_DONE;
    return print_failure(
        "%s cannot send alerts%s%s: %s; fix that and run `katydid notify test %s`, or repeat `notify add`",
        name, test.node[0] ? " from " : "", test.node, test.message, name);
}

static int test(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    RETURN_IF_ERROR(open_existing(line, &session));
    return send_test(&session);
}

// Fails if the channel's --node or --where matches only workers.
static int check_senders(struct session *session, const struct definition *definition)
{
    const struct directory_node *worker = NULL;
    if (!definition_chooses_nodes(definition))
        return COMMAND_DONE;
    RETURN_IF_ERROR(nodes_load(session));
    for (const struct directory_node *node = NULL; (node = directory_next(&session->directory, node));) {
        if (node->is_revoked || !definition_selects(definition, node->name, &node->labels, false))
            continue;
        if (!node->is_worker)
            return COMMAND_DONE;
        worker = node;
    }
    return worker ? print_failure(
                        "%s is a worker, and workers send no alerts; choose a peer from `katydid members`",
                        worker->name)
                  : COMMAND_DONE;
}

// Creates or updates an alert channel. An update keeps the channel's record of which alerts it has already
// sent.
static int put_channel(struct session *session, struct job_schema_job *job)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct job_change_base base;
    char name[NAME_JOB_SIZE];
    const struct job_view *view = &session->view;
    memcpy(name, view->job, sizeof name);
    if (view->row && !channel_is(&view->signed_.definition))
        return print_failure("job %s exists and is not a channel; choose another name", name);
    struct definition definition = job->definition;
    RETURN_IF_ERROR(sign_fit_definition(&session->signer, &definition, &arena));
    if (view->row) {
        job_view_base(&session->signer, view, &base);
        job_change_keep_anchors(job, base.definition);
        job_change_set_next(&definition, &base, sign_stamp(&session->signer));
        RETURN_IF_ERROR(demand_fit_triggers(session, &definition, base.definition));
    } else {
        job_change_set_first(&definition, view->dead_incarnation + 1, sign_stamp(&session->signer));
    }
    RETURN_IF_ERROR(sign_definition(&session->signer, &definition, GATE_TYPED, session_add(session), NULL));
    RETURN_IF_ERROR(session_put(session));
    return session_find_job(session, name);
}

static void print_added(const struct definition *definition)
{
    char subjects[EXPLAIN_TEXT_SIZE];
    struct destination destination;
    trigger_view_explain(definition, 0, zone_file_local().zone, subjects);
    if (definition->triggers[0].kind == DEFINITION_ALERT)
        print_line("%s gets alerts for: %s", definition->name, subjects);
    else
        print_line("%s sends a %s while any node of the fleet is running", definition->name,
                   describe_trigger(definition->triggers).text);
    if (definition->node[0])
        print_line("note  nothing is sent while %s is offline; use --where to let several nodes send",
                   definition->node);
    if (!destination_parse(definition->standard_input, &destination) && destination.has_password)
        print_line("note  every node can read the password; store the URL with `katydid secret set "
                   "notify/NAME` and use secret:NAME");
}

static int add(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct job_schema_job job;
    RETURN_IF_ERROR(channel_read(line, &arena, &job));
    RETURN_IF_ERROR(open_channel(line, &session));
    RETURN_IF_ERROR(check_senders(&session, &job.definition));
    RETURN_IF_ERROR(put_channel(&session, &job));
    print_added(&job.definition);
    if (session.view.row && !command_line_has(line, "no-test"))
        RETURN_IF_ERROR(send_test(&session));
    else
        RESULT_FINISH(json_pack("{s:s, s:n}", "name", job.definition.name, "test"));
    return COMMAND_DONE;
}

static int remove_channel(const struct command_line *line)
{
    struct session session;
    char job[NAME_JOB_SIZE];
    struct command_line of_job = *line;
    int status = open_existing(line, &session);
    memcpy(job, session.view.job, sizeof job);
    session_close(&session);
    of_job.arguments = (const char *[]){job};
    of_job.argument_count = 1;
    return status == COMMAND_DONE ? commands_rm(&of_job) : status;
}

// ---- send ----

static int read_destination(const struct command_line *line, struct destination *ret_destination)
{
    CLEANUP(buffer_deinit) struct buffer input = {0};
    const char *signed_ = command_line_argument(line, 1);
    int outcome = file_read(STDIN_FILENO, DESTINATION_SIZE, &input);
    buffer_add_u8(&input, 0);
    char *to = (char *)input.data;
    to[strcspn(to, "\n")] = 0;
    const char *error = outcome ? strerror(-outcome) : destination_parse(to, ret_destination);
    if (!error && ret_destination->kind == DESTINATION_EXEC && (!signed_ || strcmp(signed_, to) != 0))
        error = "an exec: destination must also appear in the command";
    return error ? print_failure("invalid destination: %s", error) : destination_resolve(ret_destination);
}

// Delivers the alert to its destination. Then prints the result in the form that read_delivery() parses, or
// prints the error.
static int deliver(const struct destination *destination, const struct alert_message *message)
{
    char answer[DELIVERY_ANSWER_SIZE];
    if (!message->title[0]) {
        print_line("nothing to send: the subject of the alert no longer exists");
        return COMMAND_DONE;
    }
    if (!delivery_send(destination, message, answer))
        return print_failure("%s", answer);
    AUTO_FREE char *line =
        print_new("sent\t%s\t%s\n", answer,
                  destination->kind == DESTINATION_HEARTBEAT ? "a heartbeat" : message->title);
    print_lines(bytes_of_text(line));
    return COMMAND_DONE;
}

static int send_alert(const struct command_line *line)
{
    const char *job = getenv("KATYDID_JOB"), *encoded = getenv("KATYDID_ALERT");
    struct destination destination;
    CLEANUP(client_close) struct client client = {0};
    CLEANUP(alert_message_deinit) struct alert_message message = {0};
    struct hash cause;
    struct alert alert;
    if (!job || !definition_channel_name(job) ||
        (encoded && (!hex_decode(encoded, cause.b, sizeof cause.b) || !alert_decode(&cause, &alert))))
        return print_usage("`notify send` is used internally by alert channels; to test a channel, run "
                           "`katydid notify test NAME`");
    RETURN_IF_ERROR(read_destination(line, &destination));
    RETURN_IF_ERROR(client_open(line, &client));
    RETURN_IF_ERROR(alert_message_write(&client, encoded ? &alert : NULL, definition_channel_name(job),
                                        !command_line_has(line, "no-logs"), &message));
    // Disconnect from the agent first, because delivering the alert can be slow and does not need the agent.
    client_close(&client);
    return deliver(&destination, &message);
}

static const char *find_option_of_add(const struct command_line *line)
{
    for (size_t i = 0; i < line->command->option_count; i++)
        if (command_line_has(line, line->command->options[i].name))
            return line->command->options[i].name;
    return NULL;
}

int commands_notify(const struct command_line *line)
{
    static const struct {
        const char *name, *usage;
        size_t count_min, count_max; // allowed number of arguments
        int (*run)(const struct command_line *line);
    } KINDS[] = {{"list", "", 0, 1, list},
                 {"add", " add NAME TO", 3, 3, add},
                 {"test", " test NAME", 2, 2, test},
                 {"rm", " rm NAME", 2, 2, remove_channel},
                 {"send", " send [exec:PATH]", 1, 2, send_alert}};
    const char *what = line->argument_count ? command_line_argument(line, 0) : "list";
    for (size_t i = 0; i < COUNT_OF(KINDS); i++) {
        if (strcmp(what, KINDS[i].name) != 0)
            continue;
        if (line->argument_count < KINDS[i].count_min || line->argument_count > KINDS[i].count_max)
            return print_usage("usage: katydid notify%s", KINDS[i].usage);
        if (KINDS[i].run != add && KINDS[i].run != send_alert && find_option_of_add(line))
            return print_usage("--%s applies only to `notify add`", find_option_of_add(line));
        return KINDS[i].run(line);
    }
    return print_usage("notify %.40s: expected add, test or rm, or no argument to list the channels", what);
}
