// `why`: what became of one due time, and the story of how.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/agent/client.h"
#include "node/cli/agent/job_view.h"
#include "node/cli/agent/last_run.h"
#include "node/cli/agent/queues.h"
#include "node/cli/agent/session.h"
#include "node/cli/commands.h"
#include "node/cli/job/job_time.h"
#include "node/cli/job/zone_file.h"
#include "node/cli/output/document.h"
#include "node/cli/output/grid.h"
#include "node/cli/output/local_time.h"
#include "node/cli/output/part_rows.h"
#include "node/cli/output/print.h"
#include "node/cli/output/terminal.h"
#include "node/cli/output/turn.h"
#include "node/cli/output/wrap.h"
#include "node/core/calendar/due.h"
#include "node/core/calendar/text/job_text.h"
#include "node/core/calendar/trigger_error.h"
#include "node/core/cause/upstream.h"
#include "node/io/clock.h"
#include "node/io/json/reply_json.h"
#include "proto/definition.h"

// ---- which of the jobs it comes after ended otherwise ----

struct why_upstream {
    bool is_found;
    char job[NAME_JOB_ROOM];
    enum definition_outcome wanted; // the outcome that triggers the job
    enum ledger_status status;      // what it came to; open: nothing yet
    int64_t due_ms;
    int64_t ended_ms;     // 0: it never started, or goes on
    struct reason reason; // of that run
};

enum {
    FIND_BACK_MS = 24 * 3600 * 1000, // what is older kept nobody from running
    FIND_AFTER_MS = 60 * 1000,       // a time people type is the minute that it names
    FIND_COUNT_MAX = 2000,
};

// The due time of `job` at this instant, or its last one before.
static struct why_upstream find_run(struct client *client, const char *job, int64_t at_ms)
{
    const struct control_request request = {
        .kind = CONTROL_RUNS, .job = job, .since_ms = at_ms - FIND_BACK_MS, .limit = FIND_COUNT_MAX};
    struct control_reply reply;
    struct why_upstream last = {0};
    bool has_exact = false;
    client_send(client, &request);
    while (client_next(client, CONTROL_REPLY_RUN, &reply)) {
        const struct control_run *run = &reply.is.run;
        bool is_exact = run->due_ms <= at_ms && at_ms <= run->last_due_ms;
        if (run->is_part || run->due_ms > at_ms + FIND_AFTER_MS ||
            (last.is_found && (has_exact || !is_exact)))
            continue; // rows come newest first
        has_exact = is_exact;
        last = (struct why_upstream){.is_found = true,
                                     .status = run->status,
                                     .due_ms = is_exact ? at_ms : run->last_due_ms,
                                     .ended_ms = run->ended_ms};
        snprintf(last.job, sizeof last.job, "%s", job);
        reason_copy(last.reason.packed, sizeof last.reason.packed, run->reason);
    }
    return last;
}

// When it ended, or was due.
static int64_t why_upstream_came_ms(const struct why_upstream *upstream)
{
    return MAX_OF(upstream->ended_ms, upstream->due_ms);
}

static void look_at(struct client *client, const struct definition_trigger *trigger, const char *job,
                    int64_t at_ms, struct why_upstream *best)
{
    struct why_upstream last = find_run(client, job, at_ms);
    bool is_kept = last.is_found && (last.status == LEDGER_OPEN || !upstream_fits(trigger, last.status));
    last.wanted = trigger->outcome;
    if (is_kept && (!best->is_found || why_upstream_came_ms(&last) > why_upstream_came_ms(best)))
        *best = last;
}

// The due time of another job at this instant, or its last one before, if it kept this job from running; of
// several jobs the one that ended last. What cannot be asked is not found. Patterns that fit many jobs wait
// for none of them, so they explain nothing.
static void why_upstream_find(struct client *client, const struct definition *definition, int64_t at_ms,
                              struct why_upstream *ret)
{
    for (size_t i = 0; i < definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &definition->triggers[i];
        for (size_t k = 0; trigger->kind == DEFINITION_AFTER && k < trigger->job_count; k++)
            if (!strpbrk(trigger->jobs[k], "*?["))
                look_at(client, trigger, trigger->jobs[k], at_ms, ret);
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

struct telling {
    struct zone_file zone;               // times are read and shown in it
    char note[JOB_TIME_NOTE_ROOM];       // what was made of the time typed; "": nothing to say
    const struct definition *definition; // NULL: the job is not known
    bool is_json, is_all;
    struct print_text last_line; // of the output of a run that went wrong
    bool is_asked;               // for a time
    bool has_why;
    struct control_why why; // texts live until the client sends again
    struct part_rows parts;
    struct why_upstream upstream;
    struct queues queues;
    const struct control_turn *turn; // of its run, among those; NULL: it is in no queue
    struct reason queued;            // describes the turn
    struct grid grid;
    json_t *story;
    int64_t now_ms;
    int64_t last_at_ms;
};

static void take_story(struct telling *telling, const struct control_story *story)
{
    const struct zone *zone = telling->zone.zone;
    if (telling->is_json) {
        const struct control_reply reply = {.kind = CONTROL_REPLY_STORY, .is.story = *story};
        json_array_append_new(telling->story, reply_json(&reply, NULL));
        return;
    }
    if (!telling->is_all && story->is_internal)
        return;
    bool is_other_day = telling->last_at_ms && !local_time_same_day(zone, story->at_ms, telling->last_at_ms);
    telling->last_at_ms = story->at_ms;
    grid_add_format(&telling->grid, "%.*s%s", is_other_day ? 15 : 0, local_time_long(zone, story->at_ms).text,
                    local_time_of_day(zone, story->at_ms).text);
    grid_add(&telling->grid, story->node);
    grid_add(&telling->grid, local_time_reason(zone, story->what, telling->now_ms).text);
}

static struct reason_text upstream_text(const struct telling *telling)
{
    return local_time_reason(telling->zone.zone, describe_upstream(&telling->upstream).packed,
                             telling->now_ms);
}

static bool has_calendar(const struct definition *definition)
{
    return !definition || due_count_calendars(definition);
}

static void print_times_around(const struct telling *telling, const char *asked)
{
    const struct control_why *why = &telling->why;
    wrap_format(
        "%s was not due %s (%s); previous due time: %s, next: %s", name_short_job(why->job), asked,
        telling->zone.name,
        why->before_ms ? local_time_short(telling->zone.zone, why->before_ms, telling->now_ms).text : "none",
        why->after_ms ? local_time_short(telling->zone.zone, why->after_ms, telling->now_ms).text : "none");
}

// The schedule has no due time at all on the node that was asked, and it says why.
static bool is_without_times(const struct telling *telling)
{
    const struct control_why *why = &telling->why;
    return !why->is_due && !why->before_ms && !why->after_ms && has_calendar(telling->definition) &&
           reason_code(why->reason) != REASON_WHY_NOT_DUE;
}

static void print_not_due(const struct telling *telling)
{
    const char *job = name_short_job(telling->why.job);
    CLEANUP(buffer_deinit) struct buffer waits = {0};
    struct print_text asked = local_time_short(telling->zone.zone, telling->why.due_ms, telling->now_ms);
    if (telling->upstream.is_found) {
        wrap_format("%s did not run: %s; %s runs %s", job, upstream_text(telling).text, job,
                    RUNS_WHEN[telling->upstream.wanted]);
    } else if (is_without_times(telling)) {
        wrap_format("this node cannot compute when %s is due", job);
    } else if (has_calendar(telling->definition)) {
        print_times_around(telling, asked.text);
    } else {
        job_text_when(
            telling->definition,
            &(struct job_text_reader){telling->zone.zone, telling->zone.name, telling->now_ms, false},
            &waits);
        wrap_format("%s was not due %s (%s); it has no time-based schedule: %s", job, asked.text,
                    telling->zone.name, (const char *)waits.data);
    }
}

static void print_head(const struct telling *telling)
{
    const struct control_why *why = &telling->why;
    bool is_utc = telling->zone.zone == zone_utc();
    struct print_text due = local_time_long(telling->zone.zone, why->due_ms);
    enum terminal_colour colour =
        terminal_has_colour(stdout) ? terminal_colour_of(why->status) : TERMINAL_PLAIN;
    printf("%s%s%s", terminal_start(colour), ledger_status_text(why->status), terminal_reset(colour));
    bool is_handed = why->node[0] && why->owner[0] && strcmp(why->node, why->owner) != 0;
    const struct reason_text reason = local_time_reason(telling->zone.zone, why->reason, telling->now_ms);
    AUTO_FREE char *text =
        print_new("%s%s%s%s%s%s  (%s, due %s%s%s%s%s)", reason.text[0] ? ": " : "", reason.text,
                  why->node[0] ? ", on " : "", why->node, is_handed ? ", dispatched by " : "",
                  is_handed ? why->owner : "", name_short_job(why->job), due.text, is_utc ? "" : ", ",
                  is_utc ? "" : telling->zone.name, why->trigger_text[0] ? " by " : "", why->trigger_text);
    wrap_print(text, (struct wrap){strlen(ledger_status_text(why->status)), 2, terminal_columns(stdout)},
               stdout);
    putchar('\n');
    if (telling->last_line.text[0])
        wrap_line("  > ", telling->last_line.text, 4);
}

static void print_screen(const struct telling *telling)
{
    const struct control_why *why = &telling->why;
    if (telling->note[0])
        wrap_format("%s", telling->note);
    if (why->is_due)
        print_head(telling);
    else
        print_not_due(telling);
    if (!why->is_due && reason_code(why->reason) != REASON_WHY_NOT_DUE)
        wrap_format("%s", local_time_reason(telling->zone.zone, why->reason, telling->now_ms).text);
    if (why->is_due && telling->upstream.is_found)
        wrap_format("since then: %s; %s runs %s", upstream_text(telling).text, name_short_job(why->job),
                    RUNS_WHEN[telling->upstream.wanted]);
    part_rows_print(&telling->parts);
    if (telling->parts.count)
        putchar('\n');
    if (grid_row_count(&telling->grid))
        grid_print(&telling->grid, stdout);
}

static void print_document(struct telling *telling, const struct control_reply *end)
{
    struct control_reply reply = {.kind = CONTROL_REPLY_WHY, .is.why = telling->why};
    const struct reason upstream = describe_upstream(&telling->upstream);
    if (telling->upstream.is_found && !telling->why.is_due)
        reply.is.why.reason = upstream.packed;
    json_t *object = reply_json(&reply, NULL);
    json_object_set_new(object, "zone", document_text(telling->zone.name));
    json_object_set_new(object, "note", document_text_or_null(telling->note));
    json_object_set_new(object, "upstream", why_upstream_document(&telling->upstream));
    json_object_set_new(object, "queue", reply_json_turn(telling->turn));
    json_object_set_new(object, "parts", part_rows_document(&telling->parts));
    json_object_set_new(object, "story", json_incref(telling->story));
    json_object_set_new(object, "complete", json_boolean(end->complete));
    json_object_set_new(object, "unreachable", document_texts(end->unreachable, end->unreachable_count));
    document_print(object);
}

static void find_last_line(const struct client *client, struct telling *telling)
{
    const struct control_why *why = &telling->why;
    bool has_failed = ledger_status_is(why->status, LEDGER_IS_COMMAND_FAILURE);
    if (has_failed && why->has_run && !telling->is_json && !telling->parts.count)
        telling->last_line = last_run_ask_line(client, &why->run, clock_now_ms() + LAST_RUN_PATIENCE_MS);
}

static void find_turn(const struct client *client, struct telling *telling)
{
    struct control_why *why = &telling->why;
    if (!why->is_due || !why->has_run || why->status != LEDGER_OPEN || telling->parts.count)
        return;
    queues_ask_beside(client, why->job, &why->node, 1, &telling->queues);
    telling->turn = queues_find_run(&telling->queues, why->node, &why->run);
    if (!telling->turn || telling->turn->state == CONTROL_RUNNING)
        return;
    telling->queued = reason_make(REASON_QUEUED, turn_sentence(telling->turn, clock_wall_ms()).text);
    why->reason = telling->queued.packed;
}

static int tell(struct client *client, const struct control_request *request, struct telling *telling)
{
    const struct print_text heading = print_format("TIME (%s)", zone_file_city(&telling->zone));
    const char *const headings[] = {heading.text, "NODE", "EVENT"};
    struct control_reply reply;
    grid_init(&telling->grid, headings, COUNT_OF(headings));
    client_send(client, request);
    while (client_next(client, CONTROL_REPLY_END, &reply)) {
        if (reply.kind == CONTROL_REPLY_WHY) {
            telling->has_why = true;
            telling->why = reply.is.why;
            client_keep(client);
        } else if (reply.kind == CONTROL_REPLY_RUN) {
            part_rows_add(&telling->parts, &reply.is.run);
        } else if (reply.kind == CONTROL_REPLY_STORY) {
            take_story(telling, &reply.is.story);
        }
    }
    if (!telling->has_why)
        return client_end(client);
    find_turn(client, telling);
    find_last_line(client, telling);
    if (telling->why.is_due &&
        (telling->is_asked || why_upstream_came_ms(&telling->upstream) <= telling->why.due_ms))
        telling->upstream.is_found = false;
    if (telling->is_json)
        print_document(telling, &client->end);
    else
        print_screen(telling);
    return client_end(client);
}

static int read_time(const struct command_line *line, struct telling *telling, int64_t *ret_ms)
{
    const char *text = command_line_argument(line, 1);
    struct typed_time_context context = {telling->zone.zone, telling->now_ms, TYPED_TIME_PAST};
    struct typed_time time;
    struct trigger_error error;
    *ret_ms = 0;
    if (!text)
        return COMMAND_DONE;
    if (!typed_time_parse(text, &context, &time, &error))
        return print_usage("`%.80s`: %s", text, error.text);
    telling->is_asked = true;
    job_time_note(telling->definition, &telling->zone, &time, telling->note);
    *ret_ms = time.ms;
    return COMMAND_DONE;
}

static int ask(const struct command_line *line, const char *job, struct telling *telling)
{
    CLEANUP(session_close) struct session session = {0};
    struct control_request request = {.kind = CONTROL_WHY, .job = job};
    RETURN_IF_ERROR(session_open(line, &session));
    RETURN_IF_ERROR(session_find_job(&session, job));
    telling->definition = session.view.row ? &session.view.signed_.definition : NULL;
    RETURN_IF_ERROR(job_time_open_zone(line, telling->definition, &telling->zone));
    RETURN_IF_ERROR(read_time(line, telling, &request.at_ms));
    if (telling->definition)
        why_upstream_find(&session.client, telling->definition,
                          request.at_ms ? request.at_ms : telling->now_ms, &telling->upstream);
    return tell(&session.client, &request, telling);
}

int commands_why(const struct command_line *line)
{
    struct telling telling = {.is_json = command_line_has(line, "json"),
                              .is_all = command_line_has(line, "all"),
                              .story = json_array(),
                              .now_ms = clock_wall_ms()};
    char name[NAME_JOB_ROOM];
    int status = job_view_name(command_line_argument(line, 0), name);
    if (status == COMMAND_DONE)
        status = ask(line, name, &telling);
    json_decref(telling.story);
    part_rows_deinit(&telling.parts);
    queues_deinit(&telling.queues);
    grid_deinit(&telling.grid);
    return status;
}
