// retry_chain.c - continues a chain run with a further round of each step that has not succeeded.
#include "node/cli/commands/jobs/retry.h"

#include "node/cli/client/chain_proof.h"
#include "node/cli/client/chain_roots.h"
#include "node/cli/client/chain_text.h"
#include "node/cli/client/run_search.h"
#include "node/cli/commands/jobs/run.h"
#include "node/cli/commands/jobs/run_chain.h"
#include "node/cli/options/option.h"
#include "node/cli/output/print.h"
#include "node/ledger/chain_key.h"
#include "node/ledger/run_outcome.h"
#include "node/os/clock.h"
#include "proto/reason/reason.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool load_view(struct repeat *repeat, struct chain_view *view)
{
    const struct control_run *run = repeat->run;
    const struct ledger_root root = ledger_root_of(&run->root, run->has_due_time ? run->last_due_ms : 0);
    return chain_view_load(view, &repeat->session.client, run->job, &root, false) &&
           chain_view_has_steps(view);
}

bool retry_chain_is_meant(struct repeat *repeat, struct chain_view *view)
{
    const struct control_run *run = repeat->run;
    if ((run->status != LEDGER_OK && run->status != LEDGER_SKIPPED) || !load_view(repeat, view))
        return false;
    const struct control_run *step = chain_view_find(view, run->job);
    if (run->status == LEDGER_OK)
        return strcmp(view->chain.job, run->job) == 0 && view->chain.status != LEDGER_OK;
    return reason_code(run->reason) == REASON_UPSTREAM_TASK_NOT_OK ||
           (step && step->step == CONTROL_STEP_NOT_REACHED);
}

// A chain run without an id has not begun: its first job waits for its turn.
static int refuse_other(void *own_root, const struct chain_view *open)
{
    bool is_cleaning_up = false;
    for (const struct control_run *step = open->steps; step < open->steps + open->count; step++)
        is_cleaning_up |= step->is_clean_up && step->has_run && run_status_of_reply(step) == LEDGER_OPEN;
    if (!open->chain.has_run ||
        (chain_key_tag(&open->chain.root) == chain_key_tag(own_root) && !is_cleaning_up))
        return COMMAND_DONE;
    return print_failure("%s is under way, and --serial-chain allows one at a time; retry when it has ended, "
                         "or use `katydid cancel %s`",
                         chain_text_name(open).text, chain_text_id(open).text);
}

int retry_chain_check_serial(struct repeat *repeat, bool is_whole)
{
    CLEANUP(chain_view_deinit) struct chain_view view = {0};
    struct session *session = &repeat->session;
    // The scheduler itself holds back a retry of the first job.
    if (!load_view(repeat, &view) || (!is_whole && strcmp(view.chain.job, repeat->run->job) == 0))
        return COMMAND_DONE;
    RETURN_IF_ERROR(session_find_job(session, view.chain.job));
    if (!session->view.row || !session->view.signed_.definition.is_serial_chain)
        return COMMAND_DONE;
    return chain_roots_each_open(&session->client, view.chain.job, refuse_other, &view.chain.root);
}

int retry_chain_check_current(struct repeat *repeat)
{
    CLEANUP(chain_view_deinit) struct chain_view view = {0};
    const struct control_run *run = repeat->run;
    if (repeat->is_step || run->has_due_time || !load_view(repeat, &view))
        return COMMAND_DONE;
    for (const struct control_run *step = view.steps; step < view.steps + view.count; step++)
        if (strcmp(step->job, run->job) == 0 && hash_equal(&step->cause, &run->cause))
            return COMMAND_DONE;
    const struct control_run *current = chain_view_find(&view, run->job);
    if (!current || !current->is_repeat)
        return COMMAND_DONE;
    return print_failure(
        "that run of %s has outdated inputs, because a step before it was repeated; use `katydid retry %s`",
        repeat->job, chain_text_id(&view).text);
}

int retry_chain_again(struct repeat *repeat)
{
    CLEANUP(chain_view_deinit) struct chain_view view = {0};
    const char *old = load_view(repeat, &view) ? reason_find(view.chain.reason, REASON_CHAIN_OLD_NODE) : NULL;
    if (old)
        return print_failure("node %s is older than 1.2, so the steps after %s might not follow; upgrade it, "
                             "or use `katydid run %s`",
                             reason_string(old, "node").text, repeat->job, name_short_job(view.chain.job));
    if (chain_view_has_steps(&view) && view.chain.status == LEDGER_OPEN)
        return print_failure("%s has not ended; wait for it, or use `katydid cancel %s`",
                             chain_text_name(&view).text, chain_text_id(&view).text);
    for (size_t i = 0; i < repeat->request.context_count; i++)
        if (strcmp(repeat->request.context[i], RUN_REQUEST_FILES) == 0)
            return print_failure(
                "the file list of a successful run of %s is not kept; `touch` the files to run them again",
                repeat->job);

    if (repeat->has_node_inputs)
        return print_failure(
            "each node of %s has its own inputs, which --again cannot pass; repeat the step before it",
            repeat->job);
    if (repeat->target_count || hash_is_zero(&repeat->run->root_request))
        return COMMAND_DONE;
    for (size_t i = 0; i < repeat->tasks.count; i++)
        if (repeat->tasks.rows[i].is_per_node)
            *APPEND(repeat->targets, repeat->target_count, repeat->target_capacity) =
                repeat->tasks.rows[i].target;
    return COMMAND_DONE;
}

void retry_chain_sign(struct repeat *repeat, const struct run_request *requests, size_t count)
{
    const size_t size = sign_target_count_max();
    for (const struct run_request *request = requests; request < requests + count; request++)
        for (size_t at = 0; !at || at < request->target_count; at += size) {
            struct run_request part = *request;
            part.targets = at ? request->targets + at : request->targets;
            part.target_count = MIN_OF(request->target_count - at, size);
            const struct record_id id = run_request_sign(&repeat->session, &part);
            buffer_add(&repeat->step_requests, &id, sizeof id);
        }
}

// Fetches the step's run with its tasks, which the view lacks, and signs its retry. If the step `is_reopened`
// by the retry of an earlier one, the tasks that were not reached follow by themselves.
static int sign_step(struct repeat *repeat, const struct control_run *step, const struct ledger_root *root,
                     bool is_reopened, enum retry_choice choice)
{
    struct client *client = &repeat->session.client;
    const struct control_request request = run_search_root(step->job, root->time_ms, 0, 0);
    bool is_wanted = false, has_unreached = false, has_failed = false;
    retry_reset(repeat);
    repeat->is_step = true;
    repeat->choice = choice;
    repeat->job = name_short_job(step->job);
    client_send(client, &request);
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_RUN, &reply);) {
        const struct control_run *row = &reply.is.run;
        if (!row->is_task)
            is_wanted = !repeat->runs.count && strcmp(row->job, step->job) == 0 &&
                        row->trigger == step->trigger && hash_equal(&row->cause, &step->cause) &&
                        row->root.time_ms == root->time_ms;
        if (is_wanted && is_reopened && row->is_task &&
            reason_code(row->reason) == REASON_UPSTREAM_TASK_NOT_OK) {
            has_unreached = true;
        } else if (is_wanted) {
            has_failed |= row->is_task && row->status != LEDGER_OK && run_status_of_reply(row) != LEDGER_OPEN;
            task_rows_add(row->is_task ? &repeat->tasks : &repeat->runs, row);
        }
    }
    if (!client_has_answer(client))
        return client_end(client);
    if (!repeat->runs.count)
        return print_failure("no reachable node has that run of %s; see `katydid runs %s`", repeat->job,
                             repeat->job);
    if (has_unreached && !has_failed)
        return COMMAND_DONE;
    repeat->run = repeat->runs.rows;
    return retry_request(repeat->session.signer.line, repeat, NULL);
}

static bool follows_marked(const struct chain_view *view, size_t index, const bool *is_marked)
{
    const struct control_run *step = &view->steps[index];
    for (size_t i = 0; i < index; i++)
        for (size_t k = 0; is_marked[i] && k < step->after_count; k++)
            if (strcmp(step->after[k], view->steps[i].job) == 0)
                return true;
    return false;
}

int retry_chain_continue(struct repeat *repeat, const struct chain_view *view, const char *named,
                         json_t *names)
{
    struct session *session = &repeat->session;
    AUTO_FREE struct chain_proof *proofs = NULL;
    AUTO_FREE bool *is_reopened = base_alloc(view->count + 1, sizeof *is_reopened);
    int status = COMMAND_DONE;
    RETURN_IF_ERROR(chain_proof_check(session, view, named, &proofs));
    named = chain_view_find(view, named)->job; // outlasts retry_reset()
    for (size_t i = 0; i < view->count; i++) {
        const struct control_run *step = &view->steps[i];
        const size_t signed_count = session->record_count;
        is_reopened[i] = follows_marked(view, i, is_reopened);
        if (!chain_view_is_retryable(step) || (step->is_clean_up && is_reopened[i]))
            continue;
        const enum retry_choice choice = strcmp(step->job, named) == 0 ? RETRY_NAMED
                                         : proofs[i].follows_named     ? RETRY_FOLLOWS_NAMED
                                                                       : RETRY_CHOSEN_BY_AGENT;
        if (!proofs[i].incarnation)
            status =
                print_failure("%s is no longer a step of that chain, so it is left out; see `katydid graph`",
                              name_short_job(step->job));
        else if (sign_step(repeat, step, &view->chain.root, is_reopened[i], choice) != COMMAND_DONE)
            status = COMMAND_FAILED;
        if (session->record_count == signed_count)
            continue;
        is_reopened[i] = true;
        json_array_append_new(names, document_text(name_short_job(step->job)));
    }
    if (session->record_count)
        RETURN_IF_ERROR(session_put(session));
    return status;
}

int retry_chain_await(struct repeat *repeat)
{
    struct client *client = &repeat->session.client;
    struct control_reply reply;
    client->no_timeout = true;
    for (size_t at = 0; at < repeat->step_requests.size; at += HASH_SIZE) {
        const struct print_text id = print_hex(repeat->step_requests.data + at, HASH_SIZE);
        RETURN_IF_ERROR(client_query(client, &(struct control_request){.kind = CONTROL_WAIT, .run = id.text},
                                     CONTROL_REPLY_RUN, &reply));
    }
    buffer_clear(&repeat->step_requests);
    return COMMAND_DONE;
}

int retry_chain(const struct command_line *line, struct repeat *repeat, const struct chain_view *view)
{
    AUTO_FREE char *summary = chain_text_summary(view);
    uint64_t within_ms;
    RETURN_IF_ERROR(option_within(line, RUN_REQUEST_WITHIN_MS_DEFAULT, &within_ms));
    if (!chain_view_can_continue(view))
        return print_failure("there is no step to retry in %s", summary);
    struct run_request lifetime = {.root = view->chain.root, .not_before_ms = clock_wall_ms()};
    lifetime.not_after_ms = lifetime.not_before_ms + (int64_t)within_ms;
    json_t *names = json_array();
    json_auto_t *document =
        json_pack("{s:s, s:o}", "name", name_short_job(view->chain.job), "retried", names);
    int status = retry_chain_continue(repeat, view, repeat->run->job, names);
    if (status == COMMAND_DONE && (command_line_has(line, "wait") || command_line_has(line, "chain"))) {
        RETURN_IF_ERROR(retry_chain_await(repeat));
        status = run_chain_follow(&repeat->session, &view->chain, &lifetime, document);
    } else if (status == COMMAND_DONE) {
        RESULT_HINT(print_line("%s goes on; `katydid runs %s --chain` shows it", chain_text_name(view).text,
                               name_short_job(view->chain.job)));
    }
    RESULT_FINISH(json_incref(document));
    return status;
}
