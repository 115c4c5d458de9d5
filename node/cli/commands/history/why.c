// the `why` command: explains why a job did or did not run at a given time, and prints what the nodes logged
// about it.
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "node/calendar/due_times.h"
#include "node/calendar/text/job_text.h"
#include "node/calendar/trigger_error.h"
#include "node/cli/client/chain_text.h"
#include "node/cli/client/client.h"
#include "node/cli/client/job_view.h"
#include "node/cli/client/last_run.h"
#include "node/cli/client/queues.h"
#include "node/cli/client/run_data.h"
#include "node/cli/client/run_search.h"
#include "node/cli/client/session.h"
#include "node/cli/client/upstream_runs.h"
#include "node/cli/commands.h"
#include "node/cli/commands/history/why_values.h"
#include "node/cli/jobfile/job_time.h"
#include "node/cli/jobfile/zone_file.h"
#include "node/cli/output/local_time.h"
#include "node/cli/output/print.h"
#include "node/cli/output/queue_row.h"
#include "node/cli/output/result.h"
#include "node/cli/output/table_grid.h"
#include "node/cli/output/task_rows.h"
#include "node/cli/output/terminal_escaping.h"
#include "node/cli/output/wrap.h"
#include "node/core/jobs/causes/upstream_fan_in.h"
#include "node/io/json/reply_json.h"
#include "node/ledger/run_outcome.h"
#include "node/os/clock.h"
#include "proto/record/definition.h"
#include "proto/record/transient_job.h"

// ---- finding the upstream job that blocked this one ----

struct why_upstream {
    bool is_found;
    char job[NAME_JOB_SIZE];
    enum definition_outcome wanted; // how the upstream job must end for the dependent job to be triggered
    enum ledger_status status;      // the actual outcome, or LEDGER_OPEN if there is none yet
    int64_t due_ms;
    int64_t ended_ms;     // 0 if the run never started or is still running
    struct reason reason; // reason recorded for the upstream run
};

enum {
    FIND_BACK_MS = 24 * 3600 * 1000, // older upstream runs are not considered
    // A time given by the user also matches runs that were due up to a minute later
    FIND_AFTER_MS = 60 * 1000,
};

// Returns the run that was due at `at_ms`, or else the last one that the request finds.
static struct why_upstream find_run(struct client *client, struct control_request request, int64_t at_ms)
{
    struct control_reply reply;
    struct why_upstream last = {0};
    bool has_exact = false;
    client_send(client, &request);
    while (client_next(client, CONTROL_REPLY_RUN, &reply)) {
        const struct control_run *run = &reply.is.run;
        bool is_exact = run->due_ms <= at_ms && at_ms <= run->last_due_ms;
        if (run->is_task || run->due_ms > at_ms + FIND_AFTER_MS ||
            (last.is_found && (has_exact || !is_exact)))
            // Rows arrive newest first, so keep the first match unless a later row has exactly the requested
            // due time.
            continue;
        has_exact = is_exact;
        last = (struct why_upstream){.is_found = true,
                                     .status = run_status_of_reply(run),
                                     .due_ms = is_exact ? at_ms : run->last_due_ms,
                                     .ended_ms = run_reply_is_retrying(run) ? 0 : run->ended_ms};
        snprintf(last.job, sizeof last.job, "%s", request.job);
        reason_copy(last.reason.packed, sizeof last.reason.packed, run->reason);
    }
    return last;
}

// Returns when the upstream run ended, or when it was due if it has not ended.
static int64_t upstream_time_ms(const struct why_upstream *upstream)
{
    return MAX_OF(upstream->ended_ms, upstream->due_ms);
}

static void consider_upstream(struct client *client, const struct definition_trigger *trigger,
                              const char *job, int64_t at_ms, struct why_upstream *best)
{
    struct why_upstream last = find_run(client, run_search_period(job, at_ms, at_ms + FIND_AFTER_MS), at_ms);
    struct control_request earlier = run_search_period(job, at_ms - FIND_BACK_MS, at_ms);
    earlier.limit = 1;
    if (!last.is_found)
        last = find_run(client, earlier, at_ms);
    bool is_blocking = last.is_found && (last.status == LEDGER_OPEN || !upstream_fits(trigger, last.status));
    last.wanted = trigger->outcome;
    if (is_blocking && (!best->is_found || upstream_time_ms(&last) > upstream_time_ms(best)))
        *best = last;
}

// Among the jobs that this job depends on, finds the run at or before `at_ms` that kept this job from
// running. If there are several, picks the one that ended last. A failed query counts as no run. Dependencies
// given as a wildcard pattern are skipped, because they name no particular job.
static void why_upstream_find(struct client *client, const struct definition *definition, int64_t at_ms,
                              struct why_upstream *ret)
{
    for (size_t i = 0; i < definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &definition->triggers[i];
        for (size_t k = 0; trigger->kind == DEFINITION_AFTER && k < trigger->job_count; k++)
            if (!strpbrk(trigger->jobs[k], "*?["))
                consider_upstream(client, trigger, trigger->jobs[k], at_ms, ret);
    }
}

static struct reason describe_upstream(const struct why_upstream *upstream)
{
    return reason_make(REASON_WHY_UPSTREAM, upstream->job, print_outcome(upstream->status),
                       upstream->ended_ms, upstream->ended_ms ? 0 : upstream->due_ms,
                       upstream->reason.packed);
}

static json_t *why_upstream_document(const struct why_upstream *upstream)
{
    static const char *const WANTED[] = {"ok", "not ok", "in any way"};
    if (!upstream->is_found)
        return json_null();
    return json_pack("{s:o, s:o, s:s, s:o, s:o, s:o}", "job", document_text(name_short_job(upstream->job)),
                     "outcome", document_outcome(upstream->status), "wanted", WANTED[upstream->wanted], "due",
                     document_time(upstream->due_ms), "ended", document_time(upstream->ended_ms), "reason",
                     document_text_or_null(reason_text(upstream->reason.packed).text));
}

static const char *const RUNS_WHEN[] = {"only if it succeeds", "only if it does not succeed",
                                        "whenever it finishes"};

// ---- the event log ----

struct inquiry {
    json_t *health;                      // owned; the job's present health, or NULL if a time was given
    struct control_job row;              // zeroed if the job is deleted; only the numbers stay valid
    struct reason problem;               // copy of row.problem
    struct zone_file zone;               // zone for parsing and printing times
    char note[JOB_TIME_NOTE_SIZE];       // how the typed time was interpreted, or ""
    const struct definition *definition; // NULL if the job is unknown
    bool is_all;
    bool has_time; // the user specified a time
    bool has_why;
    bool is_in_chain;       // the job has an upstream job or a next step
    struct control_why why; // the agent's reply; its strings are valid until the client's next request
    struct task_rows tasks;
    struct why_upstream upstream;
    struct upstream_runs join; // the latest key of the job's first join; `count` is 0 if there is none
    struct chain_view chain;   // of the run, if it has steps
    struct queues queues;
    const struct control_queue_entry *entry; // the run's entry in `queues`, or NULL if it is not queued
    struct reason queued;                    // reason text for `entry`
    struct grid grid;
    json_t *events;
    int64_t now_ms;
    int64_t last_at_ms;
};

static void add_event(struct inquiry *inquiry, const struct control_log_entry *entry)
{
    const struct zone *zone = inquiry->zone.zone;
    if (!inquiry->is_all && entry->is_internal)
        return;
    bool is_other_day = inquiry->last_at_ms && !local_time_same_day(zone, entry->at_ms, inquiry->last_at_ms);
    inquiry->last_at_ms = entry->at_ms;
    grid_add_format(&inquiry->grid, "%.*s%s", is_other_day ? 15 : 0, local_time_long(zone, entry->at_ms).text,
                    local_time_of_day(zone, entry->at_ms).text);
    grid_add(&inquiry->grid, entry->node);
    grid_add(&inquiry->grid, local_time_reason(zone, entry->what, inquiry->now_ms).text);
}

static struct reason_text upstream_text(const struct inquiry *inquiry)
{
    return local_time_reason(inquiry->zone.zone, describe_upstream(&inquiry->upstream).packed,
                             inquiry->now_ms);
}

static void find_join(struct client *client, int64_t at_ms, struct inquiry *inquiry)
{
    const struct definition *definition = inquiry->definition;
    for (size_t i = 0; i < definition->trigger_count && (!inquiry->join.count || inquiry->join.is_complete);
         i++)
        if (definition->triggers[i].kind == DEFINITION_AFTER && definition->triggers[i].all)
            upstream_runs_find(client, &(struct upstream_runs_query){definition, i, .until_ms = at_ms},
                               &inquiry->join);
}

static json_t *awaited_document(const struct upstream_runs *join)
{
    json_t *list = json_array();
    for (size_t i = 0; i < join->count; i++)
        if (!join->items[i].fits)
            json_array_append_new(list, document_text(name_short_job(join->items[i].job)));
    return list;
}

// Says which upstream jobs a join waits for, or why later upstream runs did not start it again.
static void print_join(const struct inquiry *inquiry)
{
    const struct upstream_runs *join = &inquiry->join;
    const struct zone *zone = inquiry->zone.zone;
    CLEANUP(buffer_deinit) struct buffer awaited = {0}, others = {0};
    struct print_text window = {""};
    int64_t latest_ms = 0;
    for (const struct upstream_run *item = join->items; item < join->items + join->count; item++) {
        struct buffer *text = item->fits ? &others : &awaited;
        buffer_add_format(text, "%s%s", text->size ? ", " : "", name_short_job(item->job));
        if (!item->is_found || item->status == LEDGER_OPEN)
            buffer_add_text(text, item->is_found ? " (not finished)" : " (no run yet)");
        else
            buffer_add_format(text, " (%s %s)", ledger_status_text(item->status),
                              local_time_short(zone, item->ended_ms, inquiry->now_ms).text);
        latest_ms = MAX_OF(latest_ms, item->listed_ms);
    }
    if (latest_ms && join->key.end_ms)
        window = join->key.end_ms == INT64_MAX
                     ? print_format(" in its last window")
                     : print_format(" in the window until %s",
                                    local_time_short(zone, join->key.end_ms, inquiry->now_ms).text);
    if (awaited.size)
        wrap_format("waiting%s for %.*s%s%.*s", window.text, (int)awaited.size, (const char *)awaited.data,
                    others.size ? "; done: " : "", (int)others.size,
                    others.size ? (const char *)others.data : "");
    else if (inquiry->why.is_due && latest_ms > inquiry->why.due_ms)
        wrap_format("%s has already run%s, so later upstream runs do not start it; %s",
                    name_short_job(inquiry->why.job), window.text,
                    reason_advice(REASON_ADVICE_RUN, name_short_job(inquiry->why.job)));
}

static bool has_calendar(const struct definition *definition)
{
    return !definition || due_count_calendars(definition);
}

static void print_times_around(const struct inquiry *inquiry, const char *time)
{
    const struct control_why *why = &inquiry->why;
    wrap_format(
        "%s was not due %s (%s); previous due time: %s, next: %s", name_short_job(why->job), time,
        inquiry->zone.name,
        why->before_ms ? local_time_short(inquiry->zone.zone, why->before_ms, inquiry->now_ms).text : "none",
        why->after_ms ? local_time_short(inquiry->zone.zone, why->after_ms, inquiry->now_ms).text : "none");
}

// Returns true if the job has a schedule, but the node that answered could not compute any time at which it
// is due and gave a reason for that.
static bool is_without_times(const struct inquiry *inquiry)
{
    const struct control_why *why = &inquiry->why;
    return !why->is_due && !why->before_ms && !why->after_ms && has_calendar(inquiry->definition) &&
           reason_code(why->reason) != REASON_WHY_NOT_DUE;
}

static void print_not_due(const struct inquiry *inquiry)
{
    const char *job = name_short_job(inquiry->why.job);
    CLEANUP(buffer_deinit) struct buffer waits = {0};
    struct print_text time = local_time_short(inquiry->zone.zone, inquiry->why.triggered_ms, inquiry->now_ms);
    if (inquiry->upstream.is_found) {
        wrap_format("%s did not run: %s; %s runs %s", job, upstream_text(inquiry).text, job,
                    RUNS_WHEN[inquiry->upstream.wanted]);
    } else if (transient_is_job(inquiry->why.job) && !inquiry->has_time) {
        wrap_format("no node has reported a run of %s; %s", job, reason_advice(REASON_ADVICE_SEE_QUEUE));
    } else if (is_without_times(inquiry)) {
        wrap_format("this node cannot compute when %s is due", job);
    } else if (has_calendar(inquiry->definition)) {
        print_times_around(inquiry, time.text);
    } else {
        job_text_when(
            inquiry->definition,
            &(struct job_text_viewer){inquiry->zone.zone, inquiry->zone.name, inquiry->now_ms, false},
            &waits);
        wrap_format("%s was not due %s (%s); it has no time-based schedule: %s", job, time.text,
                    inquiry->zone.name, (const char *)waits.data);
    }
}

static void print_head(const struct client *client, const struct inquiry *inquiry)
{
    const struct control_why *why = &inquiry->why;
    bool is_utc = inquiry->zone.zone == zone_utc();
    struct print_text due = local_time_long(inquiry->zone.zone, why->triggered_ms);
    const char *word = why->is_retrying ? "retrying" : ledger_status_text(why->status);
    enum terminal_colour colour = why->is_retrying ? TERMINAL_YELLOW : terminal_colour_of(why->status);
    colour = terminal_has_colour(stdout) ? colour : TERMINAL_PLAIN;
    printf("%s%s%s", terminal_start(colour), word, terminal_reset(colour));
    const char *trigger = why->is_manual_retry ? "manual retry" : why->trigger_text;
    bool is_dispatched = why->node[0] && why->owner[0] && strcmp(why->node, why->owner) != 0;
    const struct reason_text reason = local_time_reason(inquiry->zone.zone, why->reason, inquiry->now_ms);
    const int size = wrap_advice_offset(
        reason.text, local_time_reason_brief(inquiry->zone.zone, why->reason, inquiry->now_ms).text);
    AUTO_FREE char *text =
        print_new("%s%.*s%s%s%s%s%s  (%s, due %s%s%s%s%s)", reason.text[0] ? ": " : "", size, reason.text,
                  why->node[0] ? ", on " : "", why->node, is_dispatched ? ", dispatched by " : "",
                  is_dispatched ? why->owner : "", reason.text + size, name_short_job(why->job), due.text,
                  is_utc ? "" : ", ", is_utc ? "" : inquiry->zone.name, trigger[0] ? " by " : "", trigger);
    wrap_print(text, (struct wrap){strlen(word), 2, terminal_columns(stdout)}, stdout);
    putchar('\n');
    if (!ledger_status_is(why->status, LEDGER_IS_COMMAND_FAILURE) || !why->has_run || inquiry->tasks.count)
        return;
    const struct print_text last =
        last_run_fetch_line(client, why->job, &why->run, clock_now_ms() + LAST_RUN_TIMEOUT_MS);
    if (last.text[0])
        wrap_line("  > ", last.text, 4);
}

// Prints what the agent says about the job's present health, unless the run above already shows it.
static void print_health(const struct inquiry *inquiry)
{
    const struct control_job *row = &inquiry->row;
    const char *problem = inquiry->problem.packed;
    if (inquiry->has_time)
        return;
    if (row->retry_ms)
        wrap_format("retry pending: %s",
                    local_time_short(inquiry->zone.zone, row->retry_ms / 1000 * 1000, inquiry->now_ms).text);
    if (row->health == HEALTH_FAILED && (row->last_status != inquiry->why.status || inquiry->why.is_retrying))
        wrap_format("not healthy: the last run, due %s, %s",
                    local_time_short(inquiry->zone.zone, row->last_due_ms, inquiry->now_ms).text,
                    print_outcome(row->last_status));
    if (health_is_bad(row->health) && problem[0] && !strstr(inquiry->why.reason, problem))
        wrap_format("not healthy: %s", local_time_reason(inquiry->zone.zone, problem, inquiry->now_ms).text);
    if (health_is_bad(row->health) && problem[0] && !reason_has_advice(problem) &&
        !transient_is_job(inquiry->why.job))
        wrap_format("to fix it: %s",
                    reason_text(reason_make(REASON_FINDING_EDIT_JOB, inquiry->why.job).packed).text);
}

static bool is_unreached(const struct control_why *why)
{
    return reason_code(why->reason) == REASON_UPSTREAM_TASK_NOT_OK;
}

static void print_chain(const struct inquiry *inquiry)
{
    if (!is_unreached(&inquiry->why) || !inquiry->chain.count)
        print_join(inquiry);
    if (!inquiry->chain.count)
        return;
    AUTO_FREE char *summary = chain_text_summary(&inquiry->chain);
    wrap_format("%s", summary);
}

static void print_screen(const struct client *client, const struct inquiry *inquiry)
{
    const struct control_why *why = &inquiry->why;
    if (inquiry->note[0])
        wrap_format("%s", inquiry->note);
    if (reason_code(why->reason) == REASON_HISTORY_ENDS ||
        reason_code(why->reason) == REASON_HISTORY_NOT_COPIED) {
        wrap_format("%s", local_time_reason(inquiry->zone.zone, why->reason, inquiry->now_ms).text);
        return;
    }
    if (why->is_due)
        print_head(client, inquiry);
    else
        print_not_due(inquiry);
    if (!why->is_due && reason_code(why->reason) != REASON_WHY_NOT_DUE)
        wrap_format("%s", local_time_reason(inquiry->zone.zone, why->reason, inquiry->now_ms).text);
    if (why->is_due && inquiry->upstream.is_found)
        wrap_format("%s%s; %s runs %s", is_unreached(why) ? "" : "since then: ", upstream_text(inquiry).text,
                    name_short_job(why->job), RUNS_WHEN[inquiry->upstream.wanted]);
    print_chain(inquiry);
    print_health(inquiry);
    task_rows_print(&inquiry->tasks);
    if (inquiry->tasks.count)
        putchar('\n');
    grid_print_or(&inquiry->grid, NULL);
}

static json_t *build_document(struct inquiry *inquiry, const struct control_reply *end)
{
    struct control_reply reply = {.kind = CONTROL_REPLY_WHY, .is.why = inquiry->why};
    const struct reason upstream = describe_upstream(&inquiry->upstream);
    if (inquiry->upstream.is_found && !inquiry->why.is_due)
        reply.is.why.reason = upstream.packed;
    json_t *object = reply_json(&reply, NULL);
    json_object_set_new(object, "zone", document_text(inquiry->zone.name));
    json_object_set_new(object, "note", document_text_or_null(inquiry->note));
    json_object_set_new(object, "upstream", why_upstream_document(&inquiry->upstream));
    json_object_set_new(object, "chain_run",
                        inquiry->chain.count ? chain_text_document(&inquiry->chain) : json_null());
    json_object_set_new(object, "waiting_for", awaited_document(&inquiry->join));
    json_object_set(object, "job_health", inquiry->health ? inquiry->health : json_null());
    json_object_set_new(object, "queue", reply_json_entry(inquiry->entry));
    json_object_set_new(object, "tasks", task_rows_document(&inquiry->tasks));
    json_object_set_new(object, "event_log", json_incref(inquiry->events));
    json_object_set_new(object, "complete", json_boolean(end->complete));
    json_object_set_new(object, "unreachable", document_texts(end->unreachable, end->unreachable_count));
    return object;
}

static void find_queue_entry(const struct client *client, struct inquiry *inquiry)
{
    struct control_why *why = &inquiry->why;
    if (!why->is_due || !why->has_run || why->status != LEDGER_OPEN || inquiry->tasks.count)
        return;
    queues_fetch_extra(client, why->job, &why->node, 1, &inquiry->queues);
    inquiry->entry = queues_find_run(&inquiry->queues, why->node, &why->run);
    if (!inquiry->entry || inquiry->entry->state == CONTROL_RUNNING)
        return;
    inquiry->queued = reason_make(REASON_QUEUED, queue_row_sentence(inquiry->entry, clock_wall_ms()).text);
    why->reason = inquiry->queued.packed;
}

// Uses a second connection, so that the strings of `why` stay valid. A failed query counts as no chain run.
static void find_chain(const struct client *origin, struct inquiry *inquiry)
{
    CLEANUP(client_close) struct client client = {0};
    if (!inquiry->is_in_chain || ledger_root_is_zero(&inquiry->why.root) ||
        !client_open_again(origin, &client))
        return;
    if (!chain_view_load(&inquiry->chain, &client, inquiry->why.job, &inquiry->why.root, false) ||
        !chain_view_has_steps(&inquiry->chain))
        chain_view_deinit(&inquiry->chain);
}

// Returns the id of the run or, since a run on every node has none, of one of its tasks. May return NULL.
static const struct run_id *find_run_id(const struct inquiry *inquiry)
{
    if (inquiry->why.is_due && inquiry->why.has_run)
        return &inquiry->why.run;
    for (size_t i = 0; i < inquiry->tasks.count; i++)
        if (inquiry->tasks.rows[i].has_run)
            return &inquiry->tasks.rows[i].run;
    return NULL;
}

// Shows the beginning of the run's data.
static void show_data(struct client *client, const char *job, const struct inquiry *inquiry, json_t *document)
{
    enum { SHOWN_SIZE_MAX = 300 };
    CLEANUP(buffer_deinit) struct buffer data = {0};
    const struct hash *cause = &inquiry->why.cause;
    const int status = hash_is_zero(cause) ? COMMAND_DONE : run_data_fetch(client, job, cause, &data);
    if (status == COMMAND_DONE && !data.size)
        json_object_set_new(document, "data", json_null());
    else
        RESULT_ADD(document,
                   json_pack("{s:o}", "data", run_data_document(buffer_view(&data), client->end.text)),
                   status == COMMAND_DONE ? run_data_print("data: ", buffer_view(&data), SHOWN_SIZE_MAX)
                                          : print_line("%s", client->end.text));
}

static int print_all_data(struct client *client, const struct control_request *request)
{
    CLEANUP(buffer_deinit) struct buffer data = {0}, escaped = {0};
    struct control_reply reply;
    struct hash cause = {{0}};
    client_send(client, request);
    while (client_next(client, CONTROL_REPLY_WHY, &reply))
        cause = reply.is.why.cause;
    if (hash_is_zero(&cause) && client->end.exit_status == COMMAND_DONE)
        return print_status(COMMAND_NOT_FOUND, "no event or request started %s then; %s",
                            name_short_job(request->job), reason_advice(REASON_ADVICE_SEE_RUN_IDS));
    if (hash_is_zero(&cause) || run_data_fetch(client, request->job, &cause, &data))
        return client_end(client);
    if (!data.size)
        return print_status(
            COMMAND_NOT_FOUND,
            "no data is recorded for that run; if it has not ended, ask on the node that runs it");
    if (isatty(STDOUT_FILENO))
        terminal_escape(buffer_view(&data), TERMINAL_MANY_LINES, &escaped);
    const struct buffer *out = escaped.size ? &escaped : &data;
    fwrite(out->data, 1, out->size, stdout);
    return COMMAND_DONE;
}

static int query_and_print(struct client *client, const struct control_request *request,
                           struct inquiry *inquiry)
{
    const struct print_text heading = print_format("TIME (%s)", zone_file_city(&inquiry->zone));
    const char *const headings[] = {heading.text, "NODE", "EVENT"};
    struct control_reply reply;
    grid_init(&inquiry->grid, headings, COUNT_OF(headings));
    client_send(client, request);
    while (client_next(client, CONTROL_REPLY_END, &reply)) {
        if (reply.kind == CONTROL_REPLY_WHY) {
            inquiry->has_why = true;
            inquiry->why = reply.is.why;
            client_keep(client);
        } else if (reply.kind == CONTROL_REPLY_RUN) {
            task_rows_add(&inquiry->tasks, &reply.is.run);
        } else if (reply.kind == CONTROL_REPLY_EVENT_LOG) {
            RESULT_ADD(inquiry->events, reply_json(&reply, NULL), add_event(inquiry, &reply.is.log_entry));
        }
    }
    if (!inquiry->has_why)
        return client_end(client);
    find_queue_entry(client, inquiry);
    find_chain(client, inquiry);
    if (inquiry->why.is_due && !is_unreached(&inquiry->why) &&
        (inquiry->has_time || upstream_time_ms(&inquiry->upstream) <= inquiry->why.due_ms))
        inquiry->upstream.is_found = false;
    if (inquiry->why.is_due && inquiry->has_time)
        inquiry->join.count = 0;
    json_auto_t *document = json_object();
    RESULT_ADD(document, build_document(inquiry, &client->end), print_screen(client, inquiry));
    const int status = client_end(client);
    // This comes last, because further requests invalidate the strings of `why`
    why_values_add(client, inquiry->definition, find_run_id(inquiry), document);
    show_data(client, request->job, inquiry, document);
    RESULT_SHOW(json_incref(document), why_values_print(document));
    return status;
}

static int read_time(const struct command_line *line, struct inquiry *inquiry, int64_t *ret_ms)
{
    const char *text = command_line_argument(line, 1);
    struct typed_time_context context = {inquiry->zone.zone, inquiry->now_ms, TYPED_TIME_PAST};
    struct typed_time time;
    struct trigger_error error;
    *ret_ms = 0;
    if (!text)
        return COMMAND_DONE;
    if (!typed_time_parse(text, &context, &time, &error))
        return print_usage("`%.80s`: %s", text, error.text);
    inquiry->has_time = true;
    job_time_note(inquiry->definition, &inquiry->zone, &time, inquiry->note);
    *ret_ms = time.ms;
    return COMMAND_DONE;
}

// Points the request at the run whose id begins with `prefix`.
static int select_run(struct client *client, const char *prefix, struct control_request *request)
{
    struct control_reply reply;
    size_t count = 0;
    request->run = prefix;
    client_send(client, &(struct control_request){
                            .kind = CONTROL_RUNS, .job = request->job, .run = prefix, .limit = 2});
    while (client_next(client, CONTROL_REPLY_RUN, &reply)) {
        count += !reply.is.run.is_task;
        request->at_ms = reply.is.run.due_ms;
    }
    if (count > 1)
        return print_failure("several runs have an id that begins with %s; give more digits", prefix);
    if (request->at_ms)
        return COMMAND_DONE;
    RETURN_IF_ERROR(client_end(client));
    return print_status(COMMAND_NOT_FOUND, "%s has no run %s; %s", name_short_job(request->job), prefix,
                        reason_advice(REASON_ADVICE_SEE_RUNS));
}

static int explain(const struct command_line *line, const char *job, struct inquiry *inquiry)
{
    CLEANUP(session_close) struct session session = {0};
    struct control_request request = {.kind = CONTROL_WHY, .job = job};
    const char *run = command_line_find(line, "run");
    if (run && command_line_argument(line, 1))
        return print_usage("give either TIME or --run");
    if (command_line_has(line, "data"))
        RETURN_IF_ERROR(
            result_refuse_json("--data prints the data itself, and cannot be combined with --json"));
    RETURN_IF_ERROR(session_open(line, &session));
    session.client.wants_health = !command_line_argument(line, 1) && !run;
    RETURN_IF_ERROR(session_find_job(&session, job));
    if (session.view.row && session.client.wants_health) {
        inquiry->health = reply_json(&session.view.reply,
                                     "health,needs_attention,problem,problem_code,problem_clauses,retry");
        inquiry->row = *session.view.row;
        reason_append(&inquiry->problem, inquiry->row.problem);
    }
    inquiry->definition = session.view.row ? &session.view.signed_.definition : NULL;
    inquiry->is_in_chain = session.view.row && (session.view.row->has_next_step ||
                                                due_count_kind(inquiry->definition, DEFINITION_AFTER));
    RETURN_IF_ERROR(job_time_open_zone(line, inquiry->definition, &inquiry->zone));
    RETURN_IF_ERROR(read_time(line, inquiry, &request.at_ms));
    inquiry->has_time |= run != NULL;
    if (run)
        RETURN_IF_ERROR(select_run(&session.client, run, &request));
    if (command_line_has(line, "data"))
        return print_all_data(&session.client, &request);
    if (inquiry->definition) {
        why_upstream_find(&session.client, inquiry->definition,
                          request.at_ms ? request.at_ms : inquiry->now_ms, &inquiry->upstream);
        find_join(&session.client, request.at_ms ? request.at_ms + FIND_AFTER_MS - 1 : inquiry->now_ms,
                  inquiry);
    }
    return query_and_print(&session.client, &request, inquiry);
}

int commands_why(const struct command_line *line)
{
    struct inquiry inquiry = {
        .is_all = command_line_has(line, "all"), .events = json_array(), .now_ms = clock_wall_ms()};
    char name[NAME_JOB_SIZE];
    int status = job_view_name(command_line_argument(line, 0), name);
    if (status == COMMAND_DONE)
        status = explain(line, name, &inquiry);
    json_decref(inquiry.events);
    json_decref(inquiry.health);
    task_rows_deinit(&inquiry.tasks);
    queues_deinit(&inquiry.queues);
    chain_view_deinit(&inquiry.chain);
    grid_deinit(&inquiry.grid);
    return status;
}
