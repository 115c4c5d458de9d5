// run_backfill.c - `run --from --until`: runs the due times of a past range, or completes their chain runs.
#include "node/calendar/calendar_trigger.h"
#include "node/calendar/due_times.h"
#include "node/calendar/instant.h"
#include "node/cli/client/chain_proof.h"
#include "node/cli/client/chain_roots.h"
#include "node/cli/client/chain_text.h"
#include "node/cli/client/changes.h"
#include "node/cli/client/run_search.h"
#include "node/cli/commands/jobs/retry.h"
#include "node/cli/commands/jobs/run.h"
#include "node/cli/commands/jobs/run_chain.h"
#include "node/cli/jobfile/due_time_preview.h"
#include "node/cli/jobfile/job_time.h"
#include "node/cli/options/option.h"
#include "node/cli/options/run_options.h"
#include "node/cli/output/print.h"
#include "node/cli/validate/voter_advice.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/run_outcome.h"
#include "node/os/clock.h"
#include "proto/reason/reason.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    RANGE_COUNT_MAX = 100, // one backfill may request at most this many separate ranges of due times
    FIRST_CLAIM_MS = 2000, // for an owner that is online to accept or refuse a request
    LAST_CLAIM_MS = 5000,  // for a claim to become visible after its request has expired
};

struct backfill {
    struct repeat repeat; // holds the session, whose job changes with each step that is retried
    char job[NAME_JOB_SIZE];
    bool is_at_most_once, is_per_node, has_steps;
    bool takes_turns;            // chain runs are continued, and only one at a time
    struct run_request *request; // borrowed; signed for each range
    struct chain_turn {
        struct ledger_root root; // of the serial chain run that must end before the next goes on, or zero
        struct print_text name;
    } turn;
    json_t *incomplete; // owned; one object for each such due time
    bool has_obstacle;  // one of them cannot be completed
    struct preview preview;
    int64_t from_ms, until_ms;
    int64_t former_due_ms; // a due time in the range that has succeeded under another schedule, or 0
    struct backfill_due {
        int64_t due_ms;
        bool is_wanted;
        bool has_ok_tasks;
        bool is_incomplete;     // the job has succeeded, but its chain run has not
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

static uint64_t count_dues(const struct backfill *backfill, int64_t from_ms, int64_t until_ms)
{
    uint64_t count = 0;
    int64_t last_ms;
    for (size_t i = 0; i < backfill->preview.due_count; i++)
        count += trigger_count_between(due_trigger(backfill->preview.dues[i]), from_ms - 1, until_ms,
                                       UINT32_MAX, &last_ms);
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
    uint64_t count = count_dues(backfill, backfill->from_ms, backfill->until_ms);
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
    const bool is_calendar = is_manual || row->has_due_time;
    bool is_former =
        is_done && is_calendar && first_ms >= backfill->from_ms && first_ms <= backfill->until_ms;
    for (struct backfill_due *due = backfill->dues; due < backfill->dues + backfill->count; due++) {
        if (due->due_ms >= first_ms && due->due_ms <= last_ms) {
            is_former = false;
            due->is_wanted &= !is_done;
            due->has_ok_tasks |= row->ok_count > 0;
        }
    }
    if (is_former)
        backfill->former_due_ms = MAX_OF(backfill->former_due_ms, first_ms);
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
    if (backfill->former_due_ms) {
        char text[INSTANT_TEXT_SIZE];
        instant_print(backfill->former_due_ms, text);
        return print_failure("cannot tell which runs are missing: %s succeeded for %s, under another "
                             "schedule; use a later --from, or a range without such runs",
                             name_short_job(job), text);
    }
    return refuse_partly_done(job, backfill);
}

static void notice_chain(const struct backfill_due *due, const struct chain_view *view)
{
    char time[INSTANT_TEXT_SIZE];
    instant_print(due->due_ms, time);
    print_notice("%s: %s: %s", time, chain_text_name(view).text, reason_text(view->chain.reason).text);
}

static int note_turn(void *context, const struct chain_view *view)
{
    struct backfill *backfill = context;
    backfill->turn = (struct chain_turn){view->chain.root, chain_text_name(view)};
    return COMMAND_DONE;
}

// Waits for the chain run of `turn`, if any. That time does not count against the lifetime of the request.
static int await_turn(struct backfill *backfill)
{
    CLEANUP(chain_view_deinit) struct chain_view view = {0};
    struct run_request *request = backfill->request;
    const struct chain_turn turn = backfill->turn;
    if (ledger_root_is_zero(&turn.root))
        return COMMAND_DONE;
    print_notice("waiting for %s, because of --serial-chain; if you interrupt this, repeat the command",
                 turn.name.text);
    RETURN_IF_ERROR(retry_chain_await(&backfill->repeat));
    RETURN_IF_ERROR(
        run_chain_await(&backfill->repeat.session.client, backfill->job, &turn.root, request, &view));
    if (view.chain.status == LEDGER_OPEN)
        return print_failure("%s makes no progress; see `katydid runs %s --chain`, then repeat this command",
                             turn.name.text, name_short_job(backfill->job));
    backfill->turn = (struct chain_turn){0};
    const int64_t waited_ms = clock_wall_ms() - request->not_before_ms;
    request->not_before_ms += waited_ms;
    request->not_after_ms += waited_ms;
    return COMMAND_DONE;
}

// Waits until no chain run of the job is open, and gives the turn to that of `view`.
static int acquire_turn(struct backfill *backfill, const struct chain_view *view)
{
    do {
        RETURN_IF_ERROR(await_turn(backfill));
        RETURN_IF_ERROR(
            chain_roots_each_open(&backfill->repeat.session.client, backfill->job, note_turn, backfill));
    } while (!ledger_root_is_zero(&backfill->turn.root));
    return note_turn(backfill, view);
}

// Continues a chain run that has ended without success. If its outcome is not known, it is run from its
// start.
static int complete_chain(struct backfill *backfill, struct backfill_due *due, const struct chain_view *view,
                          json_t *retried)
{
    AUTO_FREE struct chain_proof *proofs = NULL;
    if (chain_view_can_continue(view) && command_line_has(backfill->repeat.session.signer.line, "param"))
        return print_failure(
            "it can only go on with the parameters that it began with; use `katydid retry %s`",
            chain_text_id(view).text);
    if (chain_view_can_continue(view))
        return retry_chain_continue(&backfill->repeat, view, backfill->job, retried);
    if (view->chain.status != LEDGER_LOST)
        return print_failure("it has no step to retry; see `katydid runs %s --chain`",
                             chain_text_id(view).text);
    RETURN_IF_ERROR(chain_proof_check(&backfill->repeat.session, view, backfill->job, &proofs));
    for (size_t i = 0; i < view->count; i++)
        if (proofs[i].is_at_most_once)
            return print_failure(
                "it is not run again, because %s is at-most-once and may have succeeded; use a later --from",
                name_short_job(view->steps[i].job));
    due->is_wanted = true;
    return COMMAND_DONE;
}

// Implements --missing for a due time at which the job itself has succeeded.
static int check_chain(struct backfill *backfill, struct backfill_due *due)
{
    CLEANUP(chain_view_deinit) struct chain_view view = {0};
    struct client *client = &backfill->repeat.session.client;
    const struct ledger_root root = {.time_ms = due->due_ms};
    if (!chain_view_load(&view, client, backfill->job, &root, false))
        return chain_view_fail(client);
    if (view.chain.status == LEDGER_OK)
        return COMMAND_DONE;
    notice_chain(due, &view);
    if (client->end.exit_status == COMMAND_PARTIAL)
        return print_failure("some nodes are unreachable, so the history is incomplete; wait for them, or "
                             "use `katydid retry`");
    view.chain.root = root; // the user's choice, and not the agent's
    due->is_incomplete = true;
    json_t *retried = json_array();
    json_array_append_new(backfill->incomplete,
                          json_pack("{s:o, s:o, s:o}", "due", document_time(due->due_ms), "outcome",
                                    document_outcome(view.chain.status), "retried", retried));
    if (view.chain.status == LEDGER_OPEN)
        return COMMAND_DONE;
    if (backfill->takes_turns && chain_view_can_continue(&view))
        RETURN_IF_ERROR(acquire_turn(backfill, &view));
    if (complete_chain(backfill, due, &view, retried) != COMMAND_DONE)
        backfill->has_obstacle = true;
    return COMMAND_DONE;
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
    for (size_t i = 0; i < backfill->count; i++) {
        size_t first = i;
        if (!backfill->dues[i].is_wanted)
            continue;
        while (i + 1 < backfill->count && backfill->dues[i + 1].is_wanted)
            i++;
        request->from_ms = backfill->dues[first].due_ms;
        request->until_ms = backfill->dues[i].due_ms;
        request->due_count = (uint32_t)count_dues(backfill, request->from_ms, request->until_ms);
        *ret_count += request->due_count; // triggers that are due at the same time each have a run
        const struct record_id id = run_request_sign(session, request);
        RETURN_IF_ERROR(session_put(session));
        backfill->requests[backfill->request_count++] = id;
        json_array_append_new(ids, document_hex(&id, sizeof id));
    }
    return COMMAND_DONE;
}

struct progress {
    size_t ok_count, unsuccessful_count, open_count;
    struct reason refusal; // of a whole request, or empty
};

static int add_progress(struct client *client, const char *job, const struct record_id *id,
                        struct progress *progress)
{
    changes_follow(client, run_search_cause(job, &id->hash));
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_RUN, &reply);) {
        const struct control_run *row = &reply.is.run;
        const enum ledger_status status = run_status_of_reply(row);
        if (row->is_task || row->is_duplicate || !hash_equal(&row->cause, &id->hash))
            continue;
        if (row->trigger == OCCURRENCE_RUN_REQUEST && status != LEDGER_OPEN && !progress->refusal.packed[0])
            reason_append(&progress->refusal, row->reason);
        ++*(status == LEDGER_OPEN ? &progress->open_count
            : status == LEDGER_OK ? &progress->ok_count
                                  : &progress->unsuccessful_count);
    }
    progress->open_count += client->is_truncated; // the network process is restarting
    return client->is_truncated || client->end.exit_status == COMMAND_PARTIAL ? COMMAND_DONE
                                                                              : client_end(client);
}

// Waits until the owner has claimed all requests, but not beyond the Unix time `until_ms`. Fails if it has
// refused one, whose due times then get no rows.
static int await_claims(struct client *client, const struct backfill *backfill, int64_t until_ms)
{
    const uint64_t began_ms = clock_now_ms();
    for (size_t i = 0; i < backfill->request_count && clock_wall_ms() < until_ms;) {
        struct progress progress = {0};
        RETURN_IF_ERROR(add_progress(client, backfill->job, &backfill->requests[i], &progress));
        if (progress.refusal.packed[0])
            return print_failure("%s backfill of %s was not started: %s",
                                 backfill->request_count > 1 ? "a part of the" : "the",
                                 name_short_job(backfill->job), reason_text(progress.refusal.packed).text);
        if (progress.ok_count + progress.unsuccessful_count + progress.open_count)
            i++;
        else
            changes_await(client, began_ms);
    }
    return COMMAND_DONE;
}

// Waits until `count` runs have ended, or none is open and the requests have expired. Fails unless all
// succeeded.
static int wait_for_backfill(struct session *session, const struct backfill *backfill, size_t count,
                             int64_t expires_ms)
{
    const char *job = name_short_job(backfill->job);
    struct progress progress;
    fflush(stdout);
    const uint64_t began_ms = clock_now_ms();
    do {
        changes_await(&session->client, began_ms);
        progress = (struct progress){0};
        for (size_t i = 0; i < backfill->request_count; i++)
            RETURN_IF_ERROR(add_progress(&session->client, backfill->job, &backfill->requests[i], &progress));
    } while (progress.open_count || (progress.ok_count + progress.unsuccessful_count < count &&
                                     clock_wall_ms() < expires_ms + LAST_CLAIM_MS));
    if (progress.unsuccessful_count || progress.ok_count < count)
        return print_failure(
            "%zu of %zu runs succeeded; see `katydid runs %s --failed`, and repeat the others with --missing",
            progress.ok_count, count, job);
    if (!backfill->has_steps)
        print_notice("%s succeeded", print_count(count, "run").text);
    return COMMAND_DONE;
}

// Waits for the chain run of each due time that was not complete, and names those that are not ok.
static int wait_for_chains(struct backfill *backfill, const struct run_request *request)
{
    size_t count = 0, ok_count = 0;
    RETURN_IF_ERROR(retry_chain_await(&backfill->repeat));
    for (const struct backfill_due *due = backfill->dues; due < backfill->dues + backfill->count; due++) {
        CLEANUP(chain_view_deinit) struct chain_view view = {0};
        if (!due->is_wanted && !due->is_incomplete)
            continue;
        count++;
        RETURN_IF_ERROR(run_chain_await(&backfill->repeat.session.client, backfill->job,
                                        &(struct ledger_root){.time_ms = due->due_ms}, request, &view));
        if (view.chain.status == LEDGER_OK)
            ok_count++;
        else
            notice_chain(due, &view);
    }
    if (ok_count < count)
        return print_failure("%zu of %zu chain runs succeeded; see `katydid runs %s --chain --failed`, and "
                             "continue the others with --missing",
                             ok_count, count, name_short_job(backfill->job));
    print_notice("%s succeeded", print_count(count, "chain run").text);
    return COMMAND_DONE;
}

static int request_backfill(const struct command_line *line, struct session *session,
                            struct backfill *backfill, struct run_request *request)
{
    const char *job = name_short_job(backfill->job);
    json_auto_t *ids = json_array();
    size_t count = 0;
    RETURN_IF_ERROR(request_ranges(session, backfill, request, ids, &count));
    if (!session->is_printing)
        RETURN_IF_ERROR(await_claims(&session->client, backfill, clock_wall_ms() + FIRST_CLAIM_MS));
    RESULT_SHOW(json_pack("{s:s, s:I, s:O, s:O*}", "name", job, "count", (json_int_t)count, "orders", ids,
                          "incomplete", backfill->has_steps ? backfill->incomplete : NULL),
                count ? print_line("requested %s of %s, one after another; `katydid runs %s%s` shows them",
                                   print_count(count, "run").text, job, job,
                                   backfill->has_steps ? " --chain" : "")
                      : (void)0);
    if (!count && !json_array_size(backfill->incomplete)) {
        print_notice("nothing is missing: every run in the range succeeded%s",
                     backfill->is_at_most_once ? " or is in progress" : "");
        return COMMAND_DONE;
    }
    if (!command_line_has(line, "wait") && !command_line_has(line, "chain"))
        return backfill->has_obstacle ? COMMAND_FAILED : COMMAND_DONE;
    RETURN_IF_ERROR(await_claims(&session->client, backfill, request->not_after_ms + LAST_CLAIM_MS));
    const int status =
        count ? wait_for_backfill(session, backfill, count, request->not_after_ms) : COMMAND_DONE;
    if (backfill->has_steps)
        RETURN_IF_ERROR(wait_for_chains(backfill, request));
    return status;
}

static void backfill_free(struct backfill **backfill)
{
    preview_close(&(*backfill)->preview);
    retry_deinit(&(*backfill)->repeat);
    json_decref((*backfill)->incomplete);
    free(*backfill);
}

// Requests runs for the times in a past period at which the job was due (a backfill). Signs one copy of
// `request` for each unbroken sequence of such times. With --missing, which leaves out the times that already
// succeeded, there may be several sequences.
int run_backfill(const struct command_line *line)
{
    CLEANUP(backfill_free) struct backfill *backfill = base_alloc(1, sizeof *backfill);
    struct session *session = &backfill->repeat.session;
    const struct job_view *view = &session->view;
    struct run_request request;
    struct run_options options;
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct preview_error error;
    RETURN_IF_ERROR(run_request_open(line, session, &options, &arena, &request));
    memcpy(backfill->job, view->job, sizeof backfill->job);
    backfill->has_steps = view->row->has_next_step;
    backfill->incomplete = json_array();
    const struct definition *definition = &view->signed_.definition;
    if (preview_open_definition(definition, job_time_zone_name(definition), &backfill->preview, &error))
        return print_failure("trigger %zu: %s", error.index + 1, error.error.text);
    RETURN_IF_ERROR(read_range(line, backfill));
    RETURN_IF_ERROR(list_dues(name_short_job(view->job), backfill));
    backfill->request = &request;
    backfill->takes_turns = definition->is_serial_chain && !command_line_has(line, "param");
    backfill->is_per_node = definition->spread == DEFINITION_SPREAD_ALL;
    backfill->is_at_most_once = definition->guarantee == DEFINITION_AT_MOST_ONCE;
    if (backfill->is_at_most_once && !command_line_has(line, "missing"))
        return print_failure("%s is at-most-once, and a backfill would repeat its successful runs; add "
                             "--missing, which still repeats failed and lost ones",
                             name_short_job(view->job));
    RETURN_IF_ERROR(voter_advice_check_repeat(&session->client, definition));
    if (command_line_has(line, "missing"))
        RETURN_IF_ERROR(find_missing(&session->client, view->job, backfill));
    for (size_t i = 0; backfill->has_steps && i < backfill->count; i++)
        if (!backfill->dues[i].is_wanted)
            RETURN_IF_ERROR(check_chain(backfill, &backfill->dues[i]));
    if (count_ranges(backfill) > RANGE_COUNT_MAX)
        return print_failure("the missing runs form %zu ranges; at most %d can be requested at once",
                             count_ranges(backfill), RANGE_COUNT_MAX);
    if (count_ranges(backfill))
        RETURN_IF_ERROR(await_turn(backfill));
    return request_backfill(line, session, backfill, &request);
}
