#include "node/cli/commands/jobs/run_chain.h"

#include "node/cli/client/chain_text.h"
#include "node/cli/client/chain_view.h"
#include "node/cli/client/changes.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/io/json/reply_json.h"
#include "node/ledger/chain_key.h"
#include "node/ledger/collection_failure.h"
#include "node/ledger/run_outcome.h"
#include "node/os/clock.h"
#include "proto/base/hash_index.h"
#include "proto/reason/reason.h"

#include <stdio.h>
#include <string.h>

struct follower {
    const char *job;           // whose run has been shown already,
    enum ledger_status status; // with this outcome
    int64_t since_ms;          // Unix time of the request
    struct chain_view view;
    struct hash_index shown;
    json_t *steps;        // borrowed; NULL if nothing is shown
    uint64_t progress_ms; // monotonic time at which a step was last seen to end
    uint64_t busy_ms;     // or to be in progress
};

static void follower_deinit(struct follower *follower)
{
    chain_view_deinit(&follower->view);
    hash_index_deinit(&follower->shown);
}

static void print_run(const struct control_run *row)
{
    const bool is_ok = row->status == LEDGER_OK, is_plain = is_ok && !collection_find_note(row->reason);
    struct print_text took = {""}, log = {""};
    if (row->started_ms && row->ended_ms)
        took = print_format(", took %s", print_duration(row->ended_ms - row->started_ms).text);
    if (!is_ok && row->has_run)
        log = print_format("; see `katydid %s %s`, then `katydid retry %s`", row->started_ms ? "logs" : "why",
                           row->started_ms ? print_hex(&row->run, 4).text : name_short_job(row->job),
                           print_hex(&row->run, 4).text);
    print_line("%s: %s%s%s%s%s%s%s", name_short_job(row->job), ledger_status_text(row->status),
               is_plain ? "" : ": ", is_plain ? "" : reason_text(row->reason).text,
               row->node[0] ? ", on " : "", row->node, took.text, log.text);
    fflush(stdout);
}

static void show_step(const struct follower *follower, const struct control_run *row)
{
    const struct print_text note =
        print_format("%s%s", row->status ? "" : "not followed: ", reason_text(row->reason).text);
    const struct control_reply reply = {.kind = CONTROL_REPLY_RUN, .is.run = *row};
    if (row->step == CONTROL_STEP_RUN || row->step == CONTROL_STEP_ABSENT)
        RESULT_ADD(follower->steps, reply_json(&reply, "job,run,outcome,reason,reason_code,node,exit_code"),
                   print_run(row));
    else
        RESULT_ADD(follower->steps,
                   json_pack("{s:s, s:n, s:o}", "job", name_short_job(row->job), "outcome", "reason",
                             document_text(note.text)),
                   print_line("%s: %s", name_short_job(row->job), note.text));
}

// Shows the steps that have ended since the last call, or with `is_last` all the rest. After a retry, the
// successes of earlier passes are left out, like the branches that were not taken.
static void show_steps(struct follower *follower, bool is_retry, bool is_last)
{
    const struct chain_view *view = &follower->view;
    for (const struct control_run *row = view->steps; row < view->steps + view->count; row++) {
        const enum ledger_status status = run_status_of_reply(row);
        const uint64_t key = chain_key_step(row->job) ^
                             (row->has_run ? bytes_load(row->run.b, 8) : row->step) ^
                             (uint64_t)(status == LEDGER_OK) << 63;
        if (row->step == CONTROL_STEP_RUN && status == LEDGER_OPEN)
            follower->busy_ms = clock_now_ms();
        if ((status == LEDGER_OPEN && !is_last) || hash_index_get(&follower->shown, key) ||
            (strcmp(row->job, follower->job) == 0 &&
             (status != LEDGER_OK || follower->status == LEDGER_OK)) ||
            reason_find(row->reason, REASON_STEP_NOT_TAKEN) ||
            (is_retry && status == LEDGER_OK && row->ended_ms < follower->since_ms))
            continue;
        hash_index_put(&follower->shown, key, 1);
        follower->busy_ms = follower->progress_ms = clock_now_ms();
        if (follower->steps)
            show_step(follower, row);
    }
    fflush(stdout);
}

static int show_outcome(const struct control_run *chain, json_t *document)
{
    const struct print_text id = print_hex(&chain->run, chain->has_run ? RUN_ID_SIZE : 0);
    const char *outcome = chain->status ? ledger_status_text(chain->status) : "";
    RESULT_ADD(document,
               json_pack("{s:o, s:o}", "chain_run", document_text_or_null(id.text), "chain_outcome",
                         document_text_or_null(outcome)),
               print_line("chain run %.8s%sof %s: %s%s%s", id.text, id.text[0] ? " " : "",
                          name_short_job(chain->job), outcome[0] ? outcome : "no longer followed",
                          chain->reason[0] ? ": " : "", reason_text(chain->reason).text));
    return chain->status == LEDGER_OK ? COMMAND_DONE : COMMAND_FAILED;
}

int run_chain_check(struct client *client)
{
    return client_execute(client, &(struct control_request){.kind = CONTROL_CHAIN}) ? client_end(client)
                                                                                    : COMMAND_DONE;
}

// Loads the view until the chain run has ended, or nothing has run for the lifetime of `request`.
static int follow(struct follower *follower, struct client *client, const char *job,
                  const struct ledger_root *root, const struct run_request *request)
{
    follower->progress_ms = follower->busy_ms = clock_now_ms();
    for (;; changes_await(client, follower->progress_ms)) {
        const bool has_answer = chain_view_load(&follower->view, client, job, root, true);
        if (has_answer)
            show_steps(follower, run_request_is_retry(request), false);
        const bool is_stuck =
            clock_now_ms() - follower->busy_ms > (uint64_t)(request->not_after_ms - request->not_before_ms);
        if (!has_answer && (is_stuck || !client->is_truncated)) // else the network process is restarting
            return chain_view_fail(client);
        if (has_answer && (follower->view.chain.status || is_stuck))
            return COMMAND_DONE;
    }
}

int run_chain_follow(struct session *session, const struct control_run *first,
                     const struct run_request *request, json_t *document)
{
    const bool is_whole = first->step == CONTROL_STEP_CHAIN;
    CLEANUP(follower_deinit)
    struct follower follower = {is_whole ? "" : session->view.job, first->status, request->not_before_ms,
                                .steps = json_array()};
    json_object_set_new(document, "chain", follower.steps);
    RETURN_IF_ERROR(follow(&follower, &session->client, is_whole ? first->job : session->view.job,
                           &first->root, request));
    show_steps(&follower, run_request_is_retry(request), true);
    return show_outcome(&follower.view.chain, document);
}

int run_chain_await(struct client *client, const char *job, const struct ledger_root *root,
                    const struct run_request *request, struct chain_view *ret_view)
{
    struct follower follower = {.job = ""};
    const int status = follow(&follower, client, job, root, request);
    hash_index_deinit(&follower.shown);
    *ret_view = follower.view;
    return status;
}

void run_chain_notice(struct session *session, const struct control_run *run)
{
    CLEANUP(chain_view_deinit) struct chain_view view = {0};
    if (!chain_view_load(&view, &session->client, session->view.job, &run->root, false) ||
        view.chain.status == run->status)
        return;
    AUTO_FREE char *summary = chain_text_summary(&view);
    fflush(stdout);
    print_notice("only --chain waits for the later steps; %s", summary);
}
