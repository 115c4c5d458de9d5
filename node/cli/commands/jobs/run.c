// the `run` and `cancel` commands. Each signs a request, which the node that schedules the job carries out
// once.
#include <assert.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "crdt/scope_match.h"
#include "node/calendar/calendar_trigger.h"
#include "node/calendar/due_times.h"
#include "node/calendar/instant.h"
#include "node/cli/client/changes.h"
#include "node/cli/client/job_view.h"
#include "node/cli/client/queues.h"
#include "node/cli/client/run_ref.h"
#include "node/cli/client/run_search.h"
#include "node/cli/command_line_parser.h"
#include "node/cli/commands.h"
#include "node/cli/commands/batches/batches.h"
#include "node/cli/commands/jobs/chain_values.h"
#include "node/cli/commands/jobs/run.h"
#include "node/cli/commands/jobs/run_chain.h"
#include "node/cli/jobfile/due_time_preview.h"
#include "node/cli/jobfile/job_time.h"
#include "node/cli/jobfile/standard_input.h"
#include "node/cli/options/option.h"
#include "node/cli/options/run_options.h"
#include "node/cli/output/print.h"
#include "node/cli/output/task_rows.h"
#include "node/cli/output/wrap.h"
#include "node/cli/validate/resource_demand.h"
#include "node/cli/validate/voter_advice.h"
#include "node/core/scheduling/triggers/backfill.h"
#include "node/io/json/reply_json.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/run_outcome.h"
#include "node/os/clock.h"
#include "proto/reason/reason.h"
#include "proto/record/change_records.h"
#include "proto/record/transient_job.h"

// Builds a run or cancel request for the job in `view`. A deleted job may still have runs to cancel. Deletion
// increases the job's incarnation counter, so in that case the request carries the counter's value from
// before the deletion.
static struct run_request new_request(enum run_request_action action, const struct job_view *view,
                                      uint64_t within_ms)
{
    struct run_request request = {.action = action};
    request.incarnation = view->row ? view->signed_.definition.incarnation : view->dead_incarnation - 1;
    if (!name_split_job(view->job, request.namespace_name, request.name))
        assert(false);
    request.not_before_ms = clock_wall_ms();
    request.not_after_ms = request.not_before_ms + (int64_t)within_ms;
    return request;
}

static int put_request(struct session *session, struct run_request *request, struct record_id *ret_id)
{
    clock_entropy(request->random, sizeof request->random);
    request->stamp = sign_stamp(&session->signer);
    *ret_id = sign_run_request(&session->signer, request, session_add(session));
    return session_put(session);
}

int run_request_now(struct session *session, uint64_t within_ms, struct record_id *ret_id)
{
    struct run_request request = new_request(RUN_REQUEST_RUN, &session->view, within_ms);
    return put_request(session, &request, ret_id);
}

// ---- run --from --until: backfill the due times of a past range ----

enum {
    RANGE_COUNT_MAX = 100, // one backfill may request at most this many separate ranges of due times
    LAST_CLAIM_MS = 5000,  // for a claim to become visible after its request has expired
};

struct backfill {
    bool is_at_most_once, is_per_node;
    struct preview preview;
    int64_t from_ms, until_ms;
    struct backfill_due {
        int64_t due_ms;
        bool is_wanted;
        bool has_ok_tasks;
    } dues[BACKFILL_COUNT_MAX]; // in ascending order
    size_t count;
    struct record_id requests[RANGE_COUNT_MAX];
    size_t request_count;
};

static int read_time(const struct command_line *line, const char *option, const struct zone *zone,
                     int64_t *ret_ms)
{
    const struct typed_time_context context = {zone, clock_wall_ms(), TYPED_TIME_PAST};
    *ret_ms = context.now_ms;
    return option_time(line, option, &context, ret_ms);
}

static int read_range(const struct command_line *line, struct backfill *backfill)
{
    if (!command_line_has(line, "from"))
        return print_usage("--until and --missing need --from");
    if (command_line_has(line, "chain"))
        return print_usage("--chain works only for a single run; --wait waits for the backfill of this job");
    RETURN_IF_ERROR(read_time(line, "from", backfill->preview.zone.zone, &backfill->from_ms));
    RETURN_IF_ERROR(read_time(line, "until", backfill->preview.zone.zone, &backfill->until_ms));
    if (backfill->until_ms < backfill->from_ms)
        return print_usage("--until is before --from");
    if (backfill->until_ms > clock_wall_ms())
        return print_usage("--until is in the future; future due times run on schedule");
    // Extend --until to the end of its second, because users copy times from `katydid runs`, which shows no
    // milliseconds.
    if (backfill->until_ms % 1000 == 0)
        backfill->until_ms = MIN_OF(backfill->until_ms + 999, clock_wall_ms());
    return COMMAND_DONE;
}

static uint64_t count_dues(const struct backfill *backfill)
{
    uint64_t count = 0;
    int64_t last_ms;
    for (size_t i = 0; i < backfill->preview.due_count; i++)
        count += trigger_count_between(due_trigger(backfill->preview.dues[i]), backfill->from_ms - 1,
                                       backfill->until_ms, UINT32_MAX, &last_ms);
    return count;
}

static bool next_due(const struct backfill *backfill, int64_t after_ms, int64_t *ret_due_ms)
{
    int64_t due_ms, first_ms = INT64_MAX;
    for (size_t i = 0; i < backfill->preview.due_count; i++)
        if (trigger_next(due_trigger(backfill->preview.dues[i]), after_ms, &due_ms))
            first_ms = MIN_OF(first_ms, due_ms);
    *ret_due_ms = first_ms;
    return first_ms <= backfill->until_ms;
}

static int list_dues(const char *job, struct backfill *backfill)
{
    uint64_t count = count_dues(backfill);
    int64_t due_ms = backfill->from_ms - 1;
    if (count == 0)
        return print_failure("%s was not due in that range", job);
    if (count > BACKFILL_COUNT_MAX)
        return print_failure("%s was due %llu times in that range; at most %d can be requested at once", job,
                             (unsigned long long)count, BACKFILL_COUNT_MAX);
    while (backfill->count < BACKFILL_COUNT_MAX && next_due(backfill, due_ms, &due_ms))
        backfill->dues[backfill->count++] = (struct backfill_due){.due_ms = due_ms, .is_wanted = true};
    return COMMAND_DONE;
}

// A retry without a round counts for the due time that it repeats, unless it may have left out nodes that
// have failed too. For an at-most-once job it always counts, and an open run counts as a success.
static void skip_succeeded(struct backfill *backfill, const struct control_run *row)
{
    const bool is_manual = row->trigger == OCCURRENCE_RUN_REQUEST;
    const bool may_be_partial = backfill->is_per_node && !backfill->is_at_most_once;
    if (row->task_text[0] || (is_manual && (may_be_partial || !ledger_root_is_calendar(&row->root))))
        return;
    const int64_t first_ms = is_manual ? row->root.time_ms : row->due_ms,
                  last_ms = is_manual ? first_ms : row->last_due_ms;
    const bool is_done =
        row->status == LEDGER_OK || (backfill->is_at_most_once && run_status_of_reply(row) == LEDGER_OPEN);
    for (struct backfill_due *due = backfill->dues; due < backfill->dues + backfill->count; due++) {
        if (due->due_ms >= first_ms && due->due_ms <= last_ms) {
            due->is_wanted &= !is_done;
            due->has_ok_tasks |= row->ok_count > 0;
        }
    }
}

// A backfill would run all tasks again, including those that have succeeded.
static int refuse_partly_done(const char *job, const struct backfill *backfill)
{
    char text[INSTANT_TEXT_SIZE];
    for (size_t i = 0; backfill->is_at_most_once && i < backfill->count; i++) {
        if (!backfill->dues[i].is_wanted || !backfill->dues[i].has_ok_tasks)
            continue;
        instant_print(backfill->dues[i].due_ms, text);
        return print_failure("%s is at-most-once, and some tasks of its run of %s succeeded; finish that run "
                             "with `katydid retry` first",
                             name_short_job(job), text);
    }
    return COMMAND_DONE;
}

// Implements --missing: deselects the due times that already have a successful run.
static int find_missing(struct client *client, const char *job, struct backfill *backfill)
{
    // A retry without a round is listed under its own time, not under the due time that it repeats.
    const struct control_request request = run_search_period(job, backfill->from_ms, 0);
    struct control_reply reply;
    client_send(client, &request);
    while (client_next(client, CONTROL_REPLY_RUN, &reply))
        skip_succeeded(backfill, &reply.is.run);
    if (!client_has_answer(client))
        return client_end(client);
    if (client->end.exit_status == COMMAND_PARTIAL)
        return print_failure("some nodes are unreachable, so the history is incomplete; %s",
                             backfill->is_at_most_once ? "wait for them, or use `katydid retry`"
                                                       : "omit --missing to run the whole range");
    if (reason_code(client->end.history_end))
        return print_failure("cannot tell which runs are missing; use a later --from: %s",
                             reason_text(client->end.history_end).text);
    return refuse_partly_done(job, backfill);
}

static size_t count_ranges(const struct backfill *backfill)
{
    size_t count = 0;
    for (size_t i = 0; i < backfill->count; i++)
        count += backfill->dues[i].is_wanted && (i == 0 || !backfill->dues[i - 1].is_wanted);
    return count;
}

static int request_ranges(struct session *session, struct backfill *backfill, struct run_request *request,
                          json_t *ids, size_t *ret_count)
{
    struct record_id id;
    for (size_t i = 0; i < backfill->count; i++) {
        size_t first = i;
        if (!backfill->dues[i].is_wanted)
            continue;
        while (i + 1 < backfill->count && backfill->dues[i + 1].is_wanted)
            i++;
        *ret_count += i + 1 - first;
        request->from_ms = backfill->dues[first].due_ms;
        request->until_ms = backfill->dues[i].due_ms;
        RETURN_IF_ERROR(put_request(session, request, &id));
        backfill->requests[backfill->request_count++] = id;
        json_array_append_new(ids, document_hex(&id, sizeof id));
    }
    return COMMAND_DONE;
}

struct progress {
    size_t ok_count, unsuccessful_count, open_count;
};

static int add_progress(struct session *session, const struct record_id *id, struct progress *progress)
{
    struct client *client = &session->client;
    changes_follow(client, run_search_cause(session->view.job, &id->hash));
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_RUN, &reply);) {
        const struct control_run *row = &reply.is.run;
        const enum ledger_status status = run_status_of_reply(row);
        if (!row->is_task && !row->is_duplicate && hash_equal(&row->cause, &id->hash))
            ++*(status == LEDGER_OPEN ? &progress->open_count
                : status == LEDGER_OK ? &progress->ok_count
                                      : &progress->unsuccessful_count);
    }
    progress->open_count += client->is_truncated; // the network process is restarting
    return client->is_truncated || client->end.exit_status == COMMAND_PARTIAL ? COMMAND_DONE
                                                                              : client_end(client);
}

// Waits until `count` runs have ended, or none is open and the requests have expired. Fails unless all
// succeeded.
static int wait_for_backfill(struct session *session, const struct backfill *backfill, size_t count,
                             int64_t expires_ms)
{
    const char *job = name_short_job(session->view.job);
    struct progress progress;
    fflush(stdout);
    const uint64_t began_ms = clock_now_ms();
    do {
        changes_await(&session->client, began_ms);
        progress = (struct progress){0};
        for (size_t i = 0; i < backfill->request_count; i++)
            RETURN_IF_ERROR(add_progress(session, &backfill->requests[i], &progress));
    } while (progress.open_count || (progress.ok_count + progress.unsuccessful_count < count &&
                                     clock_wall_ms() < expires_ms + LAST_CLAIM_MS));
    if (progress.unsuccessful_count || progress.ok_count < count)
        return print_failure(
            "%zu of %zu runs succeeded; see `katydid runs %s --failed`, and repeat the others with --missing",
            progress.ok_count, count, job);
    print_notice("%s succeeded", print_count(count, "run").text);
    return COMMAND_DONE;
}

static int request_backfill(const struct command_line *line, struct session *session,
                            struct backfill *backfill, struct run_request *request)
{
    const char *job = name_short_job(session->view.job);
    json_auto_t *ids = json_array();
    size_t count = 0;
    RETURN_IF_ERROR(request_ranges(session, backfill, request, ids, &count));
    RESULT_SHOW(json_pack("{s:s, s:I, s:O}", "name", job, "count", (json_int_t)count, "orders", ids),
                count ? print_line("requested %s of %s, one after another; `katydid runs %s` shows them",
                                   print_count(count, "run").text, job, job)
                      : (void)0);
    if (!count)
        print_notice("nothing is missing: every run in the range succeeded%s",
                     backfill->is_at_most_once ? " or is in progress" : "");
    return count && command_line_has(line, "wait")
               ? wait_for_backfill(session, backfill, count, request->not_after_ms)
               : COMMAND_DONE;
}

static void backfill_free(struct backfill **backfill)
{
    preview_close(&(*backfill)->preview);
    free(*backfill);
}

// Requests runs for the times in a past period at which the job was due (a backfill). Signs one copy of
// `request` for each unbroken sequence of such times. With --missing, which leaves out the times that already
// succeeded, there may be several sequences.
static int run_backfill(const struct command_line *line, struct session *session, struct run_request *request)
{
    const struct job_view *view = &session->view;
    CLEANUP(backfill_free) struct backfill *backfill = base_alloc(1, sizeof *backfill);
    struct preview_error error;
    const struct definition *definition = &view->signed_.definition;
    if (preview_open_definition(definition, job_time_zone_name(definition), &backfill->preview, &error))
        return print_failure("trigger %zu: %s", error.index + 1, error.error.text);
    RETURN_IF_ERROR(read_range(line, backfill));
    RETURN_IF_ERROR(list_dues(name_short_job(view->job), backfill));
    backfill->is_per_node = definition->spread == DEFINITION_SPREAD_ALL;
    backfill->is_at_most_once = definition->guarantee == DEFINITION_AT_MOST_ONCE;
    if (backfill->is_at_most_once && !command_line_has(line, "missing"))
        return print_failure("%s is at-most-once, and a backfill would repeat its successful runs; add "
                             "--missing, which still repeats failed and lost ones",
                             name_short_job(view->job));
    RETURN_IF_ERROR(voter_advice_check_repeat(&session->client, definition));
    if (command_line_has(line, "missing"))
        RETURN_IF_ERROR(find_missing(&session->client, view->job, backfill));
    if (count_ranges(backfill) > RANGE_COUNT_MAX)
        return print_failure("the missing runs form %zu ranges; at most %d can be requested at once",
                             count_ranges(backfill), RANGE_COUNT_MAX);
    return request_backfill(line, session, backfill, request);
}

// ---- run ----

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
    if (!is_chain || row.status == LEDGER_OPEN)
        return status;
    const int rest = run_chain_follow(session, &row, request, document);
    return status == COMMAND_DONE ? rest : status;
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
    if (command_line_has(line, "chain"))
        RETURN_IF_ERROR(run_chain_check(&session->client));
    *ret_request = new_request(RUN_REQUEST_RUN, &session->view, within_ms);
    return COMMAND_DONE;
}

int commands_run(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    struct run_request request;
    struct run_options options;
    CLEANUP(arena_deinit) struct arena arena = {0};
    uint64_t within_ms;
    if (command_line_has(line, "print-records") &&
        (command_line_has(line, "wait") || command_line_has(line, "chain") || command_line_has(line, "from")))
        return print_usage("--print-records cannot be combined with --wait or --from");
    RETURN_IF_ERROR(
        option_within(line, RUN_REQUEST_WITHIN_MS_DEFAULT, &within_ms)); // a usage error needs no agent
    if (standard_input_peek(line, STANDARD_INPUT_START_MS) == STANDARD_INPUT_UNREAD)
        print_notice("standard input is not passed to the job; use --data, or `katydid exec`");
    RETURN_IF_ERROR(session_open_job(line, SCOPE_TRIGGER, &session));
    RETURN_IF_ERROR(run_request_prepare(line, &session, &request));
    RETURN_IF_ERROR(run_options_read(line, &session, &options, &request));
    RETURN_IF_ERROR(chain_values_for_run(&session, &arena, &request));
    RETURN_IF_ERROR(run_options_name_user(line, &session, &request));
    if (command_line_has(line, "from") || command_line_has(line, "until") ||
        command_line_has(line, "missing"))
        return run_backfill(line, &session, &request);
    return run_request_submit(line, &session, &request);
}

// ---- cancel ----

static int cancel(struct session *session, const struct run_id *target, bool only_dismisses)
{
    const struct job_view *view = &session->view;
    struct record_id record_id;
    const struct print_text id = print_hex(target, target ? RUN_ID_SIZE : 0);
    struct run_request request = new_request(RUN_REQUEST_CANCEL, view, RUN_REQUEST_WITHIN_MS_DEFAULT);
    if (target)
        request.run = *target;
    if (only_dismisses)
        request.run = RUN_REQUEST_NO_RUN;
    request.dismisses_drops = only_dismisses;
    // Nodes act on a cancellation at once and keep it until it expires. It must outlast every earlier event.
    request.not_after_ms = request.not_before_ms + LIMIT_EVENT_MS_MAX;
    request.not_before_ms = request.not_after_ms - LIMIT_RUN_REQUEST_MS_MAX;
    RETURN_IF_ERROR(put_request(session, &request, &record_id));
    RESULT_SHOW(json_pack("{s:s, s:o, s:o}", "name", name_short_job(view->job), "run",
                          document_text_or_null(id.text), "request",
                          document_hex(&record_id, sizeof record_id)),
                print_line("%s of %s%s%.8s",
                           only_dismisses ? "dismissed the dropped requests" : "requested cancellation",
                           name_short_job(view->job), target ? ", run " : "", id.text));
    return COMMAND_DONE;
}

// Returns true if nothing is left to cancel. A finished run can still be cancelled if a retry is pending, or
// if it is a node-by-node rollout that has halted partway.
static bool has_ended(const struct control_run *row, const struct job_view *view)
{
    bool rolls = view->row && view->signed_.definition.fanout.kind == SPREAD_ROLLING;
    if (row->task_count)
        return row->ended_ms && !(rolls && (row->status == LEDGER_FAILED ||
                                            reason_code(row->reason) == REASON_ROLLOUT_AWAITS_NODES));
    return row->ended_ms && run_status_of_reply(row) != LEDGER_OPEN;
}

// Looks up the job to cancel and checks permission. A deleted job is accepted, because it may still have
// active runs.
static int open_job(struct session *session, const char *job)
{
    const struct job_view *view = &session->view;
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    RETURN_IF_ERROR(session_find_job(session, job));
    if (!view->row && !view->dead_incarnation)
        return client_end(&session->client); // the job is unknown; this prints the agent's "not found" error
    if (name_split_job(view->job, namespace_name, name))
        RETURN_IF_ERROR(sign_check(&session->signer, SCOPE_TRIGGER, namespace_name, NULL));
    return COMMAND_DONE;
}

int commands_cancel(const struct command_line *line)
{
    const bool only_dismisses = command_line_has(line, "dropped");
    if (batch_ref_is_meant(line))
        return only_dismisses ? print_usage("--dropped takes a job, not a batch")
                              : batches_change(line, TASK_CHANGE_CANCEL, 0);
    if (line->argument_count > 1)
        return print_usage("cancel takes one run or job, or several batches and tasks");
    CLEANUP(session_close) struct session session = {0};
    struct run_ref ref = {0};
    struct control_run row = {0};
    RETURN_IF_ERROR(session_open_signing(line, &session));
    RETURN_IF_ERROR(run_ref_resolve(&session.client, command_line_argument(line, 0), &ref));
    if (ref.run[0] && only_dismisses)
        return print_usage("--dropped takes a job, not a run");
    if (ref.run[0] && !run_ref_find_waiting(&session.client, &ref, &row.run)) {
        RETURN_IF_ERROR(run_ref_find(&session.client, &ref, &row));
        snprintf(ref.job, sizeof ref.job, "%s", row.job);
    }
    RETURN_IF_ERROR(open_job(&session, ref.job));
    if (has_ended(&row, &session.view))
        return print_failure("run %s has already ended: %s", ref.run, ledger_status_text(row.status));
    return cancel(&session, ref.run[0] ? &row.run : NULL, only_dismisses);
}
