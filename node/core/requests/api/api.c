#include "node/core/requests/api/api.h"

#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/causes/run_parameters.h"
#include "node/core/jobs/content/content_clients.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/lost_requests.h"
#include "node/core/jobs/job/signer_check.h"
#include "node/core/jobs/job/worker_scope.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/requests/api/run_counter.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/ingest/ledger_apply.h"
#include "node/core/requests/query/peer_query.h"
#include "node/core/requests/query/query_targets.h"
#include "node/core/scheduling/alerts/worker_health.h"
#include "node/ledger/history_page.h"
#include "node/ledger/row_accessors.h"
#include "proto/peer/message.h"

#include <string.h>

enum {
    QUERY_WAIT_MS = 10, // a request that is due to continue looks this often whether its query has ended
    SUMMARY_COUNT_MAX = 1024, // per query; a summary that is overlooked is merely written again
};

typedef void api_continue(struct api *api, struct answer *answer);

static void start_audit(struct api *api, uint64_t client, const struct control_request *request)
{
    audit_log_on_request(&api->ledger->audit, client, request);
}

static void start_erase(struct api *api, uint64_t client, const struct control_request *request)
{
    (void)request;
    audit_log_erase(&api->ledger->audit, client);
}

static void start_content(struct api *api, uint64_t client, const struct control_request *request)
{
    content_clients_on_request(&api->ledger->contents, client, request);
}

// Handlers by request kind. If `start` sends a query, `finish` is called once all nodes have replied; without
// a `finish` handler the request simply ends.
static const struct {
    void (*start)(struct api *api, uint64_t client, const struct control_request *request);
    api_continue *finish;
} KINDS[] = {
    [CONTROL_STATUS] = {api_status, api_status_done},
    [CONTROL_MEMBERS] = {api_members, NULL},
    [CONTROL_AUTHORITY] = {api_authority, NULL},
    [CONTROL_PUT] = {api_put, api_put_done},
    [CONTROL_JOBS] = {api_jobs, api_list_more},
    [CONTROL_JOB] = {api_job, api_job_done},
    [CONTROL_RUNS] = {api_runs, api_runs_done},
    [CONTROL_LOGS] = {api_logs, api_logs_done},
    [CONTROL_WHY] = {api_why, api_why_done},
    [CONTROL_OWNER] = {api_owner, NULL},
    [CONTROL_WAIT] = {api_wait, api_wait_done},
    [CONTROL_CLOCK_TRUST] = {api_clock_trust, NULL},
    [CONTROL_SIGNED] = {api_signed, NULL},
    [CONTROL_SECRETS] = {api_secrets, NULL},
    [CONTROL_INVITES] = {api_invites, NULL},
    [CONTROL_EMIT] = {api_emit, api_put_done},
    [CONTROL_DRAIN] = {api_drain, NULL},
    [CONTROL_LEAVE] = {api_leave, NULL},
    [CONTROL_REJOIN] = {api_rejoin, NULL},
    [CONTROL_QUEUE] = {api_queue, api_queue_done},
    [CONTROL_BATCHES] = {api_batches, api_batches_done},
    [CONTROL_METRICS] = {api_metrics, NULL},
    [CONTROL_DATA] = {api_data, api_data_done},
    [CONTROL_CONTENT] = {start_content, NULL},
    [CONTROL_AUDIT] = {start_audit, NULL},
    [CONTROL_ERASE] = {start_erase, NULL},
    [CONTROL_BACKUP] = {api_backup, NULL},
    [CONTROL_PREFLIGHT] = {api_preflight, NULL},
    [CONTROL_WATCH] = {api_watch, NULL},
    [CONTROL_EVENT_LOG] = {api_event_log, api_event_log_done},
    [CONTROL_CHAIN] = {api_chain, api_chain_done},
    [CONTROL_COUNTS] = {api_counts, api_counts_more},
};

// Makes a restricted key pay for this step, in which it has had a request begun or continued.
static void charge_step(struct api *api, const struct node_id *payer)
{
    if (!node_id_is_zero(payer) && share_key_is_restricted(&api->self->authority, payer))
        time_share_add(api->self, payer, TIME_SHARE_STEP_UNITS);
}

static void begin_request(struct api *api, uint64_t client, const struct control_request *request)
{
    if ((size_t)request->kind < COUNT_OF(KINDS) && KINDS[request->kind].start)
        KINDS[request->kind].start(api, client, request);
    else
        answer_last(api->answers, client, 1,
                    "this agent version does not support the request; update the agent");
}

static void begin_deferred(struct api *api, struct answer *answer)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct control_request request;
    const uint64_t client = answer->client;
    const int outcome = control_request_decode(buffer_view(&answer->request), &arena, &request);
    assert(outcome == 0);
    answer_end(api->answers, answer);
    begin_request(api, client, &request);
}

void api_request(struct api *api, uint64_t client, const struct control_request *request)
{
    if (!api->self->is_loaded) {
        answer_last(api->answers, client, 1,
                    "this node is still loading its database; try again in a moment");
        return;
    }
    const uint64_t until_ms = time_share_defer(api->self, &request->payer);
    if (!until_ms) {
        begin_request(api, client, request);
        charge_step(api, &request->payer);
        return;
    }
    struct answer *answer = answer_new(
        api->answers, client, &(struct control_request){.job = "", .run = "", .payer = request->payer});
    answer->stage = ANSWER_DEFERRED;
    control_request_encode(request, &answer->request);
    answer_continue_at(api->answers, answer, until_ms);
}

// Returns true if the row is one that the client asked for. This check is needed because peers send whole
// records, which may also cover other jobs and due times.
static bool matches_request(const struct answer *answer, const struct event_row *row)
{
    const struct ledger_occurrence *occurrence = row_occurrence(row);
    if (row->kind == EVENT_ROW_SEGMENT)
        return run_id_equal(&row->is.segment.run, &answer->run);
    if (!occurrence)
        return row->kind == EVENT_ROW_LOG_ENTRY;
    if (answer->job[0] && strcmp(answer->job, occurrence->job) != 0)
        return false;
    if (answer->kind == CONTROL_WHY && answer->at_ms && occurrence->due_ms)
        return occurrence->due_ms <= answer->at_ms && answer->at_ms <= row_last_due_ms(row);
    return answer->kind != CONTROL_WAIT || hash_equal(&answer->cause, &occurrence->cause);
}

static void add_summary(struct answer *answer, const struct event_row *row)
{
    const struct content_ref files =
        row->kind == EVENT_ROW_RESULT ? row->is.result.files : (struct content_ref){0};
    if ((answer->on_done || files.size_bytes) && answer->summary_count < SUMMARY_COUNT_MAX)
        *APPEND(answer->summaries, answer->summary_count, answer->summary_capacity) = (struct answer_summary){
            ledger_round_run(row_round(row), row_occurrence(row)), row_occurrence(row)->cause,
            row_root(row).pass.at_ms, row_status(row), files};
}

void api_row(struct api *api, uint64_t query, const struct event_row *row, const struct node_id *source)
{
    struct answer *answer = answer_find(api->answers, query);
    if (answer && answer->on_done)
        run_parameters_keep(api->jobs, row);
    if (answer && answer->lists_disk && row->kind == EVENT_ROW_LIST) {
        api_counts_listed(api, answer, row->is.list);
        return;
    }
    if (answer && row->kind == EVENT_ROW_LIST) {
        if (row->index == HISTORY_SEEK_ROW)
            history_seek_merge(&answer->seek, row->is.list);
        else if (!answer->counter || !run_counter_on_list(answer, row->is.list))
            history_end_merge(&answer->history_end, row->is.list, api->self->wall_ms);
        return;
    }
    if (answer && answer->kind == CONTROL_BACKUP) {
        api_backup_row(api, answer, row);
        return;
    }
    if (answer && answer->deferred) { // the row is from the disk
        hash_index_put(&answer->verified, verified_records_tag(&api->self->verified, row->envelope), 1);
        answer->deferred->known_digest += row_digest(&row->record, row->index);
    }
    // Ignore rows dated in the future. Each row is checked separately, because one record can hold both valid
    // rows and rows written while the clock was wrong.
    if (!answer || !matches_request(answer, row) || ledger_apply_is_from_future(api->ingest, row))
        return;
    if (answer->counter)
        run_counter_on_record(answer, row);
    if (signer_check(api->jobs, row) == SIGNER_REFUSED)
        return;
    if (answer->on_row)
        answer->on_row(answer->context, row);
    if (answer->kind == CONTROL_DATA)
        api_data_row(api, answer, row);
    if (answer->stage == ANSWER_SEGMENTS)
        answer_logs_row(answer, row);
    else if (row->kind == EVENT_ROW_LOG_ENTRY && answer->kind == CONTROL_EVENT_LOG)
        api_event_log_row(answer, &row->is.log_entry);
    else if (row->kind == EVENT_ROW_LOG_ENTRY)
        api_why_row(answer, row);
    else if (row_is_run_record(row))
        history_row(answer->page ? history_page_rows(answer->page, row_job(row)) : &answer->history, row,
                    source);
    else if (row_is_summary(row))
        add_summary(answer, row);
    else if (answer->page && row_occurrence(row))
        history_page_row(answer->page, row, source);
    else
        history_row(&answer->history, row, source);
}

// Returns true if a request that is still open may use the replies to the status query `query`.
static bool is_in_use(const struct api *api, uint64_t query)
{
    for (size_t i = 0; i < api->answers->count; i++)
        if (api->answers->items[i]->health_query && api->answers->items[i]->health_query <= query)
            return true;
    return false;
}

// Merges a peer's report on a job with the other replies to the queries in progress.
void api_latest(struct api *api, uint64_t query, const struct message_health *latest)
{
    const struct answer *answer = answer_find(api->answers, query);
    struct job *job = answer ? jobs_find(api->jobs, latest->job) : NULL;
    if (!job || job->incarnation != latest->incarnation)
        return;
    if (health_is_bad(latest->summary.state) || latest->summary.retry_ms || latest->problem[0])
        jobs_wake(api->jobs, job);
    if (reason_code(latest->problem) == REASON_FINDING_REQUESTS_DROPPED)
        lost_add_report(job, latest->problem, query);
    else
        outcomes_add_report(job, latest, query, !is_in_use(api, outcomes_reported(job)->query));
}

static void finish_query(struct api *api, struct answer *answer)
{
    answer->query = 0;
    charge_step(api, &answer->payer);
    if (answer->on_done) {
        answer->on_done(answer->context, answer);
        answer_end(api->answers, answer);
        return;
    }
    if (answer->counter)
        run_counter_on_rows(api, answer);
    else if (answer->is_seeking)
        api_search_seek_done(api, answer);
    else if (answer->page)
        api_window_done(api, answer);
    else if (KINDS[answer->kind].finish)
        KINDS[answer->kind].finish(api, answer);
    else
        answer_finish_anyway(api->answers, answer);
}

void api_query_latest(struct api *api, struct answer *answer)
{
    answer_begin_query(api->answers, answer);
    answer->health_query = answer->query;
    const size_t count = !answer->local && worker_are_many(api->jobs, NULL) ? api->jobs->count : 0;
    for (size_t i = 0; i < count; i++) {
        const struct job *job = api->jobs->items[i];
        struct message_health health;
        if ((!answer->job[0] || strcmp(answer->job, job->name) == 0) &&
            worker_health_get_status(api->ingest->schedule, job, answer->failed, &health))
            api_latest(api, answer->query, &health);
    }
    peer_query_latest(api->ingest, answer);
    if (!answer->waiting)
        finish_query(api, answer);
}

void api_peer_done(struct api *api, uint64_t query, const char *silent_node)
{
    struct answer *answer = answer_find(api->answers, query);
    if (!answer)
        return;
    if (silent_node) {
        answer_unreachable(answer, silent_node);
        topics_doubt(api->answers, answer);
    }
    if (!silent_node && answer->stage == ANSWER_STORING) { // one copy is enough
        answer->is_unsynced = false;
        answer->waiting = 1;
    }
    if (answer->waiting == 1)
        targets_widen(api->ingest, answer);
    if (--answer->waiting == 0)
        finish_query(api, answer);
}

void api_disk_row(const struct disk_read *read, const struct event_row *row)
{
    struct api *api = read->context;
    api_row(api, read->id, row, &api->self->id);
}

void api_disk_done(const struct disk_read *read)
{
    struct api *api = read->context;
    struct answer *answer = answer_find(api->answers, read->id);
    if (answer)
        peer_query_disk_done(api->ingest, answer);
    api_peer_done(api, read->id, read->has_failed ? fleet_node_name(api->fleet, &api->self->id) : NULL);
}

static void continue_counting(struct api *api, struct answer *answer)
{
    CLEANUP(buffer_deinit) struct buffer counts = {0};
    const uint64_t query = answer->counter->number;
    run_counter_continue(api, answer, &counts);
    const struct answer *request = counts.size ? answer_find(api->answers, query) : NULL;
    if (!request)
        return;
    api_counts_received(api, request, buffer_view(&counts));
    api_peer_done(api, query, NULL);
}

// Ends a request whose writes wait for disk space. The writes stay queued in the store.
static void end_if_disk_is_full(struct api *api, struct answer *answer)
{
    if (api->self->storage == EVENT_STORAGE_FULL)
        answer_close(api->answers, answer, 5,
                     "this node's disk is full, so the change is not saved yet and a restart can undo it; "
                     "free some space (`katydid status` says how much)");
    else
        answer_continue_at(api->answers, answer, timer_next_second_ms(api->self->now_ms));
}

void api_continue_request(void *context, struct timeout *timer)
{
    static api_continue *const MORE[ANSWER_STAGE_COUNT] = {
        [ANSWER_WAITING] = api_wait_continue,
        [ANSWER_POLLING] = api_logs_more,
        [ANSWER_DRAINING] = api_drain_more,
        [ANSWER_REJOINING] = api_rejoin_more,
        [ANSWER_FINDING_PEER] = api_leave_find_peer,
        [ANSWER_REPLICATING] = api_leave_replicate,
        [ANSWER_LEAVING] = api_leave_more,
        [ANSWER_LISTING] = api_list_more,
        [ANSWER_FOLDING] = finish_query,
        [ANSWER_PAGING] = api_window_more,
        [ANSWER_METRICS_QUERY] = api_metrics_more,
        [ANSWER_SETTLING] = api_status_ask,
        [ANSWER_METRICS_SEND] = api_metrics_list,
        [ANSWER_COUNTING] = continue_counting,
        [ANSWER_DEFERRED] = begin_deferred,
        [ANSWER_ADMITTING] = api_put_more,
        [ANSWER_STORING] = end_if_disk_is_full,
    };
    struct api *api = context;
    struct answer *answer = CONTAINER_OF(timer, struct answer, timer);
    const struct node_id payer = answer->payer;
    const uint64_t until_ms = answer->query && answer->stage != ANSWER_METRICS_QUERY
                                  ? api->self->now_ms + QUERY_WAIT_MS
                                  : time_share_defer(api->self, &payer);
    if (until_ms) {
        answer_continue_at(api->answers, answer, until_ms);
    } else if (MORE[answer->stage]) {
        MORE[answer->stage](api, answer);
        charge_step(api, &payer);
    }
}

void api_settled(struct api *api)
{
    for (size_t i = api->answers->count; i-- > 0;) {
        struct answer *answer = api->answers->items[i];
        if (answer->stage == ANSWER_STORING && answer->ticket <= api->self->settled_ticket)
            api_put_done(api, answer);
    }
}

// Sends an error to every client that is waiting for its change to reach the disk. The message warns that the
// change may still take effect, because it is already applied in memory and may have reached peers.
void api_disk_failed(struct api *api)
{
    for (size_t i = api->answers->count; i-- > 0;) {
        struct answer *answer = api->answers->items[i];
        if (answer->stage == ANSWER_STORING && answer->ticket > api->self->settled_ticket)
            answer_close(api->answers, answer, 5,
                         "this node's disk failed during the write, but other nodes may already have the "
                         "change; check on another node before you repeat it");
    }
}
