// takeover_records.c - selects the ledger records that accompany a takeover reply, and reads them from disk.
#include "node/core/scheduling/ownership/takeover.h"

#include "crdt/job_table.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/low_water_mark.h"
#include "node/core/jobs/replication/provisional_results.h"
#include "node/core/jobs/replication/replication.h"
#include "node/core/jobs/run/coalesce_results.h"
#include "node/core/jobs/run/ledger_flush.h"
#include "node/ledger/circuit_breaker.h"
#include "node/ledger/row_accessors.h"
#include "proto/record/change_records.h"

#include <stdlib.h>
#include <string.h>

static int by_key_descending(const struct tree_node *node, const void *key)
{
    const struct takeover_record *record = (const void *)node; // `node` is the first member
    return memcmp(key, &record->key, sizeof record->key);
}

static void record_free(struct takeover_record *record)
{
    buffer_deinit(&record->envelope);
    free(record);
}

static void clear_page(struct takeover_answer *answer)
{
    while (answer->records.count)
        record_free(tree_pop_any(&answer->records));
}

void takeover_records_free(struct takeover_answer *answer)
{
    clear_page(answer);
    free(answer->queries);
    answer->queries = NULL;
    answer->query_count = answer->query_capacity = 0;
}

// --- collecting records for a reply ---

struct answer_read { // the answer outlives its reads, because it is not sent while one is unfinished
    struct takeover_answer *answer;
    struct takeover_query query;
};

static disk_row_callback on_row;
static disk_done_callback on_rows_done;

static void send_query(struct takeovers *takeovers, struct takeover_answer *answer, size_t index)
{
    const struct takeover_query *query = &answer->queries[index];
    answer->unfinished++;
    // The first query for each job also reads its low-water mark, which pruning may have raised
    const struct effect_query filter = {.kind = query->kind,
                                        .job = answer->items[query->item].request.job,
                                        .cause = query->cause,
                                        .since_ms = query->since_ms,
                                        .until_ms = query->until_ms,
                                        .limit = query->limit,
                                        .wants_end = !index || query[-1].item != query->item};
    void *detail = base_copy(&(struct answer_read){answer, *query}, sizeof(struct answer_read));
    disk_read_start(takeovers->self, &filter,
                    (struct disk_read){on_row, on_rows_done, takeovers, .detail = detail});
}

static void start_query(struct takeovers *takeovers, struct takeover_answer *answer,
                        struct takeover_query query)
{
    assert(query.item < answer->item_count);
    *APPEND(answer->queries, answer->query_count, answer->query_capacity) = query;
    send_query(takeovers, answer, answer->query_count - 1);
}

static void query_range(struct takeovers *takeovers, struct takeover_answer *answer, size_t item,
                        const struct message_range *range)
{
    start_query(
        takeovers, answer,
        (struct takeover_query){
            .item = item, .kind = EFFECT_QUERY_DUE, .since_ms = range->first_ms, .until_ms = range->last_ms});
}

static bool is_within(const struct message_range *inner, const struct message_range *outer, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (inner->first_ms >= outer[i].first_ms && inner->last_ms <= outer[i].last_ms)
            return true;
    return false;
}

static void query_causes(struct takeovers *takeovers, struct takeover_answer *answer, size_t item,
                         struct bytes causes, bool are_finished)
{
    for (size_t at = 0; at < causes.size; at += HASH_SIZE)
        start_query(takeovers, answer,
                    (struct takeover_query){.item = item,
                                            .kind = EFFECT_QUERY_CAUSE,
                                            .cause = *(const struct hash *)(causes.data + at),
                                            .skips_tasks = are_finished});
}

// Reads the unfinished runs, and then the finished ones whose event or run request the new owner could
// otherwise execute again.
static void query_runs(struct takeovers *takeovers, struct takeover_answer *answer, size_t index,
                       const struct job *job)
{
    const struct message_takeover_job *request = &answer->items[index].request;
    struct message_range open[MESSAGE_RANGE_MAX];
    size_t count = takeover_find_open(takeovers, job, open);
    CLEANUP(buffer_deinit) struct buffer causes = {0}, finished = {0};
    for (size_t i = 0; i < count; i++)
        query_range(takeovers, answer, index, &open[i]);
    for (size_t i = 0; i < request->open_count; i++)
        if (!is_within(&request->open[i], open, count))
            query_range(takeovers, answer, index, &request->open[i]);
    takeover_events_select(takeovers, job, request, &causes, &finished);
    query_causes(takeovers, answer, index, buffer_view(&causes), false);
    for (const struct table_run_request *row = NULL;
         (row = table_next_request_of(&takeovers->self->table, job->name, RUN_REQUEST_RUN, row));)
        query_causes(takeovers, answer, index, bytes_of(row->record->id.hash.b, HASH_SIZE), true);
    query_causes(takeovers, answer, index, buffer_view(&finished), true);
}

// Returns true if this node should include the records of finished runs in its reply to a takeover request.
// To avoid duplicates, normally only the previous owner does so. If that owner is dead or unknown, every
// replying node does.
static bool sends_history(const struct takeovers *takeovers, const struct node_id *previous)
{
    return node_id_equal(previous, &takeovers->self->id) || node_id_is_zero(previous) ||
           fleet_is_offline(takeovers->fleet, previous);
}

// Reads the finished runs that the cursors in the reply do not account for: those after a cursor, and those
// that lie in the future for a candidate whose clock is behind.
static void query_history(struct takeovers *takeovers, struct takeover_answer *answer, size_t index,
                          const struct job *job)
{
    const struct takeover_item *item = &answer->items[index];
    struct takeover_query query = {.item = index, .kind = EFFECT_QUERY_DUE, .is_history = true};
    int64_t wall_ms = takeovers->self->wall_ms, newest_ms = INT64_MIN, oldest_ms = wall_ms;
    for (size_t i = 0; i < job->trigger_count; i++) {
        newest_ms = MAX_OF(newest_ms, job->triggers[i].cursor.decided_ms);
        if (job->triggers[i].compiled || job->triggers[i].end_period_ms)
            oldest_ms = MIN_OF(oldest_ms, job->triggers[i].cursor.decided_ms);
    }
    if (newest_ms <= item->request.decided_ms)
        return;
    // The newest run is sent however old it is. A cursor does not settle open due times, but a record does.
    start_query(takeovers, answer,
                (struct takeover_query){.item = index,
                                        .kind = EFFECT_QUERY_RUNS,
                                        .since_ms = item->request.decided_ms + 1,
                                        .until_ms = wall_ms,
                                        .limit = 1,
                                        .is_history = true});
    if (!sends_history(takeovers, &item->previous_owner))
        return;
    query.since_ms = MAX_OF(MIN_OF(oldest_ms, wall_ms - CLOCK_HORIZON_MS), wall_ms - TAKEOVER_HISTORY_MS);
    query.since_ms = MAX_OF(query.since_ms, item->request.decided_ms + 1);
    start_query(takeovers, answer, query);
}

// Reads the job's last success and the outcomes since then, however old. The new owner needs them to count
// consecutive failures for the circuit breaker.
static void query_breaker(struct takeovers *takeovers, struct takeover_answer *answer, size_t index,
                          const struct breaker *breaker)
{
    struct takeover_query later = {.item = index,
                                   .kind = EFFECT_QUERY_RUNS,
                                   .limit = BREAKER_COUNT_MAX,
                                   .since_ms = breaker->cleared_ms};
    // A run that failed after the last success may have been due before it.
    for (size_t i = 0; i < breaker->count; i++)
        later.since_ms = MIN_OF(later.since_ms, breaker->failures[i].key.due_ms);
    start_query(takeovers, answer,
                (struct takeover_query){.item = index, .kind = EFFECT_QUERY_LATEST, .limit = 1});
    start_query(takeovers, answer, later);
}

void takeover_records_query(struct takeovers *takeovers, struct takeover_answer *answer)
{
    tree_init(&answer->records, by_key_descending);
    for (size_t i = 0; i < answer->item_count; i++) {
        coalesce_write_job(takeovers->runs, answer->items[i].request.job);
        provisional_write_job(takeovers->ledger, answer->items[i].request.job);
    }
    ledger_flush(takeovers->runs); // include records written during this step
    for (size_t i = 0; i < answer->item_count; i++) {
        const struct job *job = jobs_find(takeovers->jobs, answer->items[i].request.job);
        if (!job || job->incarnation != answer->items[i].request.incarnation)
            continue;
        query_runs(takeovers, answer, i, job);
        if (job->breaker)
            query_breaker(takeovers, answer, i, job->breaker);
        query_history(takeovers, answer, i, job);
        // No cursor covers these runs, so the mark is needed in any case.
        if (job->spec.has_dependencies ||
            (low_water_spares_waiting(job) &&
             node_id_equal(&answer->items[i].previous_owner, &takeovers->self->id)))
            query_range(takeovers, answer, i, &(struct message_range){1, 1});
    }
    for (size_t i = 0; i < answer->item_count; i++) // these lists point into the request message
        answer->items[i].request.open_causes = answer->items[i].request.finished = (struct bytes){0};
}

void takeover_records_next_page(struct takeovers *takeovers, struct takeover_answer *answer)
{
    assert(answer->has_next_page && answer->sent_size == answer->records_size);
    clear_page(answer);
    answer->sent_count = answer->history_size = 0;
    answer->page_start = answer->page_end;
    answer->has_next_page = false;
    for (size_t i = 0; i < answer->query_count && answer->queries[i].item == answer->queries[0].item; i++)
        send_query(takeovers, answer, i);
}

// --- query results ---

static bool is_on_page(const struct takeover_answer *answer, const struct takeover_key *key)
{
    return memcmp(key, &answer->page_start, sizeof *key) >= 0 &&
           (!answer->has_next_page || memcmp(key, &answer->page_end, sizeof *key) < 0);
}

// Leaves the last records to the next page until this one fits in memory. The reply then covers only its
// first job.
static void shorten_page(const struct takeovers *takeovers, struct takeover_answer *answer)
{
    const size_t page_size =
        TAKEOVER_ANSWER_SIZE_MAX * 3 / 2 + TAKEOVER_TASK_SIZE * takeovers->self->directory.nodes.count;
    while (answer->records_size - answer->sent_size > page_size && answer->records.count > 1) {
        struct takeover_record *last = tree_find_first(&answer->records);
        for (size_t i = 0; !answer->has_next_page && i < answer->item_count; i++)
            answer->items[i].is_omitted = i != answer->queries[0].item;
        answer->has_next_page = true;
        answer->page_end = last->key;
        answer->records_size -= last->envelope.size;
        record_free(tree_remove(&answer->records, &answer->page_end));
    }
}

// Adds a record to the reply. A job whose records do not fit is left out and requested again. The first job
// is never left out, or a job with many records could never be taken over.
static void add_record(const struct takeovers *takeovers, struct takeover_answer *answer,
                       const struct takeover_query *query, const struct event_row *row)
{
    const struct takeover_key key = {row->kind != EVENT_ROW_CLAIM, row->record};
    const size_t size = row->envelope.size;
    struct takeover_item *item = &answer->items[query->item];
    if (tree_find(&answer->records, &key) || !is_on_page(answer, &key))
        return;
    item->is_omitted |=
        query->item != answer->queries[0].item && answer->records_size + size > TAKEOVER_ANSWER_SIZE_MAX;
    if (item->is_omitted)
        return;
    struct takeover_record *record = base_alloc(1, sizeof *record);
    record->key = key;
    buffer_add(&record->envelope, row->envelope.data, size);
    tree_add(&answer->records, &record->node, &record->key);
    answer->records_size += size;
    answer->history_size += query->is_history ? size : 0;
    shorten_page(takeovers, answer);
}

// Returns true if the node that is taking over already has this claim, so that our reply can leave it out.
// That is certain if the node wrote the claim since its last restart and listed the due time as unfinished in
// its request. Sending such claims would fill every reply when many runs are queued, because one claim record
// covers up to 64 jobs.
static bool candidate_has(const struct takeovers *takeovers, const struct takeover_answer *answer,
                          const struct message_takeover_job *request, const struct event_row *row)
{
    if (row->kind != EVENT_ROW_CLAIM || !node_id_equal(&row->signer, &answer->to))
        return false;
    const struct members_node *candidate = gossip_find(takeovers->fleet->gossip, &answer->to);
    const struct message_range claimed = {.first_ms = row->is.claim.occurrence.due_ms,
                                          .last_ms = row_last_due_ms(row)};
    return candidate && candidate->generation == row->is.claim.executor_generation &&
           run_kind_of(&row->is.claim.occurrence) == RUN_CALENDAR &&
           is_within(&claimed, request->open, request->open_count);
}

static bool is_task_of_known_run(const struct takeovers *takeovers, const struct event_row *row)
{
    const struct job *job = jobs_find(takeovers->jobs, row_job(row));
    const struct attempts_key key = attempts_key_of(row_occurrence(row), row_occurrence(row)->due_ms),
                              run = attempts_parent_of(&key);
    return job && jobs_is_task(job, &key.target) && attempts_is_handled(&job->attempts, &run);
}

static void on_row(const struct disk_read *read, const struct event_row *row)
{
    struct takeovers *takeovers = read->context;
    const struct answer_read *of = read->detail;
    const struct takeover_query query = of->query;
    struct takeover_answer *answer = of->answer;
    size_t size = row->envelope.size;
    assert(answer->unfinished > 0);
    if (row->kind == EVENT_ROW_LIST) {
        low_water_load(takeovers->jobs, row->is.list);
        return;
    }
    if (query.kind == EFFECT_QUERY_CAUSE && strcmp(row_job(row), answer->items[query.item].request.job) != 0)
        return;
    if (query.skips_tasks && is_task_of_known_run(takeovers, row))
        return;
    // Leave out records of finished runs that the node taking over wrote itself. Its unfinished claims are
    // still sent, since its disk may have lost them.
    bool is_from_candidate = query.is_history && node_id_equal(&row->signer, &answer->to);
    bool is_too_much = query.is_history && answer->history_size + size > TAKEOVER_HISTORY_SIZE_MAX;
    if (size && !is_from_candidate && !is_too_much &&
        !candidate_has(takeovers, answer, &answer->items[query.item].request, row))
        add_record(takeovers, answer, &query, row);
}

bool takeover_records_send(struct takeovers *takeovers, struct takeover_answer *answer)
{
    const size_t count = answer->records.count;
    AUTO_FREE struct bytes *envelopes = base_alloc(count + 1, sizeof *envelopes);
    size_t at = count;
    for (const struct takeover_record *record = tree_find_first(&answer->records); record;
         record = tree_find_after(&answer->records, &record->key))
        envelopes[--at] = buffer_view(&record->envelope);
    const size_t first = answer->sent_count, end_size = answer->sent_size + TAKEOVER_ANSWER_SIZE_MAX;
    while (answer->sent_count < count && answer->sent_size < end_size)
        answer->sent_size += envelopes[answer->sent_count++].size;
    return replication_send(takeovers->ledger, &answer->to, envelopes + first, answer->sent_count - first);
}

static void on_rows_done(const struct disk_read *read)
{
    ((struct answer_read *)read->detail)->answer->unfinished--;
    takeover_settled(read->context);
}
