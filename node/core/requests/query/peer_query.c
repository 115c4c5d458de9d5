#include "node/core/requests/query/peer_query.h"

#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/runner_feed.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/socket_budget.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/causes/backlog.h"
#include "node/core/jobs/job/alert_policy.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/lost_requests.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/job/worker_scope.h"
#include "node/core/jobs/run/coalesce_results.h"
#include "node/core/jobs/run/ledger_flush.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/query/query_targets.h"
#include "node/core/scheduling/alerts/health_check.h"
#include "node/core/scheduling/alerts/worker_health.h"
#include "node/core/scheduling/scheduler/queue_view.h"
#include "proto/local/control_protocol.h"
#include "proto/local/runner_frame.h"
#include "proto/reason/reason.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

// A client's query for more runs than this reads the disk before it asks the peers, whose copies of the same
// records then need no signature check, or are not sent at all.
enum { PARALLEL_LIMIT_MAX = BOUND(64, 4) };

static void drop_held(struct peer_query_incoming *incoming)
{
    for (size_t i = 0; i < incoming->held_count; i++)
        free((void *)(uintptr_t)incoming->held[i].data);
    for (size_t i = 0; i < incoming->entry_count; i++)
        free((void *)(uintptr_t)incoming->entries[i].what);
    incoming->held_count = incoming->entry_count = incoming->held_size = 0;
    buffer_deinit(&incoming->claims);
}

static void incoming_deinit(struct peer_query_incoming *incoming)
{
    drop_held(incoming);
    free(incoming->held);
    free(incoming->entries);
    free(incoming->live);
}

void peer_query_deinit(struct ingest *ingest)
{
    for (size_t i = 0; i < ingest->query_count; i++)
        incoming_deinit(&ingest->queries[i]);
    free(ingest->queries);
}

bool peer_query_may_ask(const struct ingest *ingest, const char *name)
{
    if (!fleet_is_worker(ingest->fleet, &ingest->self->id))
        return true;
    const struct job *job = jobs_find(ingest->jobs, name);
    return job && job->row && owner_is_replica(ingest->jobs, job);
}

// Finds the single node to query for a job's latest result. Returns false if all nodes must be queried.
static bool find_owner(struct ingest *ingest, const struct answer *answer, struct node_id *ret_owner)
{
    struct owner_rank rank;
    const struct job *job = answer->owner_only ? jobs_find(ingest->jobs, answer->job) : NULL;
    if (!job || job->spec.is_per_node)
        return false;
    owner_rank(ingest->jobs, job, NULL, 0, &rank);
    *ret_owner = rank.count ? rank.nodes[0] : ingest->self->id;
    return true;
}

// The message type that asks a peer to run each kind of database query.
static const enum message_type HISTORY_TYPES[] = {
    [EFFECT_QUERY_RUNS] = MESSAGE_QUERY_RUNS,
    [EFFECT_QUERY_RUN] = MESSAGE_QUERY_RUN,
    [EFFECT_QUERY_DUE] = MESSAGE_QUERY_DUE,
    [EFFECT_QUERY_SEGMENTS] = MESSAGE_QUERY_OUTPUT,
    [EFFECT_QUERY_EVENT_LOG] = MESSAGE_QUERY_EVENT_LOG,
    [EFFECT_QUERY_CAUSE] = MESSAGE_QUERY_CAUSE,
};

static bool looks_for_runs(enum effect_query_kind kind)
{
    return kind == EFFECT_QUERY_RUNS || kind == EFFECT_QUERY_RUN || kind == EFFECT_QUERY_DUE;
}

// Sends the query to the nodes in `only`, or if there are none, to those that may know something.
static void query_peers(struct ingest *ingest, struct answer *answer, const struct message_query *message,
                        const struct node_id *only, size_t only_count)
{
    if (answer->local)
        return;
    if (!answer->is_about_own_tasks &&
        !peer_query_may_ask(ingest, message->job[0] ? message->job : answer->job)) {
        answer->is_own_only = true;
        return;
    }
    const bool is_about_state = message->type == MESSAGE_QUERY_STATUS ||
                                message->type == MESSAGE_QUERY_QUEUE ||
                                message->type == MESSAGE_QUERY_PREFLIGHT;
    if (is_about_state && fleet_is_worker(ingest->fleet, &ingest->self->id))
        return; // the job is pinned to this node, which knows its state best
    targets_query(ingest, answer, message, only, only_count);
}

static struct message_query message_of(const struct answer *answer, const struct effect_query *query)
{
    assert(query->kind < COUNT_OF(HISTORY_TYPES));
    struct message_query message = {.type = HISTORY_TYPES[query->kind],
                                    .number = query->query,
                                    .run = query->run,
                                    .cause = query->cause,
                                    .target = query->target,
                                    .first_segment = query->from,
                                    .since_ms = query->since_ms,
                                    .until_ms = query->until_ms,
                                    .limit = query->limit,
                                    .filter = query->filter,
                                    .chain = query->chain,
                                    .known_digest = query->known_digest,
                                    .subscribes = !hash_is_zero(&answer->topic),
                                    .failed = query->failed};
    snprintf(message.job, sizeof message.job, "%s", query->job);
    memcpy(message.run_prefix, query->run_prefix, sizeof message.run_prefix);
    return message;
}

// Sends a disk query to the peers as well.
static void forward_query(struct ingest *ingest, struct answer *answer, const struct effect_query *query)
{
    const struct message_query message = message_of(answer, query);
    const struct job *job =
        answer->replicas || answer->only_replicas ? jobs_find(ingest->jobs, answer->job) : NULL;
    struct owner_rank replicas = {0};
    if (job && job->row && (!job->spec.is_per_node || answer->only_replicas))
        owner_rank(ingest->jobs, job, NULL, 0, &replicas);
    query_peers(ingest, answer, &message, replicas.nodes, replicas.count);
}

static void query_disk(struct ingest *ingest, const struct effect_query *query, struct disk_read read)
{
    // Write the run results that are still buffered in memory, so that the query sees every finished run.
    coalesce_write_all(ingest->runs);
    ledger_flush(ingest->runs);
    disk_read_start(ingest->self, query, read);
}

// Appends the local runs of `job` ("" for all) that have started and have no result yet. Call when a disk
// query is submitted: a run that ends while the disk is being read would otherwise seem never to have
// started.
static void add_live_runs(const struct ingest *ingest, const char *job, struct answer_live_run **live,
                          size_t *count)
{
    const size_t known = *count;
    *live = base_resize(*live, known + ingest->runs->count + 1, sizeof **live);
    for (size_t i = 0; i < ingest->runs->count && *count < LIMIT_RUNNING_COUNT_MAX; i++) {
        const struct run *run = ingest->runs->items[i];
        bool has_started = run->progress.state == ATTEMPT_RUNNING ||
                           (run->progress.state == ATTEMPT_ENDED && run->started_ms);
        if (has_started && (!job[0] || strcmp(job, run->job) == 0) && !FIND_BY(*live, known, run, &run->id))
            (*live)[(*count)++] = (struct answer_live_run){run->id, run->started_ms, ingest->self->id};
    }
}

// Returns true if the disk is to be read first; see PARALLEL_LIMIT_MAX. Among many workers, even one run may
// have thousands of records, and a subscriber asks for the same ones repeatedly.
static bool may_be_large(const struct ingest *ingest, const struct answer *answer,
                         const struct effect_query *query)
{
    if (query->kind == EFFECT_QUERY_RUNS && query->limit > PARALLEL_LIMIT_MAX && !answer->on_done)
        return true;
    return (looks_for_runs(query->kind) || query->kind == EFFECT_QUERY_CAUSE) &&
           (!hash_is_zero(&answer->topic) || worker_are_many(ingest->jobs, NULL));
}

static void begin_query(struct ingest *ingest, struct answer *answer, struct effect_query *query)
{
    answer_begin_query(ingest->answers, answer);
    query->query = answer->query;
    answer->topic = (struct hash){0};
    if (!answer->follow || answer->kind == CONTROL_PUT ||
        (answer->kind == CONTROL_LOGS && query->kind != EFFECT_QUERY_SEGMENTS))
        return;
    answer->topic = topics_of_query(query);
    topics_subscribe(ingest->answers, answer, TOPICS_LIFE_MS);
}

void peer_query_fleet(struct ingest *ingest, struct answer *answer, struct effect_query *query)
{
    begin_query(ingest, answer, query);
    answer->waiting = 1;
    answer->is_seeking = query->filter.kind != RUN_FILTER_NONE;
    // A request is incomplete if any of its queries was, unless it starts over or keeps its own account
    if (answer->kind == CONTROL_WAIT || answer->counter ||
        (answer->kind == CONTROL_LOGS && !answer->search.filter.kind))
        answer->unreachable_count = 0;
    answer->live_count = 0;
    if (answer->kind == CONTROL_LOGS && looks_for_runs(query->kind))
        add_live_runs(ingest, query->job, &answer->live, &answer->live_count);
    query->wants_end = looks_for_runs(query->kind) && answer->kind != CONTROL_BACKUP;
    query_disk(ingest, query, ingest->answers->read);
    if (!answer->counter && may_be_large(ingest, answer, query))
        answer->deferred = base_copy(query, sizeof *query);
    else if (!answer->local)
        forward_query(ingest, answer, query);
}

void peer_query_disk_done(struct ingest *ingest, struct answer *answer)
{
    AUTO_FREE struct effect_query *query = answer->deferred;
    answer->deferred = NULL;
    if (query && !answer->local)
        forward_query(ingest, answer, query);
}

void peer_query_others(struct ingest *ingest, struct answer *answer, struct effect_query *query)
{
    begin_query(ingest, answer, query);
    answer->unreachable_count = answer->live_count = 0;
    forward_query(ingest, answer, query);
    if (!answer->waiting)
        answer->query = 0;
}

void peer_query_state(struct ingest *ingest, struct answer *answer, struct message_query message,
                      const struct node_id *nodes, size_t count)
{
    message.number = answer->query;
    memcpy(message.job, answer->job, sizeof message.job);
    query_peers(ingest, answer, &message, nodes, count);
}

void peer_query_latest(struct ingest *ingest, struct answer *answer)
{
    const struct message_query message = {.type = MESSAGE_QUERY_STATUS, .failed = answer->failed};
    struct node_id owner = {};
    peer_query_state(ingest, answer, message, &owner, find_owner(ingest, answer, &owner));
}

bool peer_query_node(struct ingest *ingest, struct answer *answer, struct effect_query *query,
                     const struct node_id *node)
{
    begin_query(ingest, answer, query);
    if (node_id_equal(node, &ingest->self->id)) {
        answer->waiting = 1;
        query_disk(ingest, query, ingest->answers->read);
    } else {
        const struct message_query message = message_of(answer, query);
        query_peers(ingest, answer, &message, node, 1);
    }
    if (!answer->waiting)
        answer->query = 0;
    return answer->waiting > 0;
}

// --- answering peers ---

static void send_reply(struct ingest *ingest, const struct peer_query_incoming *incoming,
                       struct message_reply *reply)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    reply->number = incoming->number;
    message_reply_encode(reply, &body);
    links_send_reply(ingest->net, &incoming->from, buffer_view(&body));
}

// Returns true if a reply to a status query must include the summary. For `katydid status`, a healthy job is
// included only if it is retrying or has had trouble lately, because a replica may not know yet that the
// trouble is over.
static bool is_worth_reporting(const struct ingest *ingest, const struct message_query *message,
                               const struct health_summary *summary)
{
    if (health_is_bad(summary->state) || summary->state == HEALTH_UNKNOWN)
        return summary->state != HEALTH_UNKNOWN;
    if (!message->failed)
        return summary->last_ms || summary->retry_ms;
    return summary->retry_ms || summary->bad_ms > ingest->self->wall_ms - ALERT_REMINDER_MS;
}

static void add_latest(struct ingest *ingest, const struct peer_query_incoming *incoming,
                       struct message_reply *reply, struct message_health health)
{
    const bool has_problem = health.problem[0];
    reply->latest[reply->latest_count] = health;
    reply->latest[reply->latest_count++].problem = has_problem ? health.problem : "";
    if (reply->latest_count < PEER_QUERY_LATEST_COUNT && !has_problem)
        return; // a message has room for one problem text only
    send_reply(ingest, incoming, reply);
    reply->latest_count = 0;
}

// Adds the job's dropped requests as a report without a state, because they do not affect its health.
static void add_lost_requests(struct ingest *ingest, const struct peer_query_incoming *incoming,
                              struct message_reply *reply, const struct job *job)
{
    const struct reason finding = lost_finding(ingest->jobs, job, UINT64_MAX);
    struct message_health health = health_check_message(job, &(struct health_summary){0});
    health.problem = finding.packed;
    if (finding.packed[0])
        add_latest(ingest, incoming, reply, health);
}

// Sends node `to` the health of the jobs that this node knows about, in as few messages as possible.
static void reply_latest(struct ingest *ingest, const struct node_id *to, const struct message_query *message)
{
    AUTO_FREE struct message_health *latest = base_alloc(PEER_QUERY_LATEST_COUNT, sizeof *latest);
    struct message_reply reply = {.latest = latest};
    const struct peer_query_incoming incoming = {.from = *to, .number = message->number};
    const bool speaks_for_workers = worker_are_many(ingest->jobs, NULL);
    JOBS_FOR_EACH (i, ingest->jobs) {
        const struct job *job = ingest->jobs->items[i];
        struct health_check check;
        struct message_health health;
        if (message->job[0] && strcmp(message->job, job->name) != 0)
            continue;
        if (speaks_for_workers && worker_health_get_status(ingest->schedule, job, message->failed, &health))
            add_latest(ingest, &incoming, &reply, health);
        if (message->failed && job->lost)
            add_lost_requests(ingest, &incoming, &reply, job);
        if ((message->failed && jobs_is_quiet(ingest->jobs, job)) || !job->row ||
            !worker_may_speak(ingest->jobs, &ingest->self->id, MESSAGE_REPLY, job->name))
            continue;
        health_check_job(ingest->schedule, job, HEALTH_FOR_PEER, &check);
        if (!health_is_bad(check.summary.state))
            check.problem = outliers_finding(ingest->jobs, job);
        if ((job->spec.is_paused && !backlog_is_responsible(job)) ||
            !(check.problem.packed[0] || is_worth_reporting(ingest, message, &check.summary)))
            continue;
        health = health_check_message(job, &check.summary);
        health.problem = check.problem.packed;
        add_latest(ingest, &incoming, &reply, health);
    }
    struct node_id referrals[MESSAGE_REFERRAL_MAX];
    targets_refer(ingest, message->job, true, referrals, &reply);
    const struct job *named = jobs_find(ingest->jobs, message->job);
    CLEANUP(buffer_deinit) struct buffer activity = {0};
    if (named && jobs_find_stream(named))
        stream_activity_encode(&jobs_find_stream(named)->activity, &activity);
    reply.counts = buffer_view(&activity);
    reply.done = true;
    reply.overload =
        socket_overload(ingest->net) | (ingest->self->policy_problem.packed[0] ? MESSAGE_LACKS_POLICY : 0);
    send_reply(ingest, &incoming, &reply);
}

// Passes a peer's request for a preflight check (could this job run here?) to the local runner, because only
// the runner can see the machine's files and users. The runner checks only signed definitions. The frame
// carries the id of the requesting node, so this process need not remember the request.
static void reply_preflight(struct ingest *ingest, const struct node_id *to,
                            const struct message_query *message)
{
    const struct job *job = jobs_find(ingest->jobs, message->job);
    const struct frame frame = {.kind = FRAME_PREFLIGHT,
                                .preflight = {message->definition, *to, message->number}};
    if (!ingest->self->is_ready || !job || !job->row || job->spec.is_paused ||
        !hash_equal(&job->spec.definition_id, &message->definition) ||
        !jobs_runs_on(ingest->jobs, job, &ingest->self->id)) {
        peer_query_preflight_done(ingest, &frame);
        return;
    }
    runner_feed_record(ingest->self, &job->spec.definition_id);
    outbox_frame(&ingest->self->outbox, &frame);
}

void peer_query_preflight_done(struct ingest *ingest, const struct frame *frame)
{
    const struct peer_query_incoming incoming = {.from = frame->preflight.requester,
                                                 .number = frame->preflight.number};
    send_reply(ingest, &incoming, &(struct message_reply){.done = true, .preflight_problem = frame->reason});
}

// Buffers an encoded reply, or drops it if the message is full.
static void hold_reply(void *context, struct control_reply *reply)
{
    struct peer_query_incoming *incoming = context;
    struct buffer encoded = {0};
    control_reply_encode(reply, &encoded);
    incoming->held_size += encoded.size;
    if (incoming->held_size <= PEER_QUERY_HELD_SIZE && incoming->held_count < MESSAGE_LIST_MAX)
        *APPEND(incoming->held, incoming->held_count, incoming->held_capacity) = buffer_view(&encoded);
    else
        buffer_deinit(&encoded);
}

static void reply_queue(struct ingest *ingest, const struct node_id *to, const struct message_query *message)
{
    CLEANUP(incoming_deinit) struct peer_query_incoming incoming = {.from = *to, .number = message->number};
    queue_view_list(ingest->schedule,
                    &(struct queue_view){message->job, message->limit, hold_reply, &incoming});
    send_reply(ingest, &incoming,
               &(struct message_reply){.done = true, .queue = {incoming.held, incoming.held_count}});
}

static void reply_metrics(struct ingest *ingest, const struct node_id *to,
                          const struct message_query *message)
{
    const struct peer_query_incoming incoming = {.from = *to, .number = message->number};
    struct message_reply reply = {.done = true};
    node_metrics_page(ingest, message->wants_jobs ? message->after_job : NULL, &reply.metrics);
    reply.latest = reply.metrics.workers.items;
    reply.latest_count = reply.metrics.workers.count;
    send_reply(ingest, &incoming, &reply);
    node_metrics_page_deinit(&reply.metrics);
}

// Returns false if the requester is a worker, which gets nothing but the signed records of its own tasks.
static bool is_shown_all(const struct ingest *ingest, const struct peer_query_incoming *incoming)
{
    return worker_rule_to(ingest->fleet, &incoming->from, MESSAGE_REPLY) == WORKER_ALLOWED;
}

static disk_row_callback on_row;
static disk_done_callback on_rows_done;

// Starts the database query that a peer has requested. Its callbacks send the results back.
static void query_history(struct ingest *ingest, const struct node_id *from,
                          const struct message_query *message)
{
    enum effect_query_kind kind = 0;
    while (HISTORY_TYPES[kind] != message->type)
        kind++;
    struct peer_query_incoming *incoming =
        APPEND(ingest->queries, ingest->query_count, ingest->query_capacity);
    *incoming = (struct peer_query_incoming){
        .from = *from, .number = message->number, .query = ++ingest->self->last_id};
    incoming->wants_executors = kind != EFFECT_QUERY_CAUSE;
    incoming->is_barrier = kind == EFFECT_QUERY_CAUSE && hash_is_zero(&message->cause);
    memcpy(incoming->job, message->job, sizeof incoming->job);
    struct effect_query query = {.query = incoming->query,
                                 .kind = kind,
                                 .job = incoming->job,
                                 .run = message->run,
                                 .cause = message->cause,
                                 .target = message->target,
                                 .from = message->first_segment,
                                 .since_ms = message->since_ms,
                                 .until_ms = message->until_ms,
                                 .limit = message->limit,
                                 .failed = message->failed,
                                 .wants_end = looks_for_runs(kind)};
    if (is_shown_all(ingest, incoming)) {
        query.filter = message->filter;
        query.chain = message->chain;
        query.known_digest = message->known_digest;
    }
    if (message->subscribes && links_may_send(ingest->net, from, MESSAGE_CAUSE_CHANGED))
        topics_subscribe_node(ingest->answers, from, topics_of_query(&query));
    memcpy(query.run_prefix, message->run_prefix, sizeof query.run_prefix);
    add_live_runs(ingest, incoming->job, &incoming->live, &incoming->live_count);
    query_disk(ingest, &query,
               (struct disk_read){on_row, on_rows_done, .context = ingest, .on_failure = DISK_READ_FORWARD});
}

bool peer_query_received(struct ingest *ingest, const struct node_id *from, enum message_type type,
                         struct bytes body)
{
    struct message_query query;
    if (message_query_decode(type, body, &query))
        return false;
    if (type == MESSAGE_QUERY_STATUS)
        reply_latest(ingest, from, &query);
    else if (type == MESSAGE_QUERY_QUEUE)
        reply_queue(ingest, from, &query);
    else if (type == MESSAGE_QUERY_PREFLIGHT)
        reply_preflight(ingest, from, &query);
    else if (type == MESSAGE_QUERY_METRICS)
        reply_metrics(ingest, from, &query);
    else
        query_history(ingest, from, &query);
    return true;
}

bool peer_query_is_busy(const struct ingest *ingest, const struct node_id *from)
{
    size_t count = 0;
    for (size_t i = 0; i < ingest->query_count; i++)
        count += node_id_equal(&ingest->queries[i].from, from);
    return count >= PEER_QUERY_OF_NODE_MAX;
}

static struct peer_query_incoming *find_incoming(struct ingest *ingest, uint64_t query)
{
    return FIND_BY(ingest->queries, ingest->query_count, query, &query);
}

static void flush_held(struct ingest *ingest, struct peer_query_incoming *incoming)
{
    struct message_reply reply = {.envelopes = {incoming->held, incoming->held_count},
                                  .counts = buffer_view(&incoming->claims),
                                  .log_entries = incoming->entries,
                                  .log_entry_count = incoming->entry_count};
    if (incoming->held_count || incoming->entry_count)
        send_reply(ingest, incoming, &reply);
    drop_held(incoming);
}

static void reserve_space(struct ingest *ingest, struct peer_query_incoming *incoming, size_t size)
{
    size_t count = incoming->held_count + incoming->entry_count;
    if (count == MESSAGE_LIST_MAX || (count && incoming->held_size + size > PEER_QUERY_HELD_SIZE))
        flush_held(ingest, incoming);
    incoming->held_size += size;
}

// Adds the signed record that a database row came from to the reply for the peer. One record can yield
// several consecutive rows, so the record is skipped if it was just added.
static void hold_record(struct ingest *ingest, struct peer_query_incoming *incoming,
                        const struct event_row *row)
{
    if (!incoming->held_count || !hash_equal(&incoming->last, &row->record)) {
        if (!worker_may_read(ingest->jobs, &incoming->from, MESSAGE_REPLY, row->envelope))
            return;
        sync_prove_signer(ingest->net, &incoming->from, row->envelope, &incoming->signer);
        reserve_space(ingest, incoming, row->envelope.size);
        *APPEND(incoming->held, incoming->held_count, incoming->held_capacity) =
            bytes_of(base_copy(row->envelope.data, row->envelope.size), row->envelope.size);
        incoming->last = row->record;
    }
    if (row->kind == EVENT_ROW_CLAIM) {
        buffer_add_u16(&incoming->claims, (uint16_t)(incoming->held_count - 1));
        buffer_add_u16(&incoming->claims, (uint16_t)row->index);
        incoming->held_size += 2 * sizeof(uint16_t);
    }
}

// Buffers an event-log entry if this node wrote it.
static void hold_log_entry(struct ingest *ingest, struct peer_query_incoming *incoming,
                           const struct event_log_entry *entry)
{
    if (!node_id_equal(&entry->node, &ingest->self->id) || !is_shown_all(ingest, incoming) ||
        (entry->job[0] && !worker_may_speak(ingest->jobs, &entry->node, MESSAGE_REPLY, entry->job)))
        return;
    reserve_space(ingest, incoming, sizeof(struct message_log_entry) + strlen(entry->what));
    struct message_log_entry *kept =
        APPEND(incoming->entries, incoming->entry_count, incoming->entry_capacity);
    *kept = (struct message_log_entry){.occurrence = entry->occurrence,
                                       .stamp = entry->stamp,
                                       .node = entry->node,
                                       .what = base_copy_text(entry->what)};
    memcpy(kept->job, entry->job, sizeof kept->job);
}

static void on_row(const struct disk_read *read, const struct event_row *row)
{
    struct ingest *ingest = read->context;
    struct peer_query_incoming *incoming = find_incoming(ingest, read->id);
    if (row->kind == EVENT_ROW_LOG_ENTRY)
        hold_log_entry(ingest, incoming, &row->is.log_entry);
    else if (row->kind != EVENT_ROW_LIST)
        hold_record(ingest, incoming, row);
    else if (row->index == HISTORY_SEEK_ROW)
        send_reply(ingest, incoming, &(struct message_reply){.counts = row->is.list});
    else if (is_shown_all(ingest, incoming))
        send_reply(ingest, incoming, &(struct message_reply){.history_end = row->is.list});
}

static void on_rows_done(const struct disk_read *read)
{
    struct ingest *ingest = read->context;
    struct peer_query_incoming *incoming = find_incoming(ingest, read->id);
    flush_held(ingest, incoming);
    struct run_id live[LIMIT_RUNNING_COUNT_MAX];
    int64_t started_ms[LIMIT_RUNNING_COUNT_MAX];
    struct node_id offline[MESSAGE_OFFLINE_MAX], referrals[MESSAGE_REFERRAL_MAX];
    struct message_reply reply = {
        .done = true, .live = live, .live_started_ms = started_ms, .offline = offline};
    if (fleet_is_attached(ingest->fleet, &incoming->from)) {
        targets_refer_worker(ingest, incoming->job, &reply);
    } else {
        reply.offline_count = targets_find_offline(ingest, incoming->job, offline);
        targets_refer(ingest, incoming->job, incoming->wants_executors && is_shown_all(ingest, incoming),
                      referrals, &reply);
    }
    add_live_runs(ingest, incoming->job, &incoming->live, &incoming->live_count);
    for (; is_shown_all(ingest, incoming) && reply.live_count < incoming->live_count; reply.live_count++) {
        live[reply.live_count] = incoming->live[reply.live_count].run;
        started_ms[reply.live_count] = incoming->live[reply.live_count].started_ms;
    }
    // Without a reply, the requester times out and marks its result incomplete, or its records unconfirmed
    if (!read->has_failed && (!incoming->is_barrier || ingest->self->storage == EVENT_STORAGE_OK))
        send_reply(ingest, incoming, &reply);
    incoming_deinit(incoming);
    *incoming = ingest->queries[--ingest->query_count];
}
