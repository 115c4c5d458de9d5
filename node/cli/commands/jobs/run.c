// the `run` command. It signs a request, which the node that schedules the job carries out once.
#include <assert.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "crdt/hlc_stamp.h"
#include "crdt/scope_match.h"
#include "node/cli/client/job_view.h"
#include "node/cli/client/queues.h"
#include "node/cli/command_line_parser.h"
#include "node/cli/commands.h"
#include "node/cli/commands/jobs/chain_values.h"
#include "node/cli/commands/jobs/run.h"
#include "node/cli/commands/jobs/run_chain.h"
#include "node/cli/jobfile/standard_input.h"
#include "node/cli/options/option.h"
#include "node/cli/options/run_options.h"
#include "node/cli/output/print.h"
#include "node/cli/output/task_rows.h"
#include "node/cli/output/wrap.h"
#include "node/cli/validate/resource_demand.h"
#include "node/cli/validate/voter_advice.h"
#include "node/os/clock.h"
#include "proto/reason/reason.h"
#include "proto/record/change_records.h"
#include "proto/record/parameters.h"
#include "proto/record/transient_job.h"

struct run_request run_request_new(enum run_request_action action, const char *job, uint64_t incarnation,
                                   uint64_t within_ms)
{
    struct run_request request = {.action = action, .incarnation = incarnation};
    if (!name_split_job(job, request.namespace_name, request.name))
        assert(false);
    request.not_before_ms = clock_wall_ms();
    request.not_after_ms = request.not_before_ms + (int64_t)within_ms;
    return request;
}

struct record_id run_request_sign(struct session *session, struct run_request *request)
{
    clock_entropy(request->random, sizeof request->random);
    request->stamp = sign_stamp(&session->signer);
    CLEANUP(buffer_deinit) struct buffer bound = {0};
    const struct bytes unbound = request->parameters;
    struct parameter_set times = {
        .stamp = request->stamp, .from_ms = request->from_ms, .until_ms = request->until_ms};
    if (run_request_is_retry(request)) {
        times.from_ms = request->root.time_ms;
        times.until_ms = ledger_root_is_calendar(&request->root) ? times.from_ms : 0;
    } else if (!request->until_ms) {
        times.from_ms = MAX_OF(stamp_wall_ms(request->stamp), request->not_before_ms);
    }
    parameters_bind(unbound, &times, &session->signer.key, &bound);
    request->parameters = buffer_view(&bound);
    const struct record_id id = sign_run_request(&session->signer, request, session_add(session));
    request->parameters = unbound;
    return id;
}

static int put_request(struct session *session, struct run_request *request, struct record_id *ret_id)
{
    *ret_id = run_request_sign(session, request);
    return session_put(session);
}

int run_request_now(struct session *session, uint64_t within_ms, struct record_id *ret_id)
{
    struct run_request request = run_request_new(RUN_REQUEST_RUN, session->view.job,
                                                 session->view.signed_.definition.incarnation, within_ms);
    return put_request(session, &request, ret_id);
}

static void print_result(const struct control_run *row, const struct task_rows *tasks)
{
    struct print_text took = {""};
    if (row->started_ms && row->ended_ms)
        took = print_format(", took %s", print_duration(row->ended_ms - row->started_ms).text);
    const struct reason_text reason = reason_text(row->reason);
    const int size = wrap_advice_offset(reason.text, reason_text_brief(row->reason, NULL).text);
    print_line("%s%s%.*s%s%s%s%s", ledger_status_text(row->status), row->reason[0] ? ": " : "", size,
               reason.text, row->node[0] ? ", on " : "", row->node, took.text, reason.text + size);
    task_rows_print(tasks);
    if (row->has_run && row->output_bytes)
        print_line("log: katydid logs %s", print_hex(&row->run, 4).text);
}

// Waits for the agent's reply, and meanwhile looks for an obstacle at growing intervals.
static bool await_reply(void *context, int socket)
{
    const struct session *session = context;
    int pause_ms = CLIENT_NOTICE_MS;
    while (poll(&(struct pollfd){.fd = socket, .events = POLLIN}, 1, pause_ms) == 0)
        pause_ms = queues_notice_obstacle(&session->client, session->view.job)
                       ? -1
                       : MIN_OF(4 * pause_ms, 10 * CLIENT_TIMEOUT_MS);
    return true;
}

static int wait_for_result(struct session *session, const struct record_id *request_id, json_t *document,
                           struct control_run *ret_row)
{
    const struct print_text id = print_hex(request_id, HASH_SIZE);
    struct control_reply reply;
    CLEANUP(task_rows_deinit) struct task_rows results = {0}, tasks = {0};
    struct client *client = &session->client;
    client->no_timeout = true;
    client->wait = await_reply;
    client->wait_context = session;
    client_send(client, &(struct control_request){.kind = CONTROL_WAIT, .run = id.text});
    while (client_next(client, CONTROL_REPLY_RUN, &reply))
        task_rows_add(reply.is.run.is_task ? &tasks : &results, &reply.is.run);
    client->wait = NULL;
    if (!results.count)
        return client_end(client);
    *ret_row = results.rows[0]; // only its numbers and ids outlive this function
    RESULT_ADD(document, task_rows_result_document(results.rows, &tasks), print_result(results.rows, &tasks));
    return ret_row->status == LEDGER_OK ? COMMAND_DONE : COMMAND_FAILED;
}

static int wait_for_chain(bool is_chain, struct session *session, const struct record_id *id,
                          const struct run_request *request, json_t *document)
{
    struct control_run row = {0};
    if (is_chain)
        RESULT_HINT(printf("%s: ", name_short_job(session->view.job)));
    const int status = wait_for_result(session, id, document, &row);
    if (!command_line_has(session->signer.line, "chain") && row.status && session->view.row->has_next_step)
        run_chain_notice(session, &row);
    if (!is_chain || row.status == LEDGER_OPEN)
        return status;
    return run_chain_follow(session, &row, request, document); // a late task may yet repair the first step
}

int run_request_submit_parts(const struct command_line *line, struct session *session,
                             struct run_request *parts, size_t count)
{
    const bool is_chain = command_line_has(line, "chain");
    AUTO_FREE struct record_id *ids = base_alloc(count, sizeof *ids);
    int status = COMMAND_DONE;
    for (size_t i = 0; i < count; i++)
        RETURN_IF_ERROR(put_request(session, &parts[i], &ids[i]));
    if (session->is_printing)
        return COMMAND_DONE;
    json_auto_t *runs = json_array();
    for (size_t i = 0; i < count; i++) {
        json_t *document = json_pack("{s:o}", "request", document_hex(&ids[i], sizeof *ids));
        const bool ends_run = !parts[i].root.round.number || i == count - 1;
        if ((command_line_has(line, "wait") || is_chain) &&
            wait_for_chain(is_chain && ends_run, session, &ids[i], &parts[i], document) != COMMAND_DONE)
            status = COMMAND_FAILED;
        json_array_append_new(runs, document);
    }
    RESULT_FINISH(json_pack("{s:s, s:O}", "name", name_short_job(session->view.job), "runs", runs));
    return status;
}

// Requests one run for each group of nodes that fits into a request.
static int submit_divided(const struct command_line *line, struct session *session,
                          const struct run_request *request)
{
    const size_t size = sign_target_count_max(), count = (request->target_count + size - 1) / size;
    AUTO_FREE struct run_request *parts = base_alloc(count, sizeof *parts);
    for (size_t i = 0; i < count; i++) {
        parts[i] = *request;
        parts[i].targets += i * size;
        parts[i].target_count = MIN_OF(request->target_count - i * size, size);
    }
    if (!request->root.round.number && !session->is_printing)
        print_notice("the %zu nodes make up %zu runs; `katydid runs %s` lists them for `logs` and `retry`",
                     request->target_count, count, name_short_job(session->view.job));
    return run_request_submit_parts(line, session, parts, count);
}

int run_request_submit(const struct command_line *line, struct session *session, struct run_request *request)
{
    if (transient_has_prefix(request->name, TRANSIENT_EXEC_LISTED) && !request->target_count)
        return print_failure("%s was meant for a list of nodes; name one with --on, or repeat the `exec`",
                             request->name);
    if (request->target_count > sign_target_count_max())
        return submit_divided(line, session, request);
    const char *job = name_short_job(session->view.job);
    if (session->view.signed_.definition.spread == DEFINITION_SPREAD_ALL &&
        reason_code(session->view.row->problem) == REASON_NO_ELIGIBLE_NODE) // no later node would owe a task
        return print_failure("%s has %s; change the job or the labels, and repeat this", job,
                             reason_text(session->view.row->problem).text);
    struct record_id id;
    int status = put_request(session, request, &id);
    if (status != COMMAND_DONE || session->is_printing)
        return status;
    voter_advice_notice_wait(&session->client, &session->view.signed_.definition);
    demand_notice_offline(&session->client, &session->view.signed_.definition, request->targets,
                          request->target_count);
    json_auto_t *document = json_pack("{s:s, s:o}", "name", job, "request", document_hex(&id, sizeof id));
    if (command_line_has(line, "wait") || command_line_has(line, "chain"))
        status = wait_for_chain(command_line_has(line, "chain"), session, &id, request, document);
    else
        RESULT_HINT(print_line("requested a run of %s; `katydid runs %s` shows it", job, job));
    RESULT_FINISH(json_incref(document));
    return status;
}

int run_request_prepare(const struct command_line *line, struct session *session,
                        struct run_request *ret_request)
{
    const char *job = name_short_job(session->view.job);
    uint64_t within_ms;
    RETURN_IF_ERROR(option_within(line, RUN_REQUEST_WITHIN_MS_DEFAULT, &within_ms));
    if (session->view.signed_.definition.batch.count) // a second run would repeat all tasks of the chunk
        return print_failure("%s is part of a batch; repeat its tasks with `katydid retry BATCH --failed`",
                             job);
    if (session->view.row->paused)
        return print_failure("%s is paused; run `katydid resume %s` first", job, job);
    if (session->view.row->rollout.state == CONTROL_ROLLOUT_REJECTED)
        return print_failure("this version of %s was rejected; fix the job, or roll it out once more with "
                             "`katydid set %s --again`",
                             job, job);
    if (session->view.signed_.permission != PERMISSION_GRANTED)
        print_notice("%s: %s, so the run waits until a valid key signs the job again", job,
                     permission_text(session->view.signed_.permission));
    if (command_line_has(line, "chain"))
        RETURN_IF_ERROR(run_chain_check(&session->client));
    *ret_request = run_request_new(RUN_REQUEST_RUN, session->view.job,
                                   session->view.signed_.definition.incarnation, within_ms);
    return COMMAND_DONE;
}

int run_request_open(const struct command_line *line, struct session *session, struct run_options *options,
                     struct arena *arena, struct run_request *ret_request)
{
    uint64_t within_ms;
    if (command_line_has(line, "print-records") &&
        (command_line_has(line, "wait") || command_line_has(line, "chain") || command_line_has(line, "from")))
        return print_usage("--print-records cannot be combined with --wait or --from");
    RETURN_IF_ERROR(
        option_within(line, RUN_REQUEST_WITHIN_MS_DEFAULT, &within_ms)); // a usage error needs no agent
    if (standard_input_peek(line, STANDARD_INPUT_START_MS) == STANDARD_INPUT_UNREAD)
        print_notice("standard input is not passed to the job; use --data, or `katydid exec`");
    RETURN_IF_ERROR(session_open_job(line, SCOPE_TRIGGER, session));
    RETURN_IF_ERROR(run_request_prepare(line, session, ret_request));
    RETURN_IF_ERROR(run_options_read(line, session, options, ret_request));
    RETURN_IF_ERROR(chain_values_for_run(session, arena, ret_request));
    return run_options_name_user(line, session, ret_request);
}

int commands_run(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    struct run_request request;
    struct run_options options;
    CLEANUP(arena_deinit) struct arena arena = {0};
    if (command_line_has(line, "from") || command_line_has(line, "until") ||
        command_line_has(line, "missing"))
        return run_backfill(line);
    RETURN_IF_ERROR(run_request_open(line, &session, &options, &arena, &request));
    return run_request_submit(line, &session, &request);
}
