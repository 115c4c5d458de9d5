// api_chain.c - answers CONTROL_CHAIN with the state of one chain run (chains/chain_tally.h).
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/requests/api/api.h"
#include "node/core/requests/chains/chain_tally.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/query/peer_query.h"

#include <string.h>

static struct chain_subject subject_of(const struct answer *answer)
{
    return (struct chain_subject){
        answer->searched, {.time_ms = answer->at_ms, .cause = answer->cause}, CHAIN_WHOLE};
}

void api_chain(struct api *api, uint64_t client, const struct control_request *request)
{
    if (fleet_is_worker(api->fleet, &api->self->id)) {
        answer_last(api->answers, client, 1, "a worker cannot follow a chain; ask a peer");
        return;
    }
    if (!request->job[0] || ledger_root_is_zero(&request->root)) {
        answer_last(api->answers, client, request->job[0] ? 2 : 0, "%s",
                    request->job[0] ? "a chain run is named by one of its jobs and its root" : "");
        return;
    }
    struct answer *answer = answer_new(api->answers, client, request);
    memcpy(answer->searched, answer->job, sizeof answer->searched);
    answer->job[0] = '\0';
    answer->history.wants_steps = true;
    answer->at_ms = request->root.time_ms;
    answer->cause = request->root.cause;
    const struct chain_subject subject = subject_of(answer);
    struct effect_query query = chain_tally_query(api->ingest, &subject, NULL);
    answer->chain_steps = query.chain.steps;
    peer_query_fleet(api->ingest, answer, &query);
}

static void reply(struct api *api, const struct answer *answer, const struct control_run *row)
{
    answer_reply(api->answers, answer->client,
                 &(struct control_reply){.kind = CONTROL_REPLY_RUN, .is.run = *row});
}

// Gives the row the id and start of the run's very first attempt, which no retry changes.
static void name_chain(const struct history_item *run, struct control_run *row)
{
    int64_t first_ms = INT64_MAX;
    for (const struct history_item *task = run; task <= run + (run->run_count ? 0 : run->task_count); task++)
        for (size_t i = 0; i < task->run_count + task->other_count; i++) {
            const struct history_run *attempt =
                i < task->run_count ? &task->runs[i] : &task->others[i - task->run_count];
            if (attempt->first_claimed_ms >= first_ms)
                continue;
            first_ms = attempt->first_claimed_ms;
            row->run = attempt->run;
            row->started_ms = attempt->started_ms ? attempt->started_ms : row->started_ms;
            row->has_run = true;
        }
}

// Returns the latest run that has begun the chain run. That is `run`, unless it comes from `retry --again`.
static const struct history_item *find_origin(const struct history *history, const struct history_item *run)
{
    const struct history_item *origin = NULL;
    if (ledger_root_begins_with(&run->root, run->key.due_ms, &run->key.cause))
        return run;
    for (const struct history_item *row = history->items; row < history->items + history->count;
         row += 1 + row->task_count)
        if (strcmp(row->job, run->job) == 0 &&
            ledger_root_begins_with(&row->root, row->key.due_ms, &row->key.cause) &&
            (!origin || row->root.pass.at_ms > origin->root.pass.at_ms))
            origin = row;
    return origin ? origin : run;
}

static void reply_chain(struct api *api, const struct answer *answer, const struct chain_tally *tally)
{
    struct api_row_texts texts;
    struct reason reason = tally->reason;
    struct control_run row = api_run_row(api, tally->first->runs[0].row, &texts);
    name_chain(find_origin(&answer->history, tally->first->runs[0].row), &row);
    if (tally->old_node)
        reason_append(&reason, reason_make(REASON_CHAIN_OLD_NODE, tally->old_node).packed);
    row.step = CONTROL_STEP_CHAIN;
    row.status = tally->status;
    row.reason = reason.packed;
    row.node = "";
    row.exit_code = -1;
    row.is_retrying = false;
    row.ended_ms = row.signal = 0;
    for (const struct chain_step *step = tally->steps; step < tally->steps + tally->count; step++)
        if (step->is_member && step->run_count && tally->status != LEDGER_OPEN)
            row.ended_ms = MAX_OF(row.ended_ms, step->runs[0].result.ended_ms);
    reply(api, answer, &row);
}

static enum control_step kind_without_run(const struct chain_step *step)
{
    if (step->state == STEP_ENDED)
        return step->status == LEDGER_SKIPPED ? CONTROL_STEP_NOT_REACHED : CONTROL_STEP_ABSENT;
    if (step->state == STEP_OUTSIDE)
        return CONTROL_STEP_OUTSIDE;
    return step->state == STEP_BLOCKED ? CONTROL_STEP_WAITING : CONTROL_STEP_DUE;
}

static void reply_step(struct api *api, const struct answer *answer, const struct chain_tally *tally,
                       const struct chain_step *step)
{
    const char *after[CONTROL_NAME_COUNT_MAX];
    size_t after_count = 0;
    for (size_t i = 0; i < step->edge_count && after_count < COUNT_OF(after); i++)
        if (tally->steps[step->edges[i].from].is_member &&
            (!i || step->edges[i].from != step->edges[i - 1].from))
            after[after_count++] = tally->steps[step->edges[i].from].name;
    for (size_t i = MAX_OF(step->run_count, (size_t)1); i-- > 0;) {
        struct api_row_texts texts;
        struct control_run row = {.job = step->name,
                                  .count = 1,
                                  .status = step->status,
                                  .reason = step->reason.packed,
                                  .root = subject_of(answer).root,
                                  .exit_code = -1,
                                  .step = kind_without_run(step)};
        if (step->run_count) {
            row = api_run_row(api, step->runs[i].row, &texts);
            row.is_per_node = step->runs[i].row->is_derived;
            row.step =
                upstream_is_unreached(&step->runs[i].result) ? CONTROL_STEP_NOT_REACHED : CONTROL_STEP_RUN;
        }
        row.is_clean_up = step->is_clean_up;
        row.after = after;
        row.after_count = after_count;
        reply(api, answer, &row);
    }
}

// Names the joins by window at which the chain run ends. `named` has those of earlier calls.
static void reply_windows(struct api *api, const struct answer *answer, const char *step,
                          struct hash_index *named)
{
    const struct completions *store = &api->ingest->sources->completions;
    NAME_INDEX_FOR_EACH (i, &store->index, step) {
        const struct job *job = store->downstreams[i].job;
        if (store->downstreams[i].is_step || hash_index_get(named, job->index))
            continue;
        const struct reason reason = reason_make(REASON_STEP_BY_WINDOW, job->name);
        hash_index_put(named, job->index, 1);
        reply(api, answer,
              &(struct control_run){.job = job->name,
                                    .count = 1,
                                    .reason = reason.packed,
                                    .exit_code = -1,
                                    .step = CONTROL_STEP_OUTSIDE,
                                    .after = &step,
                                    .after_count = 1});
    }
}

void api_chain_done(struct api *api, struct answer *answer)
{
    CLEANUP(chain_tally_deinit) struct chain_tally tally = {0};
    const struct chain_subject subject = subject_of(answer);
    struct effect_query query = chain_tally_query(api->ingest, &subject, &answer->history);
    if (!hash_is_zero(&answer->chain_steps) && !hash_equal(&query.chain.steps, &answer->chain_steps)) {
        answer->chain_steps = (struct hash){0}; // once more, for the steps that have been removed
        peer_query_fleet(api->ingest, answer, &query);
        return;
    }
    chain_tally_select(api->ingest, &subject, &answer->history);
    api_sort_history(api, answer, &answer->history);
    chain_tally_init(&tally, api->ingest, &subject, &answer->history);
    if (!tally.first) {
        answer_close(api->answers, answer, 4,
                     "no reachable node has that chain run of %s; `katydid runs %s` lists its runs",
                     name_short_job(subject.job), name_short_job(subject.job));
        return;
    }
    reply_chain(api, answer, &tally);
    for (size_t i = 0; i < tally.order_count; i++)
        if (tally.steps[tally.order[i]].is_member)
            reply_step(api, answer, &tally, &tally.steps[tally.order[i]]);
    CLEANUP(hash_index_deinit) struct hash_index named = {0};
    for (size_t i = 0; i < tally.count; i++)
        if (tally.steps[i].is_member)
            reply_windows(api, answer, tally.steps[i].name, &named);
    answer_finish(api->answers, answer, 0);
}
