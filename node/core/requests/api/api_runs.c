// api_runs.c - queries the fleet for run history.
#include "node/core/requests/api/api.h"

#include "node/core/effect.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/requests/query/peer_query.h"
#include "node/core/requests/runs/run_tally.h"
#include "node/ledger/history_rows.h"
#include "proto/reason/reason.h"

#include <stdio.h>

enum {
    ANSWER_RUNS_LIMIT_DEFAULT = 20,
    ANSWER_RUNS_LIMIT_MAX = 10000,
    // Time limits for looking up the last runs of one job listing, for healthy and for unhealthy jobs
    LAST_RUN_HEALTHY_MS = 1500,
    LAST_RUN_UNHEALTHY_MS = 3000,
    LAST_RUN_LIMIT = 2, // the newest run may still be in progress
};

bool api_select_node(struct api *api, struct answer *answer, const struct control_request *request)
{
    struct node_id id;
    if (!request->node || !request->node[0])
        return true;
    if (!fleet_find_node(api->fleet, request->node, &id)) {
        answer_close(api->answers, answer, 4, "no node is named %.64s; `katydid members` lists them",
                     request->node);
        return false;
    }
    snprintf(answer->node, sizeof answer->node, "%s", fleet_node_name(api->fleet, &id));
    return true;
}

void api_runs(struct api *api, uint64_t client, const struct control_request *request)
{
    if (request->job[0] && !request->run[0] && !jobs_find(api->jobs, request->job) &&
        !jobs_row(api->jobs, request->job)) {
        api_no_such_job(api, client, request->job);
        return;
    }
    struct answer *answer = answer_new(api->answers, client, request);
    if (!api_select_node(api, answer, request))
        return;
    if (!answer->limit)
        answer->limit = ANSWER_RUNS_LIMIT_DEFAULT;
    answer->since_ms = request->since_ms;
    if (request->until_ms && !request->run[0]) {
        api_window(api, answer, request);
        return;
    }
    if (api_search(api, answer, request))
        return;
    struct effect_query query = {.kind = request->run[0] ? EFFECT_QUERY_RUN : EFFECT_QUERY_RUNS,
                                 .job = answer->job,
                                 .since_ms = request->since_ms,
                                 // exclude runs that are scheduled but not due yet
                                 .until_ms = api->self->wall_ms,
                                 .limit = MIN_OF(answer->limit, (uint32_t)ANSWER_RUNS_LIMIT_MAX),
                                 .cause = request->cause,
                                 .failed = request->failed};
    if (!hash_is_zero(&request->cause))
        query.kind = EFFECT_QUERY_CAUSE;
    snprintf(query.run_prefix, sizeof query.run_prefix, "%s", request->run);
    peer_query_fleet(api->ingest, answer, &query);
}

bool api_query_last_run(struct api *api, struct answer *answer, const struct job *job)
{
    struct answer_last_run *last = &answer->last_run;
    if (!answer->folds_last || answer->local || !job->spec.is_per_node)
        return false;
    if (!last->began_ms)
        last->began_ms = api->self->now_ms;
    const bool is_bad = health_is_bad(api_job_state(api, job, answer->health_query).health.summary.state);
    if (api->self->now_ms - last->began_ms > (is_bad ? LAST_RUN_UNHEALTHY_MS : LAST_RUN_HEALTHY_MS))
        return false;
    *last = (struct answer_last_run){.began_ms = last->began_ms};
    snprintf(last->job, sizeof last->job, "%s", job->name);
    answer->stage = ANSWER_FOLDING;
    const struct control_request request = {
        .kind = CONTROL_RUNS, .job = job->name, .run = "", .limit = LAST_RUN_LIMIT};
    struct answer *lookup = answer_new(api->answers, answer->client, &request);
    struct effect_query query = {.kind = EFFECT_QUERY_RUNS,
                                 .job = lookup->job,
                                 .until_ms = api->self->wall_ms,
                                 .limit = lookup->limit};
    lookup->parent = answer;
    peer_query_fleet(api->ingest, lookup, &query);
    return true;
}

// Hands the newest run that has ended to the request that waits for it, and wakes that request.
static void finish_last_run(struct api *api, struct answer *lookup)
{
    struct answer_last_run *last = &lookup->parent->last_run;
    for (size_t i = 0, seen = 0; i < lookup->history.count && seen < lookup->limit; i++) {
        struct api_row_texts texts;
        if (!api_passes_filter(api, lookup, &lookup->history.items[i]))
            continue;
        const struct control_run row = api_run_row(api, &lookup->history.items[i], &texts);
        seen++;
        if (row.status == LEDGER_OPEN)
            continue;
        last->row = row;
        reason_append(&last->reason, row.reason);
        break;
    }
    answer_continue_at(api->answers, lookup->parent, api->self->now_ms);
    answer_end(api->answers, lookup);
}

void api_runs_done(struct api *api, struct answer *answer)
{
    const int64_t deleted_ms = answer->history_end.deleted_ms;
    answer->reaches_end = deleted_ms && deleted_ms >= answer->since_ms;
    api_merge_rounds(answer);
    tally_split(api->ingest, &answer->history);
    api_sort_history(api, answer, &answer->history);
    if (answer->run_prefix[0]) {
        history_keep_named(&answer->history, answer->run_prefix);
    } else {
        history_merge(&answer->history, tally_find_trigger, api->ingest);
        api_add_open_rows(api, answer, &answer->history);
    }
    history_sort(&answer->history);
    api_keep_newest(api, answer, answer->limit);
    if (answer->parent) {
        finish_last_run(api, answer);
        return;
    }
    size_t sent = 0, at = 0;
    for (; at < answer->history.count && sent < answer->limit; at++)
        sent += api_reply_if_match(api, answer, &answer->history.items[at]);
    if (answer->run_prefix[0]
            ? sent > 0
            : sent == answer->limit && history_time_ms(&answer->history.items[at - 1]) > deleted_ms)
        answer->reaches_end = false;
    answer_finish(api->answers, answer, 0);
}
