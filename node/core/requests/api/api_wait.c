// api_wait.c - waits for a manual run to end, for `katydid run --wait`.
//
// The run's records are queried again after each change (answers/topics.h).
//
// A request with a `limit` is answered after that many ms at the latest, with the rows as they are then.
// A request with `tasks` lists the transient jobs whose outcome is still of interest instead.
#include "node/core/requests/api/api.h"

#include "crdt/job_table.h"
#include "node/core/effect.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/requests/query/peer_query.h"
#include "node/core/requests/runs/run_tally.h"
#include "node/ledger/history_rows.h"
#include "proto/record/transient_job.h"

#include <stdio.h>
#include <string.h>

// Gets the name of the awaited job: `given`, or else the one in the run request. The name is "" if unknown.
static void name_job(const struct api *api, const struct hash *cause, const char *given,
                     char out[NAME_JOB_SIZE])
{
    const struct table_run_request *row = jobs_find_request(api->jobs, cause);
    snprintf(out, NAME_JOB_SIZE, "%s", given);
    if (row && !given[0])
        name_join_job(row->body.namespace_name, row->body.name, out);
}

// Sends a row for each transient job that is not cancelled. Its due times are the validity period of the run
// request, and `is_task` marks a chunk of a batch. A worker sends none, because it cannot read their
// outcomes.
static void list_transient(struct api *api, uint64_t client)
{
    const size_t count = fleet_is_worker(api->fleet, &api->self->id) ? 0 : api->jobs->count;
    for (size_t i = jobs_skip_quiet(api->jobs, 0); i < count; i = jobs_skip_quiet(api->jobs, i + 1)) {
        const struct job *job = api->jobs->items[i];
        const struct table_run_request *request =
            job->row && transient_is_job(job->name) ? jobs_find_uncancelled(api->jobs, job) : NULL;
        if (!request)
            continue;
        struct control_reply reply = {.kind = CONTROL_REPLY_RUN,
                                      .is.run = {.job = job->name,
                                                 .count = 1,
                                                 .due_ms = request->body.not_before_ms,
                                                 .last_due_ms = request->body.not_after_ms,
                                                 .is_task = job->spec.fanout_kind == SPREAD_TASKS}};
        answer_reply(api->answers, client, &reply);
    }
    answer_last(api->answers, client, 0, "%s", "");
}

static void query_run(struct api *api, struct answer *answer)
{
    struct effect_query query = {
        .kind = EFFECT_QUERY_CAUSE, .job = answer->job, .cause = answer->cause, .limit = 1};
    answer->stage = ANSWER_GATHERING;
    answer->follow = true;
    peer_query_fleet(api->ingest, answer, &query);
}

static void await_change(struct api *api, struct answer *answer)
{
    answer->deadline_ms = answer->began_ms + answer->limit;
    if (topics_end_ms(api->answers, answer) == UINT64_MAX)
        answer_close(api->answers, answer, 5, "this connection has no subscription; repeat the query");
    else
        topics_await(api->answers, answer);
}

void api_wait(struct api *api, uint64_t client, const struct control_request *request)
{
    struct hash cause;
    if (request->tasks) {
        list_transient(api, client);
        return;
    }
    if (request->follow) {
        await_change(api, answer_new(api->answers, client, request));
        return;
    }
    if (!hex_decode(request->run, cause.b, sizeof cause.b) || hash_is_zero(&cause)) {
        answer_last(api->answers, client, 2, "a run request id must be 64 hexadecimal digits");
        return;
    }
    char job[NAME_JOB_SIZE];
    name_job(api, &cause, request->job, job);
    if (!peer_query_may_ask(api->ingest, job)) {
        answer_last(api->answers, client, 5,
                    "the run was requested, but a worker cannot follow it; run `katydid runs` on a peer");
        return;
    }
    struct answer *answer = answer_new(api->answers, client, request);
    answer->cause = cause;
    memcpy(answer->job, job, sizeof answer->job);
    query_run(api, answer);
}

enum {
    ANSWER_WAIT_TASK_MS = 4, // pause between two queries for each task, since a query reads all tasks again
    ANSWER_WAIT_MANY_COUNT = 100, // with fewer tasks, that pause shrinks in proportion
    ANSWER_WAIT_REST_MS_MAX = 8000,
    // How long to keep waiting for news of a manual run after its request has expired
    ANSWER_WAIT_LONGEST_MS = 15000,
};

// Returns true if the request for a manual run has expired before any node recorded that it would run or skip
// it.
static bool has_expired(const struct api *api, const struct answer *answer, const struct history_item *due)
{
    const struct table_run_request *row = jobs_find_request(api->jobs, &answer->cause);
    return !due && row && api->self->wall_ms - row->body.not_after_ms > ANSWER_WAIT_LONGEST_MS;
}

// Returns true if the run has its outcome, with no retry to come. Offline nodes are not waited for. A rolling
// run that has stopped counts as ended, because only an operator can resume it. A task of a fan-out run
// decides nothing until the record of that run has arrived.
static bool has_ended(struct api *api, const struct history_item *run)
{
    struct api_row_texts texts;
    if (run->task_count)
        return api_run_row(api, run, &texts).status != LEDGER_OPEN;
    return !jobs_is_task(jobs_find(api->jobs, run->job), &run->key.target) &&
           tally_outcome(api->ingest, run).status != LEDGER_OPEN;
}

static void wait_longer(struct api *api, struct answer *answer, size_t task_count)
{
    const uint64_t now_ms = api->self->now_ms;
    const uint64_t rest_ms = task_count * ANSWER_WAIT_TASK_MS *
                             MIN_OF(task_count, (size_t)ANSWER_WAIT_MANY_COUNT) / ANSWER_WAIT_MANY_COUNT;
    answer->deadline_ms = answer->limit ? answer->began_ms + answer->limit : UINT64_MAX;
    answer->rest_ms =
        MIN_OF(now_ms + MIN_OF(1 + rest_ms, (uint64_t)ANSWER_WAIT_REST_MS_MAX), answer->deadline_ms);
    topics_await(api->answers, answer);
    history_deinit(&answer->history);
}

// Replies if the requested run has ended; otherwise waits for the next change.
void api_wait_done(struct api *api, struct answer *answer)
{
    struct api_row_texts texts;
    tally_group(api->ingest, answer, &answer->history, NULL);
    const struct history_item *dues = answer->history.count ? answer->history.items : NULL;
    if (!dues) // the job may still be on its way to its replicas, and an expiry leaves no record
        topics_doubt(api->answers, answer);
    if (has_expired(api, answer, dues)) {
        answer_close(api->answers, answer, 1,
                     "no node started the run before the request expired; `katydid members` shows which "
                     "nodes are offline");
        return;
    }
    const bool may_wait = !answer->limit || api->self->now_ms < answer->began_ms + answer->limit;
    if (may_wait && (!dues || !has_ended(api, dues))) {
        wait_longer(api, answer, dues ? dues->task_count : 0);
        return;
    }
    if (dues) {
        api_reply_due(api, answer, dues, dues);
        api_reply_tasks(api, answer, dues);
    }
    answer_close(api->answers, answer,
                 answer->limit || api_run_row(api, dues, &texts).status == LEDGER_OK ? 0 : 1, "%s", "");
}

void api_wait_continue(struct api *api, struct answer *answer)
{
    const bool has_changed = topics_end_ms(api->answers, answer) <= api->self->now_ms;
    if (has_changed)
        topics_unsubscribe(api->answers, answer->client, &answer->topic);
    if (answer->kind == CONTROL_LOGS)
        api_logs_later(api, answer);
    else if (hash_is_zero(&answer->cause))
        answer_close(api->answers, answer, has_changed ? 0 : 4, "%s", "");
    else
        query_run(api, answer);
}

bool api_wait_on_change(struct api *api, struct bytes body)
{
    if (body.size < HASH_SIZE || hash_is_zero((const struct hash *)body.data))
        return false;
    topics_wake(api->answers, (const struct hash *)body.data, 0);
    return true;
}
