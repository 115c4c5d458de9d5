// run_summaries.c - writes the summary of a run of a per-node job: one signed result that stands for all its
// tasks, and by which the run triggers downstream jobs (triggers/sources/pending_summaries.h).
//
// The first selected replica writes it once every task has ended, or once only offline nodes remain and their
// catch-up window has closed. The outcome is the one that `katydid runs` shows. A late result may raise it,
// and two summaries of one run trigger the same downstream run. The other replicas keep watching the run
// until they see its summary, in case they become the first.
#include "crdt/node_directory.h"
#include "node/core/api/api.h"

#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/ingest/ingest.h"
#include "node/core/job/jobs.h"
#include "node/core/job/owner_ranking.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/query/history_query.h"
#include "node/core/query/pending_answer.h"
#include "node/core/replication/ledger_writer.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/record_signer.h"
#include "node/ledger/row_accessors.h"
#include "node/ledger/run_outcome.h"

#include <string.h>

static answer_callback on_history;

// A run that gets no new record is checked less and less often, for nodes that have gone offline.
enum { RECHECK_MS_MIN = 2000, RECHECK_MS_MAX = 5 * 60 * 1000 };

// A check reads every task, so one per arriving task would be quadratic. A pause follows for each of this
// many.
enum { REST_TASK_COUNT = 64, REST_MS = 50 };

static struct summaries *summaries_of(const struct api *api)
{
    return &api->ingest->sources->summaries;
}

// Returns the run's job if this node is one of its replicas, otherwise NULL.
static struct job *find_job(const struct api *api, const struct ledger_occurrence *run)
{
    struct job *job = jobs_find(api->jobs, run->job);
    bool is_current = job && job->row && job->spec.is_per_node && job->incarnation == run->incarnation;
    return is_current && owner_is_replica(api->jobs, job) ? job : NULL;
}

// Removes a run whose job find_job() no longer returns.
static void abandon(struct api *api, const struct summaries_item *item)
{
    const struct job *job = jobs_find(api->jobs, item->run.job);
    if (job && !job->spec.is_per_node)
        summaries_give_up(api->ingest->sources, item, REASON_SUMMARY_EDITED);
    summaries_remove(summaries_of(api), &item->run);
}

static void send_query(struct api *api, struct summaries_item *item)
{
    struct summaries *summaries = summaries_of(api);
    struct effect_query query = {.kind = item->run.due_ms ? EFFECT_QUERY_DUE : EFFECT_QUERY_CAUSE,
                                 .job = item->run.job,
                                 .cause = item->run.cause,
                                 .since_ms = item->run.due_ms,
                                 .until_ms = item->run.due_ms,
                                 .limit = 1};
    summaries->is_querying = true;
    summaries->queried = item->run;
    query_start(api->ingest, query, item->asks_fleet ? QUERY_FLEET : QUERY_LOCAL, on_history, api);
    item->asks_fleet = false;
    item->check_ms = UINT64_MAX;
}

uint64_t api_summaries_deadline_ms(const struct api *api)
{
    const struct summaries *summaries = summaries_of(api);
    return summaries->count && !summaries->is_querying && api->self->is_ready
               ? MAX_OF(summaries->check_ms, summaries->rest_ms)
               : UINT64_MAX;
}

void api_summaries_tick(struct api *api)
{
    struct summaries *summaries = summaries_of(api);
    if (api->self->now_ms < api_summaries_deadline_ms(api))
        return;
    summaries->check_ms = api->self->now_ms + RECHECK_MS_MIN;
    if (!fleet_is_settled(api->fleet) || api->self->storage == EVENT_STORAGE_FAILED)
        return;
    for (size_t i = 0; i < summaries->count;) {
        struct summaries_item *item = &summaries->items[i];
        if (item->check_ms > api->self->now_ms) {
            summaries->check_ms = MIN_OF(summaries->check_ms, item->check_ms);
            i++;
        } else if (find_job(api, &item->run)) {
            summaries->check_ms = api->self->now_ms;
            send_query(api, item);
            return;
        } else {
            abandon(api, item);
        }
    }
}

// Returns the highest status among the summaries that the run has already.
static enum ledger_status written_status(const struct answer *answer, const struct ledger_occurrence *run)
{
    enum ledger_status status = LEDGER_OPEN;
    for (size_t i = 0; i < answer->summary_count; i++) {
        const struct answer_summary *found = &answer->summaries[i];
        if (attempts_series_overlap(&found->run, found->run.due_ms, run, run->due_ms))
            status = MAX_OF(status, found->status);
    }
    return status;
}

static void write_summary(struct api *api, const struct job *job, const struct summaries_item *item,
                          const struct history_item *run, const struct run_outcome *outcome)
{
    const struct occurrence_id id = occurrence_id_of(&item->run);
    const struct reason reason = run_outcome_explain(outcome, "nodes");
    struct ledger_result result = {.occurrence = item->run,
                                   .root = item->run.due_ms ? (struct ledger_root){0} : run->root,
                                   .run = run_id_of(&id, &api->self->id, api->self->generation, 1),
                                   .attempt = 1,
                                   .status = outcome->status,
                                   .reason = reason.packed,
                                   .exit_code = -1,
                                   .count = 1,
                                   .generation = api->self->generation,
                                   .definition = job->spec.definition_id,
                                   .is_summary = true};
    // The run ends with its last task, or else when the wait for the missing ones is given up.
    for (const struct history_item *task = run + 1; task <= run + run->task_count; task++) {
        const struct history_run *attempt = history_deciding_run(task);
        int64_t ended_ms = MAX_OF(attempt ? attempt->ended_ms : 0, task->at_ms);
        result.ended_ms =
            MAX_OF(result.ended_ms, task->is_derived || !ended_ms ? api->self->wall_ms : ended_ms);
    }
    ledger_writer_write_result(api->ledger, &result);
}

// Returns true if this node is the first replica that the job selects. If there is none, the first replica
// writes the summary, except of a success, which would not count (ledger/record_signer.h).
static bool is_writer(const struct api *api, const struct job *job, enum ledger_status status)
{
    const struct signer_statement now = {
        .began_ms = api->self->wall_ms, .written_ms = api->self->wall_ms, .is_summary = true};
    struct owner_rank rank;
    owner_rank(api->jobs, job, NULL, 0, &rank);
    for (size_t i = 0; i < rank.count; i++) {
        const struct directory_node *node = directory_find(&api->self->directory, &rank.nodes[i]);
        if (node && signer_counts(signer_judge(&now, node, jobs_definition(api->jobs, job), INT64_MAX)))
            return node_id_equal(&node->id, &api->self->id);
    }
    return status != LEDGER_OK && rank.count && node_id_equal(&rank.nodes[0], &api->self->id);
}

static const struct history_item *find_run(const struct api *api, struct answer *answer,
                                           const struct ledger_occurrence *of)
{
    struct history_item wanted = {.incarnation = of->incarnation, .key = attempts_key_of(of, of->due_ms)};
    memcpy(wanted.job, of->job, sizeof wanted.job);
    api_clip_history(api, &answer->history, of->due_ms - 1, of->due_ms);
    api_group_history(api, answer, &answer->history, &wanted);
    for (size_t i = 0; i < answer->history.count; i++)
        if (answer->history.items[i].task_count && history_is_same_run(&answer->history.items[i], &wanted))
            return &answer->history.items[i];
    return NULL;
}

// Lists the run that the item's tasks belong to, if it began under an earlier schedule (history_node_runs.h).
// Returns true in that case, and `item` is then no longer valid.
static bool defer_to_earlier_run(struct api *api, const struct history *history,
                                 const struct summaries_item *item)
{
    const struct attempts_key key = attempts_key_of(&item->run, item->run.due_ms);
    for (size_t i = 0; i < history->count; i++) {
        const struct history_item *task = &history->items[i];
        struct attempts_key own = task->key;
        struct ledger_occurrence run = item->run;
        own.target = key.target;
        run.schedule_version = history_run_key(task).schedule_version;
        run.trigger = history_run_key(task).trigger;
        if (run.schedule_version == key.schedule_version || task->incarnation != run.incarnation ||
            strcmp(task->job, run.job) != 0 || attempts_key_compare(&own, &key) != 0)
            continue;
        summaries_note(api->ingest->sources, &run, item->has_failure ? LEDGER_FAILED : LEDGER_OK);
        return true;
    }
    return false;
}

// Notes whether the run waits for an online node that has no record of it (alerts/overdue.c reports that).
static void note_absent_tasks(const struct api *api, const struct history_item *run,
                              struct summaries_item *item)
{
    for (const struct history_item *task = run + 1; task <= run + run->task_count; task++) {
        if (!task->is_derived || fleet_is_offline(api->fleet, &task->key.target) ||
            api_task_of(api, task).status != LEDGER_OPEN)
            continue;
        item->absent = task->key.target;
        item->absent_ms = item->absent_ms ? item->absent_ms : api->self->wall_ms;
        return;
    }
    item->absent_ms = 0;
}

// Watches a successful run whose summary is up to another node. Only the job's own nodes can sign it, and
// they may all be offline. Returns true if the run is given up.
static bool await_writer(struct api *api, const struct answer *answer, struct summaries_item *item)
{
    if (!item->succeeded_ms)
        item->succeeded_ms = api->self->wall_ms;
    const int64_t waited_ms = api->self->wall_ms - item->succeeded_ms;
    item->asks_fleet = waited_ms >= SUMMARIES_LATE_MS;
    item->is_late = item->asks_fleet && !answer->local;
    if (!item->is_late || waited_ms < SUMMARIES_EXPIRY_MS)
        return false;
    summaries_give_up(api->ingest->sources, item, REASON_SUMMARY_EXPIRED);
    return true;
}

// Returns true if the run needs no further check until another of its records arrives.
static bool settle(struct api *api, struct answer *answer, const struct job *job, struct summaries_item *item)
{
    const struct history_item *run = find_run(api, answer, &item->run);
    const uint64_t now_ms = api->self->now_ms;
    if (!run)
        return defer_to_earlier_run(api, &answer->history, item) ||
               (!answer->unreachable_count && now_ms - item->noted_ms > RECHECK_MS_MAX);
    const struct run_outcome outcome = api_outcome_of(api, run);
    const int64_t left_ms = api_run_deadline_ms(api, run) - api->self->wall_ms;
    const enum ledger_status written = written_status(answer, &item->run);
    note_absent_tasks(api, run, item);
    if (outcome.status == LEDGER_OK && !completions_is_awaited(api->ingest->sources, job->name, LEDGER_OK))
        return true;
    if (outcome.status != LEDGER_OPEN && outcome.status <= written)
        return true;
    if (left_ms >= 0)
        item->check_ms = MIN_OF(item->check_ms, now_ms + (uint64_t)left_ms + 1);
    if (left_ms >= 0 && (outcome.open_count || outcome.offline_count))
        return false;
    if (!is_writer(api, job, outcome.status))
        return outcome.status == LEDGER_OK && await_writer(api, answer, item);
    // This node may lack records, for example if it became a replica only recently. Only a success is certain
    // without asking the others.
    if (answer->local && outcome.status != LEDGER_OK) {
        item->asks_fleet = true;
        if (outcome.status != LEDGER_OPEN)
            item->check_ms = now_ms;
        return false;
    }
    if (outcome.status != LEDGER_OPEN)
        write_summary(api, job, item, run, &outcome);
    return outcome.status != LEDGER_OPEN;
}

static void on_history(void *context, struct answer *answer)
{
    struct api *api = context;
    struct summaries *summaries = summaries_of(api);
    struct summaries_item *item = summaries_find(summaries, &summaries->queried);
    const struct job *job = find_job(api, &summaries->queried);
    summaries->is_querying = false;
    if (item) {
        const bool has_new_record = item->check_ms != UINT64_MAX;
        const uint64_t idle_ms = api->self->now_ms - item->noted_ms;
        const uint64_t wait_ms = MIN_OF(RECHECK_MS_MIN + idle_ms / 4, (uint64_t)RECHECK_MS_MAX);
        item->check_ms = MIN_OF(item->check_ms, api->self->now_ms + wait_ms);
        item->is_waiting = true;
        if (!job)
            abandon(api, item);
        else if (settle(api, answer, job, item) && !has_new_record)
            summaries_remove(summaries, &summaries->queried);
    }
    summaries->rest_ms = api->self->now_ms + answer->history.count / REST_TASK_COUNT * REST_MS;
}
