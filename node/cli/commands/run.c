// `run`, `cancel`: orders, carried out once by whoever owns the job.
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "crdt/scope.h"
#include "node/cli/agent/job_view.h"
#include "node/cli/agent/option.h"
#include "node/cli/agent/order_options.h"
#include "node/cli/agent/run_ref.h"
#include "node/cli/agent/session.h"
#include "node/cli/command_line.h"
#include "node/cli/commands.h"
#include "node/cli/commands/run.h"
#include "node/cli/job/job_time.h"
#include "node/cli/job/preview.h"
#include "node/cli/output/part_rows.h"
#include "node/cli/output/print.h"
#include "node/core/calendar/due.h"
#include "node/core/calendar/trigger.h"
#include "node/core/ledger/occurrence.h"
#include "node/core/ledger/retry.h"
#include "node/core/trigger/backfill.h"
#include "node/io/clock.h"
#include "node/io/json/reply_json.h"
#include "proto/change.h"
#include "proto/reason.h"

#define WITHIN_MS_DEFAULT (10LL * 60 * 1000)
#define WITHIN_MS_MAX     (7LL * 24 * 3600 * 1000)

static int read_within(const struct command_line *line, uint64_t *ret_ms)
{
    RETURN_IF_ERROR(option_duration(line, "within", ret_ms));
    if (*ret_ms == 0 || *ret_ms > WITHIN_MS_MAX)
        return print_usage("--within %s: more than nothing and at most 7d",
                           command_line_find(line, "within"));
    return COMMAND_DONE;
}

// Of a deleted job runs may still live: then the order names the life that ended.
static struct order new_order(enum order_action action, const struct job_view *view, uint64_t within_ms)
{
    struct order order = {.action = action};
    order.life = view->row ? view->signed_.definition.life : view->dead_life - 1;
    if (!name_split_job(view->job, order.namespace_name, order.name))
        assert(false);
    order.not_before_ms = clock_wall_ms();
    order.not_after_ms = order.not_before_ms + (int64_t)within_ms;
    return order;
}

static int put_order(struct session *session, struct order *order, struct record_id *ret_id)
{
    clock_entropy(order->random, sizeof order->random);
    order->stamp = sign_stamp(&session->signer);
    *ret_id = sign_order(&session->signer, order, session_add(session));
    return session_put(session);
}

int run_order(struct session *session, uint64_t within_ms, struct record_id *ret_id)
{
    struct order order = new_order(ORDER_RUN, &session->view, within_ms);
    return put_order(session, &order, ret_id);
}

// ---- run --from --until: the due times of a past range, anew ----

enum {
    ROW_COUNT_MAX = 10000, // runs looked at to see what is missing
    ORDER_COUNT_MAX = 100, // stretches of due times
};

struct past {
    struct preview preview;
    int64_t from_ms, until_ms;
    struct past_due {
        int64_t due_ms;
        bool is_wanted;
    } dues[BACKFILL_COUNT_MAX]; // ascending
    size_t count;
};

static int read_time(const struct command_line *line, const char *option, const struct zone *zone,
                     int64_t *ret_ms)
{
    const struct typed_time_context context = {zone, clock_wall_ms(), TYPED_TIME_PAST};
    if (!command_line_has(line, option))
        return print_usage("--%s is missing: both --from and --until say which due times are meant", option);
    return option_time(line, option, &context, ret_ms);
}

static int read_range(const struct command_line *line, struct past *past)
{
    if (command_line_has(line, "wait"))
        return print_usage("--wait: it waits for one run; `katydid runs` shows how those of a range go");
    RETURN_IF_ERROR(read_time(line, "from", past->preview.zone.zone, &past->from_ms));
    RETURN_IF_ERROR(read_time(line, "until", past->preview.zone.zone, &past->until_ms));
    if (past->until_ms < past->from_ms)
        return print_usage("--until lies before --from");
    if (past->until_ms > clock_wall_ms())
        return print_usage("--until lies ahead; what is to come runs by itself");
    if (past->until_ms % 1000 == 0) // a due time within the second that `runs` shows
        past->until_ms = MIN_OF(past->until_ms + 999, clock_wall_ms());
    return COMMAND_DONE;
}

static uint64_t count_dues(const struct past *past)
{
    uint64_t count = 0;
    int64_t last_ms;
    for (size_t i = 0; i < past->preview.due_count; i++)
        count += trigger_count_between(due_trigger(past->preview.dues[i]), past->from_ms - 1, past->until_ms,
                                       UINT32_MAX, &last_ms);
    return count;
}

static bool next(const struct past *past, int64_t after_ms, int64_t *ret_due_ms)
{
    int64_t due_ms, first_ms = INT64_MAX;
    for (size_t i = 0; i < past->preview.due_count; i++)
        if (trigger_next(due_trigger(past->preview.dues[i]), after_ms, &due_ms))
            first_ms = MIN_OF(first_ms, due_ms);
    *ret_due_ms = first_ms;
    return first_ms <= past->until_ms;
}

static int list_dues(const char *job, struct past *past)
{
    uint64_t count = count_dues(past);
    int64_t due_ms = past->from_ms - 1;
    if (count == 0)
        return print_failure("%s was not due then", job);
    if (count > BACKFILL_COUNT_MAX)
        return print_failure("%s was due %llu times then, and at most %d are run at once", job,
                             (unsigned long long)count, BACKFILL_COUNT_MAX);
    while (past->count < BACKFILL_COUNT_MAX && next(past, due_ms, &due_ms))
        past->dues[past->count++] = (struct past_due){due_ms, true};
    return COMMAND_DONE;
}

static void take_row(struct past *past, const struct control_run *row)
{
    bool is_of_schedule = row->trigger != OCCURRENCE_ORDER && !row->part_text[0];
    for (size_t i = 0; is_of_schedule && row->status == LEDGER_OK && i < past->count; i++)
        if (past->dues[i].due_ms >= row->due_ms && past->dues[i].due_ms <= row->last_due_ms)
            past->dues[i].is_wanted = false;
}

// Leaves out what ended well.
static int find_missing(struct client *client, const char *job, struct past *past)
{
    const struct control_request request = {
        .kind = CONTROL_RUNS, .job = job, .since_ms = past->from_ms, .limit = ROW_COUNT_MAX};
    struct control_reply reply;
    size_t rows = 0;
    client_send(client, &request);
    for (; client_next(client, CONTROL_REPLY_RUN, &reply); rows += !reply.is.run.is_part)
        take_row(past, &reply.is.run);
    if (client->end.exit_status != COMMAND_DONE && client->end.exit_status != COMMAND_PARTIAL)
        return client_end(client);
    if (client->end.exit_status == COMMAND_PARTIAL)
        return print_failure("not all nodes could be asked what ran; leave out --missing to run all of them");
    if (rows >= ROW_COUNT_MAX)
        return print_failure("too much has run since then to see what is missing; give a later --from");
    return COMMAND_DONE;
}

static size_t count_stretches(const struct past *past)
{
    size_t count = 0;
    for (size_t i = 0; i < past->count; i++)
        count += past->dues[i].is_wanted && (i == 0 || !past->dues[i - 1].is_wanted);
    return count;
}

static int order_all(struct session *session, const struct past *past, struct order *order, json_t *ids,
                     size_t *ret_count)
{
    struct record_id id;
    for (size_t i = 0; i < past->count; i++) {
        size_t first = i;
        if (!past->dues[i].is_wanted)
            continue;
        while (i + 1 < past->count && past->dues[i + 1].is_wanted)
            i++;
        *ret_count += i + 1 - first;
        order->from_ms = past->dues[first].due_ms;
        order->until_ms = past->dues[i].due_ms;
        RETURN_IF_ERROR(put_order(session, order, &id));
        json_array_append_new(ids, document_hex(&id, sizeof id));
    }
    return COMMAND_DONE;
}

static int order_past(const struct command_line *line, struct session *session, const struct past *past,
                      struct order *order)
{
    const char *job = name_short_job(session->view.job);
    json_auto_t *ids = json_array();
    size_t count = 0;
    RETURN_IF_ERROR(order_all(session, past, order, ids, &count));
    if (command_line_has(line, "json"))
        document_print(json_pack("{s:s, s:I, s:O}", "name", job, "count", (json_int_t)count, "orders", ids));
    else
        print_line("asked for %zu run%s of %s, one after another; `katydid runs %s` shows them", count,
                   count == 1 ? "" : "s", job, job);
    return COMMAND_DONE;
}

static void past_free(struct past **past)
{
    preview_close(&(*past)->preview);
    free(*past);
}

// `order` is an order to run the job now. One is signed for each stretch of due times; with --missing there
// may be several.
static int run_past(const struct command_line *line, struct session *session, struct order *order)
{
    const struct job_view *view = &session->view;
    CLEANUP(past_free) struct past *past = base_alloc(1, sizeof *past);
    struct preview_error error;
    const struct definition *definition = &view->signed_.definition;
    if (preview_open_definition(definition, job_time_zone_name(definition), &past->preview, &error))
        return print_failure("trigger %zu: %s", error.index + 1, error.error.text);
    RETURN_IF_ERROR(read_range(line, past));
    RETURN_IF_ERROR(list_dues(name_short_job(view->job), past));
    if (command_line_has(line, "missing"))
        RETURN_IF_ERROR(find_missing(&session->client, view->job, past));
    if (count_stretches(past) == 0)
        print_notice("nothing is missing: all of it ended well");
    else if (count_stretches(past) > ORDER_COUNT_MAX)
        return print_failure("what is missing lies in %zu stretches, and at most %d are ordered at once",
                             count_stretches(past), ORDER_COUNT_MAX);
    else
        return order_past(line, session, past, order);
    return COMMAND_DONE;
}

// ---- run ----

static void print_end(const struct control_run *row, const struct part_rows *parts)
{
    struct print_text took = {""};
    if (row->started_ms && row->ended_ms)
        took = print_format(", took %s", print_duration(row->ended_ms - row->started_ms).text);
    print_line("%s%s%s%s%s%s", ledger_status_text(row->status), row->reason[0] ? ": " : "",
               reason_text(row->reason).text, row->node[0] ? ", on " : "", row->node, took.text);
    part_rows_print(parts);
    if (row->has_run && row->output_bytes)
        print_line("log: katydid logs %s", print_hex(&row->run, 4).text);
}

static json_t *end_document(const struct control_run *row, const struct part_rows *parts)
{
    json_t *object = reply_json(&(struct control_reply){.kind = CONTROL_REPLY_RUN, .is.run = *row},
                                "run,outcome,reason,reason_code,reason_clauses,node,exit_code");
    if (parts->count)
        json_object_set_new(object, "parts", part_rows_document(parts));
    return object;
}

// A job that runs on each node has an end for each. They are shown like the parts of one, for which the first
// that is not ok stands.
static struct control_run sum_up(const struct part_rows *ends, struct part_rows *parts, struct reason *reason)
{
    const struct control_run *worst = ends->rows;
    size_t ok_count = 0;
    for (const struct control_run *end = ends->rows; end < ends->rows + ends->count; end++) {
        struct control_run part = *end;
        const struct print_text text = print_format("node %s", end->part_text);
        part.part_text = text.text;
        part_rows_add(parts, &part);
        ok_count += end->status == LEDGER_OK;
        if (worst->status == LEDGER_OK)
            worst = end;
    }
    part_rows_sort(parts);
    *reason = reason_make(REASON_TASKS_OK, ok_count, ends->count, "nodes");
    return (struct control_run){.status = worst->status == LEDGER_OPEN ? LEDGER_LOST : worst->status,
                                .reason = reason->packed,
                                .node = "",
                                .exit_code = -1};
}

static int show_end(const struct part_rows *ends, struct part_rows *parts, json_t *document)
{
    struct reason reason;
    const struct control_run end = ends->count == 1 ? ends->rows[0] : sum_up(ends, parts, &reason);
    if (document)
        json_object_update_new(document, end_document(&end, parts));
    else
        print_end(&end, parts);
    return end.status == LEDGER_OK ? COMMAND_DONE : COMMAND_FAILED;
}

static int wait_for_end(struct client *client, const struct record_id *order, json_t *document)
{
    const struct print_text id = print_hex(order, HASH_SIZE);
    struct control_reply reply;
    CLEANUP(part_rows_deinit) struct part_rows ends = {0}, parts = {0};
    client->waits_for_ever = true;
    client_send(client, &(struct control_request){.kind = CONTROL_WAIT, .run = id.text});
    while (client_next(client, CONTROL_REPLY_RUN, &reply)) {
        struct control_run *row = &reply.is.run;
        if (!row->is_part)
            row->part_text = row->node[0] ? row->node : row->owner; // what never started has no node
        part_rows_add(row->is_part ? &parts : &ends, row);
    }
    return ends.count ? show_end(&ends, &parts, document) : client_end(client);
}

static int run(const struct command_line *line, struct session *session, uint64_t within_ms)
{
    const struct job_view *view = &session->view;
    bool is_json = command_line_has(line, "json");
    struct order order = new_order(ORDER_RUN, view, within_ms);
    struct order_options options;
    struct record_id id;
    RETURN_IF_ERROR(order_options_read(line, session, &options, &order));
    if (command_line_has(line, "from") || command_line_has(line, "until") ||
        command_line_has(line, "missing"))
        return run_past(line, session, &order);
    int status = put_order(session, &order, &id);
    if (status != COMMAND_DONE || session->is_printing)
        return status;
    json_t *document = is_json ? json_pack("{s:s, s:o}", "name", name_short_job(view->job), "order",
                                           document_hex(&id, sizeof id))
                               : NULL;
    if (command_line_has(line, "wait"))
        status = wait_for_end(&session->client, &id, document);
    else if (!is_json)
        print_line("asked for a run of %s; `katydid runs %s` shows it", name_short_job(view->job),
                   name_short_job(view->job));
    if (is_json)
        document_print(document);
    return status;
}

int commands_run(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    uint64_t within_ms = WITHIN_MS_DEFAULT;
    if (command_line_has(line, "print-records") &&
        (command_line_has(line, "wait") || command_line_has(line, "from")))
        return print_usage("--print-records goes neither with --wait nor with --from");
    RETURN_IF_ERROR(read_within(line, &within_ms));
    RETURN_IF_ERROR(session_open_job(line, SCOPE_TRIGGER, &session));
    if (session.view.row->paused)
        return print_failure("%s is paused; `katydid resume %s` first", name_short_job(session.view.job),
                             name_short_job(session.view.job));
    return run(line, &session, within_ms);
}

// ---- cancel ----

static int cancel(const struct command_line *line, struct session *session, const struct run_id *meant)
{
    const struct job_view *view = &session->view;
    struct record_id record_id;
    const struct print_text id = print_hex(meant, meant ? RUN_ID_SIZE : 0);
    struct order order = new_order(ORDER_CANCEL, view, WITHIN_MS_DEFAULT);
    if (meant)
        order.run = *meant;
    RETURN_IF_ERROR(put_order(session, &order, &record_id));
    if (command_line_has(line, "json"))
        document_print(json_pack("{s:s, s:o, s:o}", "name", name_short_job(view->job), "run",
                                 document_text_or_null(id.text), "order",
                                 document_hex(&record_id, sizeof record_id)));
    else
        print_line("asked to cancel %s%s%.8s", name_short_job(view->job), meant ? ", run " : "", id.text);
    return COMMAND_DONE;
}

// Nothing is left of a run that has ended, unless another attempt follows it: then that is meant. A
// rollout that has stopped is still to be given up.
static bool has_ended(const struct control_run *row, const struct job_view *view)
{
    bool rolls = view->row && view->signed_.definition.parts.kind == PARTS_ROLLING;
    if (row->part_count)
        return row->ended_ms && !(rolls && row->status == LEDGER_FAILED);
    return row->ended_ms && !(view->row && retry_is_wanted(&view->signed_.definition, row->attempt,
                                                           row->status, row->ended_ms));
}

// What a person may cancel: a job, or what still runs of a deleted one.
static int open_job(struct session *session, const char *job)
{
    const struct job_view *view = &session->view;
    char namespace_name[NAME_ROOM], name[NAME_ROOM];
    RETURN_IF_ERROR(session_find_job(session, job));
    if (!view->row && !view->dead_life)
        return client_end(&session->client); // which says so
    if (name_split_job(view->job, namespace_name, name))
        RETURN_IF_ERROR(sign_check(&session->signer, SCOPE_TRIGGER, namespace_name, NULL));
    return COMMAND_DONE;
}

int commands_cancel(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    struct run_ref ref = {0};
    struct control_run row = {0};
    RETURN_IF_ERROR(session_open_signing(line, &session));
    RETURN_IF_ERROR(run_ref_resolve(&session.client, command_line_argument(line, 0), &ref));
    if (ref.run[0]) {
        RETURN_IF_ERROR(run_ref_find(&session.client, &ref, &row));
        snprintf(ref.job, sizeof ref.job, "%s", row.job);
    }
    RETURN_IF_ERROR(open_job(&session, ref.job));
    if (has_ended(&row, &session.view))
        return print_failure("run %s has ended already: %s", ref.run, ledger_status_text(row.status));
    return cancel(line, &session, ref.run[0] ? &row.run : NULL);
}
