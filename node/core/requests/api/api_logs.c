#include "node/core/requests/api/api.h"

#include "node/core/effect.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/requests/query/output_sources.h"
#include "node/core/requests/query/peer_query.h"
#include "node/ledger/history_page.h"
#include "node/ledger/history_rows.h"

#include <stdio.h>
#include <string.h>

enum {
    ANSWER_LOGS_POLL_MS = 500,
    ANSWER_LOGS_BULK_POLL_MS = 150, // while each poll finds more than a page
    // A run's result follows its end within seconds. This is how often a follower looks for it.
    ANSWER_LOGS_RESULT_POLLS = 10,
};

void api_logs_more(struct api *api, struct answer *answer)
{
    if (answer->stage == ANSWER_POLLING) // nodes that did not reply get another chance
        answer->unreachable_count = answer->sources.doubt_count = 0;
    answer->stage = ANSWER_SEGMENTS;
    answer->is_behind = false;
    output_sources_rewind(answer);
    (void)output_sources_query_page(api->ingest, answer); // the local disk is always asked
}

// Asks all nodes that may know the requested run.
static void search_run(struct api *api, struct answer *answer)
{
    answer->stage = ANSWER_GATHERING;
    struct effect_query query = {.kind = answer->run_prefix[0] ? EFFECT_QUERY_RUN : EFFECT_QUERY_RUNS,
                                 .job = answer->job,
                                 // Exclude runs that are scheduled but not due yet: they have no output
                                 .until_ms = api->self->wall_ms,
                                 .limit = 5,
                                 .failed = answer->failed};
    snprintf(query.run_prefix, sizeof query.run_prefix, "%s", answer->run_prefix);
    peer_query_fleet(api->ingest, answer, &query);
}

bool api_query_live_copy(struct api *api, struct answer *answer)
{
    const struct job *job = jobs_find(api->jobs, answer->job);
    if (!job || !job->spec.is_service || job->spec.is_per_node || answer->has_live_copy || answer->at_ms ||
        answer->run_prefix[0] || answer->failed || answer->node[0])
        return false;
    struct effect_query query = {.kind = EFFECT_QUERY_RUNS, .job = answer->job, .limit = 1};
    for (size_t i = 0; i < answer->live_count; i++)
        query.until_ms = MAX_OF(query.until_ms, answer->live[i].started_ms);
    for (size_t i = 0; i < api->runs->count; i++)
        if (strcmp(api->runs->items[i]->job, job->name) == 0)
            query.until_ms = MAX_OF(query.until_ms, api->runs->items[i]->started_ms);
    if (!query.until_ms || !answer->history.count ||
        history_time_ms(&answer->history.items[0]) <= query.until_ms)
        return false;
    answer->has_live_copy = true;
    history_deinit(&answer->history);
    peer_query_fleet(api->ingest, answer, &query);
    return true;
}

void api_logs(struct api *api, uint64_t client, const struct control_request *request)
{
    if (!request->run[0] && !request->job[0]) {
        answer_last(api->answers, client, 2, "specify a job or a run");
        return;
    }
    if (!request->run[0] && !jobs_row(api->jobs, request->job)) {
        api_no_such_job(api, client, request->job);
        return;
    }
    struct answer *answer = answer_new(api->answers, client, request);
    if (!api_select_node(api, answer, request))
        return;
    answer->stage = ANSWER_FINDING_RUN;
    output_sources_of_job(api->ingest, answer, answer->job);
    if (api_search(api, answer, request))
        return;
    if (strlen(answer->run_prefix) < 2 * RUN_ID_SIZE || !output_sources_query_run(api->ingest, answer, NULL))
        search_run(api, answer);
}

// Returns true if the run may have output: it has ended, is running, or its node died after sending output to
// the replicas.
static bool may_have_output(const struct api *api, const struct answer *answer,
                            const struct history_item *due, const struct history_run *run)
{
    const bool may_have_started = due->skip == LEDGER_OPEN || due->skip == LEDGER_CANCELLED;
    return run->status != LEDGER_OPEN || due->skip == LEDGER_LOST || runs_has(api->runs, &run->run) ||
           answer_is_live(answer, &run->run) ||
           (may_have_started && fleet_is_offline(api->fleet, &run->executor));
}

// Returns true if the row is a selected run that has started, or of which a task has.
static bool is_chosen(struct api *api, const struct answer *answer, const struct history_item *due)
{
    for (const struct history_item *row = due; !due->is_task && row <= due + due->task_count; row++) {
        const struct history_run *run = api_run_on_node(api, row, due->task_count ? "" : answer->node);
        if (run && ((row->is_task && run->attempt > 1) || may_have_output(api, answer, row, run)))
            return api_run_is_selected(api, answer, due);
    }
    return false;
}

static const struct history_item *choose_due(struct api *api, const struct answer *answer)
{
    for (size_t i = 0; i < answer->history.count; i++)
        if (is_chosen(api, answer, &answer->history.items[i]))
            return &answer->history.items[i];
    return NULL;
}

static bool is_unmerged(const void *context, const struct history_item *row)
{
    (void)context;
    return hash_is_zero(&row->retry);
}

// Looks up the result of a followed run that is no longer in progress, to verify the output against it.
static void query_result(struct api *api, struct answer *answer)
{
    hex_encode(answer->run.b, RUN_ID_SIZE, answer->run_prefix);
    answer->stage = ANSWER_FINDING_RUN;
    answer->result_polls--;
    history_keep(&answer->history, is_unmerged, NULL); // the result of a round arrives under its request
    output_sources_rewind(answer);
    (void)output_sources_query_run(api->ingest, answer, NULL); // the local disk is always asked
}

void api_logs_later(const struct api *api, struct answer *answer)
{
    answer->stage = ANSWER_POLLING;
    answer_continue_at(api->answers, answer,
                       api->self->now_ms +
                           (answer->has_full_page ? ANSWER_LOGS_BULK_POLL_MS : ANSWER_LOGS_POLL_MS));
    answer->has_full_page = false;
}

static void page_done(struct api *api, struct answer *answer)
{
    bool is_full = answer->output.count >= ANSWER_LOGS_PAGE;
    answer->has_full_page |= is_full;
    answer_reply_page(api->answers, answer);
    if ((is_full || answer->follow) && answer->unread_bytes >= ANSWER_LOGS_UNREAD_MAX) {
        answer->stage = ANSWER_SENDING;
    } else if (is_full) {
        api_logs_more(api, answer);
    } else if (answer->follow && runs_find(api->runs, &answer->run)) {
        answer->stage = ANSWER_FOLLOWING;
    } else if (answer->follow && answer_is_live(answer, &answer->run)) {
        answer->result_polls = ANSWER_LOGS_RESULT_POLLS;
        answer->rest_ms = api->self->now_ms + (answer->has_full_page ? 0 : ANSWER_LOGS_POLL_MS);
        answer->deadline_ms = UINT64_MAX;
        topics_await(api->answers, answer);
    } else if (answer->result_polls && !answer->has_result) {
        query_result(api, answer);
    } else {
        // Without a result, a follower cannot know that it has seen the end of the output.
        if (answer->follow && !answer->has_result && answer->output.next_index)
            answer_unreachable(answer, fleet_node_name(api->fleet, &answer->executor));
        output_sources_finish(api->ingest, answer);
        answer_finish_logs(api->answers, answer);
    }
}

static void read_output(struct api *api, struct answer *answer, const struct history_item *due,
                        const struct history_run *run)
{
    bool is_again = answer->has_run;
    answer->run = run->run;
    answer->executor = run->executor;
    answer->has_run = true;
    answer->has_result |= run->status != LEDGER_OPEN;
    if (run->status != LEDGER_OPEN)
        output_chain_expect(&answer->output, &run->log, run->output_bytes);
    answer->lacks_output = run->reason && reason_find(run->reason, REASON_OUTPUT_INCOMPLETE);
    output_sources_of_run(api->ingest, answer, due, run);
    if (!is_again && answer->follow)
        answer->result_polls = answer_is_live(answer, &run->run) ? ANSWER_LOGS_RESULT_POLLS : 1;
    if (is_again && !answer->has_result && answer->result_polls)
        api_logs_later(api, answer);
    else
        api_logs_more(api, answer);
}

void api_drained(struct api *api, uint64_t client)
{
    for (size_t i = api->answers->count; i-- > 0;) {
        struct answer *answer = api->answers->items[i];
        if (answer->client != client || answer->kind != CONTROL_LOGS)
            continue;
        answer->unread_bytes = 0;
        if (answer->stage == ANSWER_SENDING || (answer->stage == ANSWER_FOLLOWING && answer->is_behind))
            api_logs_more(api, answer);
    }
}

const struct history_item *api_find_run(const struct answer *answer, const struct history_run **ret_run)
{
    for (size_t i = 0; i < answer->history.count; i++)
        for (size_t k = 0; k < answer->history.items[i].run_count; k++) {
            char hex[2 * RUN_ID_SIZE + 1];
            hex_encode(answer->history.items[i].runs[k].run.b, RUN_ID_SIZE, hex);
            if (strncmp(hex, answer->run_prefix, strlen(answer->run_prefix)) != 0)
                continue;
            *ret_run = &answer->history.items[i].runs[k];
            return &answer->history.items[i];
        }
    return NULL;
}

// Continues the lookup of a run by its full id. A run without output may consist of tasks, which only a
// search finds completely.
static void lookup_done(struct api *api, struct answer *answer)
{
    const struct history_run *run = NULL;
    const struct history_item *due = api_find_run(answer, &run);
    const bool has_ended = due && run->status != LEDGER_OPEN && run->status != LEDGER_LOST;
    const bool is_task = due && run_target_of(&due->key.target) != RUN_ANY_NODE;
    const bool needs_only_claim = is_task && answer->follow && !answer->has_run; // see query_result()
    if (!has_ended && !needs_only_claim && output_sources_query_run(api->ingest, answer, run))
        return;
    if (due && (answer->has_run || run->output_bytes || is_task))
        read_output(api, answer, due, run);
    else
        search_run(api, answer);
}

static void show_run(struct api *api, struct answer *answer, const struct history_item *due,
                     const struct history_run *run)
{
    if (due->task_count) {
        api_reply_tasks(api, answer, due);
        answer_finish(api->answers, answer, 0);
    } else {
        read_output(api, answer, due, run);
    }
}

bool api_logs_accept(struct api *api, struct answer *answer, const struct history_item *due)
{
    struct history_page *page = answer->page; // holds `due`
    if (!is_chosen(api, answer, due))
        return false;
    answer->page = NULL;
    answer->next_ms = 0;
    answer->reaches_end = false;
    show_run(api, answer, due, api_run_on_node(api, due, answer->node));
    history_page_free(page);
    return true;
}

static void search_done(struct api *api, struct answer *answer)
{
    api_merge_rounds(answer);
    api_sort_history(api, answer, &answer->history);
    if (api_query_live_copy(api, answer))
        return;
    const struct history_run *run = NULL;
    const struct history_item *due =
        answer->run_prefix[0] ? api_find_run(answer, &run) : choose_due(api, answer);
    if (due) {
        show_run(api, answer, due, run ? run : api_run_on_node(api, due, answer->node));
    } else if (answer->is_own_only) {
        answer_close(api->answers, answer, 4,
                     "this node is a worker and has no such run; ask a peer from `katydid members`");
    } else if (answer->history_end.deleted_ms &&
               (answer->run_prefix[0] || (!answer->history.count && !answer->node[0]))) {
        answer_close(api->answers, answer, 4, "%s; %s",
                     answer->run_prefix[0] ? "no stored run has an id with that prefix" : "no run is stored",
                     reason_text(history_end_reason(&answer->history_end).packed).text);
    } else if (answer->run_prefix[0]) {
        answer_close(api->answers, answer, 4,
                     "no run id starts with that prefix; `katydid runs` lists the ids");
    } else if (answer->failed || answer->node[0]) {
        answer_close(api->answers, answer, 4, "%s has no recent %srun%s%s; `katydid runs %s` lists its runs",
                     answer->job, answer->failed ? "failed " : "", answer->node[0] ? " on " : "",
                     answer->node, answer->job);
    } else {
        answer_close(api->answers, answer, 4, "%s has not run yet; `katydid next %s` shows when it is due",
                     answer->job, answer->job);
    }
}

void api_logs_done(struct api *api, struct answer *answer)
{
    if (answer->stage == ANSWER_FINDING_RUN)
        lookup_done(api, answer);
    else if (answer->stage == ANSWER_GATHERING)
        search_done(api, answer);
    else if (!output_sources_query_page(api->ingest, answer))
        page_done(api, answer);
}
