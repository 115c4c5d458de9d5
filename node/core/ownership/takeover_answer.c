#include "node/core/ownership/takeover.h"

#include "crdt/job_table.h"
#include "crdt/table_job_merge.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/clock/clock_trust.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/job/jobs.h"
#include "node/core/job/owner_ranking.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/replication/provisional_results.h"
#include "node/core/replication/replication.h"
#include "node/core/run/coalesce_results.h"
#include "node/core/run/ledger_flush.h"
#include "node/core/run/local_runs.h"
#include "node/core/scheduler/suspension_skips.h"
#include "node/core/state/outbox.h"
#include "node/core/state/query_id.h"
#include "node/core/state/self.h"
#include "node/core/transport/links.h"
#include "node/ledger/attempts_and_outcomes.h"
#include "node/ledger/circuit_breaker.h"
#include "node/ledger/row_accessors.h"
#include "proto/record/change_records.h"

#include <stdlib.h>
#include <string.h>

// --- pending replies ---

static int by_id(const struct tree_node *node, const void *key)
{
    const struct takeover_record *record = (const void *)node; // `node` is the first member
    return memcmp(&record->id, key, sizeof record->id);
}

static void answer_free(struct takeover_answer *answer)
{
    while (answer->records.count) {
        struct takeover_record *record = tree_pop_any(&answer->records);
        buffer_deinit(&record->envelope);
        free(record);
    }
    free(answer->items);
    free(answer->queries);
    free(answer);
}

void takeovers_deinit(struct takeovers *takeovers)
{
    for (size_t i = 0; i < takeovers->count; i++)
        answer_free(takeovers->answers[i]);
    free(takeovers->answers);
    free(takeovers->promises);
    free(takeovers->waiting);
    free(takeovers->unsent);
    *takeovers = (struct takeovers){0};
}

static bool is_being_answered(const struct takeovers *takeovers, const struct node_id *to,
                              const struct message_takeover_job *request)
{
    for (size_t i = 0; i < takeovers->count; i++) {
        const struct takeover_answer *answer = takeovers->answers[i];
        if (!node_id_equal(&answer->to, to))
            continue;
        for (size_t k = 0; k < answer->item_count; k++) {
            const struct takeover_item *item = &answer->items[k];
            if (item->request.incarnation == request->incarnation &&
                item->request.epoch_number == request->epoch_number &&
                strcmp(item->request.job, request->job) == 0)
                return true;
        }
    }
    return false;
}

static void send_promises(struct takeovers *takeovers, const struct node_id *to,
                          const struct message_promise_job *jobs, size_t count)
{
    for (size_t at = 0; at < count;) {
        CLEANUP(buffer_deinit) struct buffer body = {0};
        size_t written = message_promise_encode(jobs + at, count - at, &body);
        assert(written > 0); // otherwise the loop would never end
        at += written;
        links_send(takeovers->net, to, MESSAGE_TAKEOVER_REPLY, buffer_view(&body));
    }
}

// Builds a job's entry in this node's reply to a takeover request. `promised` is the highest epoch that this
// node has used or acknowledged.
static struct message_promise_job reply_to(const struct message_takeover_job *request,
                                           const struct ledger_epoch *promised)
{
    struct message_promise_job entry = {.incarnation = request->incarnation,
                                        .request_epoch = request->epoch_number,
                                        .epoch_number = promised->number,
                                        .epoch_node = promised->node};
    memcpy(entry.job, request->job, sizeof entry.job);
    return entry;
}

enum promise { PROMISE_GIVEN, PROMISE_REFUSED, PROMISE_NOT_YET };

static enum promise check_epoch(struct takeovers *takeovers, struct job *job,
                                const struct ledger_epoch *epoch)
{
    const struct ledger_epoch *promised = &job->ownership.promised;
    bool is_conflict = promised->number == epoch->number && !node_id_equal(&promised->node, &epoch->node);
    int order = ledger_epoch_compare(promised, epoch);
    if (is_conflict || order > 0 || epoch->number - promised->number > TAKEOVER_LEAP_MAX)
        return PROMISE_REFUSED;
    return order == 0 || takeover_is_allowed(takeovers, job, &epoch->node) ? PROMISE_GIVEN : PROMISE_NOT_YET;
}

static void promise(struct takeovers *takeovers, struct job *job, const struct ledger_epoch *epoch)
{
    assert(job->row && !job->spec.is_per_node);
    suspension_flush(takeovers->schedule, job);
    if (job->ownership.role != OWNER_STATE_NONE || job->ownership.is_executor)
        takeover_drop(takeovers, job);
    // Restart the timer for rechecking ownership only if a different node is taking over. Otherwise repeated
    // requests from one node could postpone the recheck forever.
    if (!node_id_equal(&job->ownership.promised.node, &epoch->node))
        owner_cancel_recheck(job);
    owner_state_promise(&job->ownership, epoch);
    owner_recheck_later(takeovers->jobs, job);
    takeover_write_promise(takeovers, job);
}

// --- collecting records for a reply ---

static void start_query(struct takeovers *takeovers, struct takeover_answer *answer,
                        struct effect_query *query, const struct takeover_query *fields)
{
    assert(fields->item < answer->item_count);
    *APPEND(answer->queries, answer->query_count, answer->query_capacity) = *fields;
    answer->unfinished++;
    query->query = query_id_new(takeovers->self, QUERY_TAKEOVER);
    if (answer->query_count == 1)
        answer->first_query = query->query;
    // find_query relies on consecutive ids
    assert(query->query == answer->first_query + answer->query_count - 1);
    query->job = answer->items[fields->item].request.job;
    if (!query->limit)
        query->limit = 1000;
    outbox_query(&takeovers->self->outbox, query);
}

static void query_range(struct takeovers *takeovers, struct takeover_answer *answer, size_t item,
                        const struct message_range *range)
{
    struct effect_query query = {
        .kind = EFFECT_QUERY_DUE, .since_ms = range->first_ms, .until_ms = range->last_ms};
    start_query(takeovers, answer, &query, &(struct takeover_query){.item = item});
}

static bool is_within(const struct message_range *inner, const struct message_range *outer, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (inner->first_ms >= outer[i].first_ms && inner->last_ms <= outer[i].last_ms)
            return true;
    return false;
}

enum { CAUSE_QUERIES_MAX = 256 };

static void query_open(struct takeovers *takeovers, struct takeover_answer *answer, size_t index,
                       const struct job *job)
{
    const struct message_takeover_job *request = &answer->items[index].request;
    struct message_range open[MESSAGE_RANGE_MAX];
    size_t count = takeover_find_open(takeovers, job, open), cause_count = 0;
    for (size_t i = 0; i < count; i++)
        query_range(takeovers, answer, index, &open[i]);
    for (size_t i = 0; i < request->open_count; i++)
        if (!is_within(&request->open[i], open, count))
            query_range(takeovers, answer, index, &request->open[i]);
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        struct effect_query query = {.kind = EFFECT_QUERY_CAUSE, .cause = due->key.cause};
        // Occurrences triggered by events are included even if they have finished, so that the new owner does
        // not run them again.
        bool is_needed = takeover_is_unsettled(takeovers, job, due) || attempts_is_event(&due->key);
        const struct attempts_key fanout = attempts_parent_of(&due->key);
        if (jobs_is_task(job, &due->key.target) && attempts_find(&job->attempts, &fanout))
            continue; // the query for the task's parent run also returns the task
        if (!hash_is_zero(&due->key.cause) && is_needed && cause_count++ < CAUSE_QUERIES_MAX)
            start_query(takeovers, answer, &query, &(struct takeover_query){.item = index});
    }
}

// Returns true if this node should include the records of finished runs in its reply to a takeover request.
// To avoid duplicates, normally only the previous owner does so. If that owner is dead or unknown, every
// replying node does.
static bool sends_history(const struct takeovers *takeovers, const struct node_id *previous)
{
    return node_id_equal(previous, &takeovers->self->id) || node_id_is_zero(previous) ||
           fleet_is_offline(takeovers->fleet, previous);
}

static void query_history(struct takeovers *takeovers, struct takeover_answer *answer, size_t index,
                          const struct job *job)
{
    const struct takeover_item *item = &answer->items[index];
    struct effect_query query = {.kind = EFFECT_QUERY_DUE};
    int64_t decided_ms = INT64_MIN;
    for (size_t i = 0; i < job->trigger_count; i++)
        decided_ms = MAX_OF(decided_ms, job->triggers[i].cursor.decided_ms);
    if (decided_ms <= item->request.decided_ms || !sends_history(takeovers, &item->previous_owner))
        return;
    query.since_ms = MAX_OF(item->request.decided_ms + 1, takeovers->self->wall_ms - TAKEOVER_HISTORY_MS);
    start_query(takeovers, answer, &query, &(struct takeover_query){.item = index, .is_history = true});
}

// Reads the job's most recent outcomes from disk, however old, for this node's reply to a takeover request.
// The new owner needs them to count consecutive failures for the circuit breaker.
static void query_breaker(struct takeovers *takeovers, struct takeover_answer *answer, size_t index)
{
    struct effect_query query = {.kind = EFFECT_QUERY_RUNS, .limit = BREAKER_COUNT_MAX};
    start_query(takeovers, answer, &query, &(struct takeover_query){.item = index});
}

// Reads from disk the outcomes of the job's unexpired run requests, for this node's reply to a takeover
// request. Without them the new owner could execute a request a second time.
static void query_requests(struct takeovers *takeovers, struct takeover_answer *answer)
{
    for (const struct table_run_request *row = NULL;
         (row = table_next_run_request(&takeovers->self->table, row));) {
        struct effect_query query = {.kind = EFFECT_QUERY_CAUSE, .cause = row->record->id.hash};
        char name[NAME_JOB_SIZE];
        name_join_job(row->body.namespace_name, row->body.name, name);
        for (size_t i = 0; row->body.action == RUN_REQUEST_RUN && i < answer->item_count; i++)
            if (strcmp(answer->items[i].request.job, name) == 0)
                start_query(takeovers, answer, &query, &(struct takeover_query){.item = i});
    }
}

static void query_records(struct takeovers *takeovers, struct takeover_answer *answer)
{
    for (size_t i = 0; i < answer->item_count; i++) {
        coalesce_write_job(takeovers->runs, answer->items[i].request.job);
        provisional_write_job(takeovers->ledger, answer->items[i].request.job);
    }
    ledger_flush(takeovers->runs); // include records written during this step
    query_requests(takeovers, answer);
    for (size_t i = 0; i < answer->item_count; i++) {
        const struct job *job = jobs_find(takeovers->jobs, answer->items[i].request.job);
        if (!job || job->incarnation != answer->items[i].request.incarnation)
            continue;
        query_open(takeovers, answer, i, job);
        if (job->breaker)
            query_breaker(takeovers, answer, i);
        query_history(takeovers, answer, i, job);
    }
}

static void start_reply(struct takeovers *takeovers, struct takeover_answer *answer)
{
    *APPEND(takeovers->answers, takeovers->count, takeovers->capacity) = answer;
    answer->ticket = takeovers->self->outbox.ticket;
    query_records(takeovers, answer);
    // Try to send the reply now; it is ready if it needs no disk queries or if the disk has failed
    takeover_settled(takeovers);
}

// Keeps a peer's takeover request that arrived before the job definition or membership update needed to
// accept it. This node can then reply as soon as that arrives, rather than when the peer resends a second
// later.
static void defer_request(struct takeovers *takeovers, const struct takeover_waiting *waiting)
{
    size_t peer_count = 0;
    if (takeovers->self->now_ms >= waiting->until_ms ||
        takeovers->waiting_count == TAKEOVER_WAITING_COUNT_MAX)
        return;
    for (size_t i = 0; i < takeovers->waiting_count; i++)
        peer_count += node_id_equal(&takeovers->waiting[i].from, &waiting->from);
    if (peer_count == TAKEOVER_WAITING_PEER_MAX)
        return;
    *APPEND(takeovers->waiting, takeovers->waiting_count, takeovers->waiting_capacity) = *waiting;
}

// Returns true if the takeover request is for a job, or a newer incarnation of one, that is not in our job
// table yet.
static bool is_ahead(const struct takeovers *takeovers, const struct message_takeover_job *request)
{
    const struct table_job *row = jobs_row(takeovers->jobs, request->job);
    return !row || row->incarnation < request->incarnation;
}

// Returns the job that a peer asks to take over, or NULL if our incarnation of the job differs or the peer is
// not eligible to own it.
static struct job *find_job(const struct takeovers *takeovers, const struct takeover_waiting *waiting)
{
    struct job *job = jobs_find(takeovers->jobs, waiting->request.job);
    bool is_there = job && job->row && job->incarnation == waiting->request.incarnation;
    return is_there && !job->spec.is_per_node && jobs_runs_on(takeovers->jobs, job, &waiting->from) ? job
                                                                                                    : NULL;
}

static void answer_request(struct takeovers *takeovers, const struct node_id *from,
                           const struct message_takeover *message, uint64_t until_ms)
{
    struct takeover_answer *answer = base_alloc(1, sizeof *answer);
    AUTO_FREE struct message_promise_job *refused = base_alloc(message->count, sizeof *refused);
    size_t refused_count = 0;
    tree_init(&answer->records, by_id);
    answer->to = *from;
    answer->items = base_alloc(message->count, sizeof *answer->items);
    for (size_t i = 0; i < message->count; i++) {
        const struct message_takeover_job *request = &message->jobs[i];
        const struct ledger_epoch epoch = {.number = request->epoch_number, .node = *from};
        const struct takeover_waiting waiting = {.from = *from, .request = *request, .until_ms = until_ms};
        bool is_unknown = is_ahead(takeovers, request);
        struct job *job = is_unknown ? NULL : find_job(takeovers, &waiting);
        if (job && ledger_epoch_compare(&job->ownership.promised, &epoch) >= 0 &&
            is_being_answered(takeovers, from, request))
            continue;
        enum promise outcome = job ? check_epoch(takeovers, job, &epoch) : PROMISE_NOT_YET;
        if (outcome == PROMISE_REFUSED)
            refused[refused_count++] = reply_to(request, &job->ownership.promised);
        if (outcome == PROMISE_NOT_YET && (job || is_unknown))
            defer_request(takeovers, &waiting);
        if (outcome != PROMISE_GIVEN)
            continue;
        answer->items[answer->item_count++] =
            (struct takeover_item){.request = *request, .previous_owner = job->ownership.promised.node};
        promise(takeovers, job, &epoch);
    }
    assert(answer->item_count + refused_count <= message->count);
    send_promises(takeovers, from, refused, refused_count);
    if (answer->item_count)
        start_reply(takeovers, answer);
    else
        answer_free(answer);
}

bool takeover_on_request(struct takeovers *takeovers, const struct node_id *from, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_takeover message;
    bool is_well_formed = message_takeover_decode(body, &arena, &message) == 0;
    // Ignore the takeover request while our clock is in doubt: after a clock jump, our reply could report
    // future due times as handled. The peer resends the request in a second.
    if (is_well_formed && takeovers->self->is_ready && !clock_is_in_doubt(takeovers->self))
        answer_request(takeovers, from, &message, takeovers->self->now_ms + TAKEOVER_RESEND_MS);
    return is_well_formed;
}

static bool is_early(struct takeovers *takeovers, const struct takeover_waiting *waiting)
{
    const struct ledger_epoch epoch = {.number = waiting->request.epoch_number, .node = waiting->from};
    if (is_ahead(takeovers, &waiting->request))
        return true;
    struct job *job = find_job(takeovers, waiting);
    return job && check_epoch(takeovers, job, &epoch) == PROMISE_NOT_YET;
}

// Answers the first deferred takeover request in `ready`, along with the following ones that arrived in the
// same message. Returns the number answered.
static size_t answer_together(struct takeovers *takeovers, const struct takeover_waiting *ready, size_t count)
{
    size_t together = 1;
    while (together < count && ready[together].until_ms == ready->until_ms &&
           node_id_equal(&ready[together].from, &ready->from))
        together++;
    AUTO_FREE struct message_takeover_job *jobs = base_alloc(together, sizeof *jobs);
    for (size_t i = 0; i < together; i++)
        jobs[i] = ready[i].request;
    answer_request(takeovers, &ready->from, &(struct message_takeover){.jobs = jobs, .count = together},
                   ready->until_ms);
    return together;
}

// Answers the deferred takeover requests that have become valid. The others stay in the list in their
// original order.
void takeover_answer_waiting(struct takeovers *takeovers, bool all)
{
    AUTO_FREE struct takeover_waiting *ready = base_alloc(takeovers->waiting_count + 1, sizeof *ready);
    size_t kept = 0, count = 0;
    takeovers->has_arrivals = false;
    if (all)
        takeovers->checked_changes = gossip_members(takeovers->fleet->gossip)->change_count;
    for (size_t i = 0; i < takeovers->waiting_count; i++) {
        const struct takeover_waiting waiting = takeovers->waiting[i];
        bool is_checked = all || waiting.has_job;
        if (takeovers->self->now_ms < waiting.until_ms && (!is_checked || is_early(takeovers, &waiting)))
            takeovers->waiting[kept++] = waiting;
        else
            ready[count++] = waiting;
    }
    takeovers->waiting_count = kept;
    for (size_t i = 0; i < count;)
        i += answer_together(takeovers, ready + i, count - i);
}

// --- query results ---

static struct takeover_answer *find_query(struct takeovers *takeovers, uint64_t query,
                                          struct takeover_query *ret_query)
{
    for (size_t i = 0; i < takeovers->count; i++) {
        struct takeover_answer *answer = takeovers->answers[i];
        if (query < answer->first_query || query - answer->first_query >= answer->query_count)
            continue;
        *ret_query = answer->queries[query - answer->first_query];
        return answer;
    }
    return NULL;
}

// Returns true if a record fits into this node's takeover reply. A job whose records do not fit is normally
// left out and requested again. The first job in the reply is never left out, or a job with many records
// could never be taken over; it gets 50% extra space instead. Its records beyond that are dropped, so their
// due times may run again.
static bool fits_in_reply(struct takeover_answer *answer, const struct takeover_query *query, size_t size)
{
    bool is_first = query->item == answer->queries[0].item;
    if (answer->records_size + size <=
        TAKEOVER_ANSWER_SIZE_MAX + (is_first ? TAKEOVER_ANSWER_SIZE_MAX / 2 : 0))
        return true;
    answer->items[query->item].is_omitted = !is_first;
    return false;
}

static void add_record(struct takeover_answer *answer, const struct event_row *row)
{
    struct takeover_record *record = base_alloc(1, sizeof *record);
    record->id = row->record;
    buffer_add(&record->envelope, row->envelope.data, row->envelope.size);
    tree_add(&answer->records, &record->node, &record->id);
    answer->records_size += row->envelope.size;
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
           hash_is_zero(&row->is.claim.occurrence.cause) &&
           is_within(&claimed, request->open, request->open_count);
}

bool takeover_row(struct takeovers *takeovers, uint64_t number, const struct event_row *row)
{
    struct takeover_query query;
    struct takeover_answer *answer = find_query(takeovers, number, &query);
    if (!answer)
        return false;
    size_t size = row->envelope.size;
    assert(answer->unfinished > 0);
    // Leave out records of finished runs that the node taking over wrote itself. Its unfinished claims are
    // still sent, since its disk may have lost them.
    bool is_from_candidate = query.is_history && node_id_equal(&row->signer, &answer->to);
    bool is_too_much = query.is_history && answer->history_size + size > TAKEOVER_HISTORY_SIZE_MAX;
    if (!size || is_from_candidate || is_too_much || tree_find(&answer->records, &row->record) ||
        candidate_has(takeovers, answer, &answer->items[query.item].request, row) ||
        !fits_in_reply(answer, &query, size))
        return true;
    if (query.is_history)
        answer->history_size += size;
    add_record(answer, row);
    return true;
}

static bool send_records(struct takeovers *takeovers, const struct takeover_answer *answer)
{
    size_t count = 0;
    AUTO_FREE struct bytes *envelopes = base_alloc(answer->records.count + 1, sizeof *envelopes);
    for (const struct takeover_record *record = tree_find_first(&answer->records); record;
         record = tree_find_after(&answer->records, &record->id))
        envelopes[count++] = buffer_view(&record->envelope);
    return replication_send(takeovers->ledger, &answer->to, envelopes, count);
}

// Contents of a takeover reply under construction.
struct reply {
    struct message_promise_job *jobs; // owned
    struct message_cursor *cursors;   // owned
    struct run_id *running;           // owned
    size_t job_count, cursor_count, running_count;
};

// Returns the time up to which this node's takeover reply reports a trigger's due times as handled. If our
// disk has failed, no other node may know our newest claims. The time is then moved back to before the claims
// whose runs have not started, so that the new owner does not skip those due times. A node that does have the
// claims still honours them.
static int64_t decided_ms(const struct takeovers *takeovers, const struct job *job,
                          const struct trigger_state *state)
{
    int64_t decided_ms = state->cursor.decided_ms;
    for (size_t i = job->attempts.count; takeovers->self->storage == EVENT_STORAGE_FAILED && i-- > 0;) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (due->key.trigger != state->trigger || due->key.schedule_version != job->spec.schedule_version)
            continue;
        if (due->status != LEDGER_OPEN || takeover_is_running_here(takeovers, due))
            break;
        decided_ms = MIN_OF(decided_ms, due->key.due_ms - 1);
    }
    return decided_ms;
}

static void add_cursors(const struct takeovers *takeovers, struct reply *reply,
                        struct message_promise_job *entry, const struct job *job, int64_t after_ms)
{
    entry->cursors = &reply->cursors[reply->cursor_count];
    for (size_t i = 0; i < job->trigger_count && entry->cursor_count < LIMIT_TRIGGER_COUNT_MAX; i++) {
        const struct message_cursor cursor = {.schedule_version = job->spec.schedule_version,
                                              .trigger = job->triggers[i].trigger,
                                              .decided_ms = decided_ms(takeovers, job, &job->triggers[i])};
        if (cursor.decided_ms > after_ms)
            entry->cursors[entry->cursor_count++] = cursor;
    }
    reply->cursor_count += entry->cursor_count;
}

static void add_running(const struct takeovers *takeovers, struct reply *reply,
                        struct message_promise_job *entry)
{
    struct run_id *running = &reply->running[reply->running_count];
    entry->running = running;
    for (size_t i = 0; i < takeovers->runs->count && reply->running_count < LIMIT_RUNNING_COUNT_MAX; i++) {
        const struct run *run = takeovers->runs->items[i];
        if (strcmp(run->job, entry->job) != 0)
            continue;
        running[entry->running_count++] = run->id;
        reply->running_count++;
    }
}

static void add_item(struct takeovers *takeovers, struct reply *reply, const struct takeover_answer *answer,
                     const struct takeover_item *item)
{
    const struct job *job = jobs_find(takeovers->jobs, item->request.job);
    struct message_promise_job *entry = &reply->jobs[reply->job_count++];
    *entry = reply_to(&item->request,
                      &(struct ledger_epoch){.number = item->request.epoch_number, .node = answer->to});
    entry->previous_owner = item->previous_owner;
    if (job && job->incarnation == item->request.incarnation)
        add_cursors(takeovers, reply, entry, job, item->request.decided_ms);
    add_running(takeovers, reply, entry);
}

// Sends the node that is taking over the collected records and then the reply itself. Both go over the same
// link in order, so once that node has the reply, it has all the records too.
static void send_reply(struct takeovers *takeovers, const struct takeover_answer *answer)
{
    struct reply reply = {.jobs = base_alloc(answer->item_count, sizeof *reply.jobs),
                          .cursors =
                              base_alloc(answer->item_count * LIMIT_TRIGGER_COUNT_MAX, sizeof *reply.cursors),
                          .running = base_resize(NULL, LIMIT_RUNNING_COUNT_MAX, sizeof *reply.running)};
    for (size_t i = 0; i < answer->item_count; i++)
        if (!answer->items[i].is_omitted)
            add_item(takeovers, &reply, answer, &answer->items[i]);
    // Also send the records that our failed disk could not store, as they may exist nowhere else
    if (takeovers->self->storage == EVENT_STORAGE_FAILED)
        replication_send_all(takeovers->ledger, &answer->to);
    if (send_records(takeovers, answer))
        send_promises(takeovers, &answer->to, reply.jobs, reply.job_count);
    free(reply.jobs);
    free(reply.cursors);
    free(reply.running);
}

// Returns true if this node may send its takeover reply: the epochs that the reply acknowledges are on disk,
// or the disk has failed. Replying with a failed disk is safe, because this node claims nothing more until it
// restarts, and must then do a takeover first. Not replying would block the requester until this node is
// declared dead.
static bool is_promised(const struct takeovers *takeovers, const struct takeover_answer *answer)
{
    return answer->ticket <= takeovers->self->settled_ticket ||
           takeovers->self->storage == EVENT_STORAGE_FAILED;
}

void takeover_settled(struct takeovers *takeovers)
{
    for (size_t i = takeovers->count; i-- > 0;) {
        struct takeover_answer *answer = takeovers->answers[i];
        if (answer->unfinished || !is_promised(takeovers, answer))
            continue;
        takeovers->answers[i] = takeovers->answers[--takeovers->count];
        send_reply(takeovers, answer);
        answer_free(answer);
    }
}

bool takeover_rows_done(struct takeovers *takeovers, uint64_t number)
{
    struct takeover_query query;
    struct takeover_answer *answer = find_query(takeovers, number, &query);
    if (!answer)
        return false;
    answer->unfinished--;
    takeover_settled(takeovers);
    return true;
}
