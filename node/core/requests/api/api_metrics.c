// api_metrics.c - collects node metrics and job status from the whole fleet.
//
// Every node, including this one, is queried page by page (query/node_metrics.h), a few nodes per step. Node
// metrics are forwarded on arrival; job status is merged and listed at the end. Replies are unsigned, so they
// are used for display only.
#include "node/core/requests/api/api.h"

#include "crdt/directory_node.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/worker_scope.h"
#include "node/core/requests/api/rollout_reply.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/query/node_metrics.h"
#include "node/core/requests/query/peer_query.h"
#include "node/core/requests/query/query_window.h"
#include "proto/record/transient_job.h"

#include <stdio.h>
#include <string.h>

enum {
    STEP_QUERY_COUNT = BOUND(4, 1),   // nodes queried per event-loop step; each query may open a connection
    STEP_REPLY_COUNT = BOUND(128, 2), // rows per step when listing jobs and unresponsive nodes
    RETRY_MS = 10,                    // retry delay for a node that is waiting for its disk
    TIMEOUT_MS = 8000,                // overall timeout; Prometheus gives up after 10 s
    SKEW_MAX_MS = 60 * 1000,          // tolerated skew between trusted clocks
};

static bool is_self(const struct api *api, const struct node_id *id)
{
    return node_id_equal(id, &api->self->id);
}

static bool is_reachable(enum fleet_state state)
{
    return state == FLEET_ALIVE || state == FLEET_SUSPECT;
}

// Returns true if the node appears in the metrics. If several nodes had the same name, only the latest is
// listed.
static bool is_listed(const struct api *api, const struct directory_node *node)
{
    return directory_node_holds_name(node) && !fleet_is_obsolete(api->fleet, node) &&
           fleet_state_of(api->fleet, &node->id) != FLEET_LEFT;
}

void api_metrics(struct api *api, uint64_t client, const struct control_request *request)
{
    struct answer *answer = answer_new(api->answers, client, request);
    struct answer_metrics *metrics = &answer->metrics;
    metrics->has_jobs = !request->without_jobs;
    const bool is_named = request->node && request->node[0];
    metrics->spares_workers = !request->local && !is_named && worker_are_many(api->jobs, NULL);
    metrics->end_ms = api->self->now_ms + TIMEOUT_MS;
    for (const struct directory_node *node = NULL; (node = directory_next(&api->self->directory, node));) {
        bool is_own = is_self(api, &node->id);
        if (request->local || fleet_is_worker(api->fleet, &api->self->id) ? !is_own : !is_listed(api, node))
            continue;
        if (is_named && strcmp(request->node, node->name) != 0)
            continue;
        bool can_reply = is_own || is_reachable(fleet_state_of(api->fleet, &node->id));
        const bool is_unasked = can_reply && !is_own && node->is_attached && metrics->spares_workers;
        answer->targets.unasked_count += is_unasked;
        *APPEND(metrics->sources, metrics->source_count, metrics->source_capacity) =
            (struct answer_source){.node = node->id,
                                   .is_unasked = is_unasked,
                                   .query_ms = can_reply && !is_unasked ? api->self->now_ms : UINT64_MAX};
    }
    answer->stage = ANSWER_METRICS_QUERY;
    answer_begin_query(api->answers, answer);
    answer->waiting = 1; // count one extra pending reply, so that only api_metrics_more() can end the request
    answer_continue_at(api->answers, answer, api->self->now_ms);
}

// --- replies from nodes ---

// Returns a nonzero hash that identifies the job. Metrics are stored by job index, and this hash reveals when
// a new job has reused the index of a deleted one.
static uint32_t tag_of(const struct job *job)
{
    return (uint32_t)attempts_key_hash(job->name, job->incarnation, &(struct attempts_key){0}) | 1;
}

static struct answer_job_status *find_status(struct api *api, struct answer_metrics *metrics,
                                             const struct job *job)
{
    if (!metrics->statuses) {
        metrics->status_count = api->jobs->index_count;
        metrics->statuses = base_alloc(metrics->status_count, sizeof *metrics->statuses);
    }
    if (job->index >= metrics->status_count)
        return NULL;
    struct answer_job_status *entry = &metrics->statuses[job->index];
    const uint32_t tag = tag_of(job);
    if (entry->tag != tag)
        *entry = (struct answer_job_status){.tag = tag};
    return entry;
}

// Merges one node's report on a job into the job's metrics. Normally the latest success and the latest
// failure are kept. For a job that runs on every node, the failing nodes are counted, and the oldest of the
// nodes' latest successes is kept.
static void merge_report(struct api *api, struct answer_metrics *metrics, const struct message_health *report)
{
    const struct job *job = jobs_find_incarnation(api->jobs, report->job, report->incarnation);
    const struct health_summary *summary = &report->summary;
    bool is_plausible = MAX_OF(summary->good_ms, summary->bad_ms) <= api->self->wall_ms + SKEW_MAX_MS ||
                        !clock_is_sure(api->self);
    struct answer_job_status *entry = job && job->row && is_plausible ? find_status(api, metrics, job) : NULL;
    if (!entry)
        return;
    (void)health_merge(&entry->summary, summary, job->spec.is_per_node);
    if (!job->spec.is_per_node) {
        entry->good_ms = entry->summary.good_ms;
        entry->is_owed = health_is_bad(entry->summary.state) && entry->summary.is_outage;
        entry->failing_count = health_is_bad(entry->summary.state) && !entry->is_owed;
        return;
    }
    if (summary->state == HEALTH_UNKNOWN &&
        summary->offline_failed_count) // a replica that does not run the job
        return;
    const bool is_of_other_node = summary->state == HEALTH_OVERDUE && summary->is_outage;
    entry->is_owed |= is_of_other_node;
    uint32_t *count =
        health_is_bad(summary->state) && !is_of_other_node ? &entry->failing_count : &entry->healthy_count;
    if (*count < metrics->source_count)
        ++*count;
    if (summary->good_ms && (!entry->good_ms || summary->good_ms < entry->good_ms))
        entry->good_ms = summary->good_ms;
}

// Merges what a peer knows of the job on the workers that are not asked. Each replica speaks for all of them.
static void merge_workers(struct api *api, struct answer_metrics *metrics, struct message_health report)
{
    const struct job *job = jobs_find_incarnation(api->jobs, report.job, report.incarnation);
    struct answer_job_status *entry =
        job && job->row && job->spec.is_per_node ? find_status(api, metrics, job) : NULL;
    if (!entry) {
        merge_report(api, metrics, &report);
        return;
    }
    entry->failing_worker_count = MAX_OF(entry->failing_worker_count, report.summary.offline_failed_count);
    entry->workers_good_ms = MAX_OF(entry->workers_good_ms, report.summary.good_ms);
    report.summary.offline_failed_count = 0;
    (void)health_merge(&entry->summary, &report.summary, true);
}

// Sends a node's metrics to the client. Its name, state and version come from local membership data, not from
// its reply.
static void reply_metrics(struct api *api, const struct answer *answer, const struct answer_source *source,
                          const struct control_metrics *metrics)
{
    const struct directory_node *node = directory_find(&api->self->directory, &source->node);
    struct control_reply reply = {.kind = CONTROL_REPLY_METRICS, .is.metrics = *metrics};
    struct control_member member;
    char address[ADDRESS_TEXT_SIZE];
    if (!node)
        return;
    fleet_show_member(api->fleet, node, &member, address);
    reply.is.metrics.node = member.name;
    reply.is.metrics.state = member.state;
    reply.is.metrics.version = member.version;
    reply.is.metrics.answered = source->has_answered;
    reply.is.metrics.is_unasked = source->is_unasked;
    answer_reply(api->answers, answer->client, &reply);
}

// Schedules the request for a node's next page of metrics. If the node's reply made no progress through its
// list, the node is not queried again.
static void request_next_page(struct api *api, struct answer_source *source, const char *last_job)
{
    if (last_job[0] && strcmp(last_job, source->after) <= 0)
        return;
    if (last_job[0])
        memcpy(source->after, last_job, sizeof source->after);
    source->query_ms = api->self->now_ms + (last_job[0] ? 0 : RETRY_MS);
}

// Merges one page of a node's metrics. After an invalid page the node is not queried again and counts as not
// having answered.
static void handle_page(struct api *api, struct answer *answer, struct answer_source *source,
                        const struct message_metrics *page)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct control_reply last;
    const bool is_last = page->metrics.size != 0;
    const bool is_valid = page->jobs.count <= NODE_METRICS_JOB_COUNT &&
                          (!is_last || (!control_reply_decode(page->metrics, &arena, &last) &&
                                        last.kind == CONTROL_REPLY_METRICS));
    for (size_t i = 0; is_valid && answer->metrics.has_jobs && i < page->jobs.count; i++)
        if (worker_is_heard(api->jobs, &source->node, MESSAGE_REPLY, page->jobs.items[i].job))
            merge_report(api, &answer->metrics, &page->jobs.items[i]);
    for (size_t i = 0; is_valid && answer->metrics.spares_workers && i < page->workers.count; i++)
        merge_workers(api, &answer->metrics, page->workers.items[i]);
    source->has_answered = is_valid && is_last;
    if (source->has_answered)
        reply_metrics(api, answer, source, &last.is.metrics);
    else if (is_valid)
        request_next_page(api, source, page->last_job);
}

void api_metrics_received(struct api *api, struct answer *answer, const struct message_metrics *page,
                          const struct node_id *from)
{
    for (size_t i = 0; i < answer->metrics.source_count; i++)
        if (node_id_equal(&answer->metrics.sources[i].node, from))
            handle_page(api, answer, &answer->metrics.sources[i], page);
    answer_continue_at(api->answers, answer, api->self->now_ms);
}

// --- queries ---

// Requests the next page of metrics from one node. Shortly before the timeout, asks only for the node's own
// metrics and not for job status, which other nodes may already have supplied.
static void query_node(struct api *api, struct answer *answer, struct answer_source *source)
{
    bool is_late = api->self->now_ms + QUERY_TIMEOUT_MS >= answer->metrics.end_ms;
    const char *after = answer->metrics.has_jobs && !is_late ? source->after : NULL;
    if (answer->metrics.has_jobs && is_late)
        answer_unreachable(answer, fleet_node_name(api->fleet, &source->node));
    source->query_ms = UINT64_MAX;
    if (!is_self(api, &source->node)) {
        struct message_query query = {MESSAGE_QUERY_METRICS, answer->query, .wants_jobs = after != NULL};
        snprintf(query.after_job, sizeof query.after_job, "%s", after ? after : "");
        (void)query_window_add(api->ingest, answer, &source->node, &query);
        query_window_advance(api->ingest);
        return;
    }
    CLEANUP(node_metrics_page_deinit) struct message_metrics page = {0};
    node_metrics_page(api->ingest, after, &page);
    handle_page(api, answer, source, &page);
}

// Queries the nodes round-robin, so that a node with many pages cannot starve the others.
void api_metrics_more(struct api *api, struct answer *answer)
{
    struct answer_metrics *metrics = &answer->metrics;
    const uint64_t now_ms = api->self->now_ms;
    uint64_t next_ms = UINT64_MAX;
    for (size_t i = 0, sent = 0, first = metrics->next_source;
         now_ms < metrics->end_ms && i < metrics->source_count; i++) {
        struct answer_source *source = &metrics->sources[(first + i) % metrics->source_count];
        if (source->query_ms <= now_ms && sent < STEP_QUERY_COUNT) {
            query_node(api, answer, source);
            sent++;
            metrics->next_source = (first + i + 1) % metrics->source_count;
        }
        next_ms = MIN_OF(next_ms, source->query_ms);
    }
    answer_continue_at(api->answers, answer, MAX_OF(MIN_OF(next_ms, now_ms + RETRY_MS), now_ms));
    if (next_ms != UINT64_MAX || answer->waiting > 1)
        return;
    answer->query = 0;
    answer->job[0] = 0;
    answer->stage = ANSWER_METRICS_SEND;
    answer_continue_at(api->answers, answer, now_ms);
}

// --- final listing ---

// Adds the workers that were not asked to the status of a job that runs on every node. One without a report
// is healthy.
static void add_workers(struct api *api, struct answer_metrics *metrics, const struct job *job)
{
    size_t count = 0;
    for (const struct directory_node *node = NULL; (node = jobs_next_node(api->jobs, job, node));)
        count += node->is_attached && fleet_is_counted(api->fleet, &node->id);
    struct answer_job_status *entry = count ? find_status(api, metrics, job) : NULL;
    if (!entry)
        return;
    const uint32_t failing_count = (uint32_t)MIN_OF(count, (size_t)entry->failing_worker_count);
    entry->failing_count += failing_count;
    entry->healthy_count += (uint32_t)count - failing_count;
    if (entry->workers_good_ms && (!entry->good_ms || entry->workers_good_ms < entry->good_ms))
        entry->good_ms = entry->workers_good_ms;
}

static void reply_job_status(struct api *api, struct answer *answer, const struct job *job)
{
    struct answer_metrics *metrics = &answer->metrics;
    if (metrics->spares_workers && job->spec.is_per_node)
        add_workers(api, metrics, job);
    const struct answer_job_status *report =
        job->index < metrics->status_count ? &metrics->statuses[job->index] : NULL;
    struct control_reply reply = {.kind = CONTROL_REPLY_HEALTH,
                                  .is.health = {.job = job->name, .paused = job->spec.is_paused}};
    struct control_job_health *out = &reply.is.health;
    out->is_reported = report && report->tag == tag_of(job);
    CLEANUP(arena_deinit) struct arena arena = {0};
    out->rollout = rollout_reply_build(api->ingest->schedule, job, false, &arena);
    out->is_per_node = job->spec.is_per_node;
    out->offline_count = api_count_offline(api, job);
    if (out->is_reported) {
        out->healthy_count = report->healthy_count;
        // An offline node whose last task failed counts as failing instead of offline.
        const uint32_t failed_count =
            MIN_OF((uint32_t)report->summary.offline_failed_count, out->offline_count);
        const uint32_t owed_count = MAX_OF(out->offline_count, 1U) - failed_count;
        out->offline_count -= failed_count;
        out->failing_count = report->failing_count + failed_count;
        out->failing = out->failing_count + (report->is_owed ? owed_count : 0);
        out->last_success_ms = report->good_ms;
        out->last_failure_ms = report->summary.bad_ms;
        out->last_failure = (enum ledger_status)report->summary.status;
    }
    // The other replicas may not have the owner's latest failure, so they cannot say that the job is healthy.
    if (out->is_reported && !out->failing && api_job_is_unknown(api, answer, job))
        out->is_reported = false;
    if (out->is_reported || !answer->local)
        answer_reply(api->answers, answer->client, &reply);
}

// Sends the next batch of job status rows and saves the position in `answer->job`. Returns false if more
// remain.
static bool list_jobs(struct api *api, struct answer *answer)
{
    size_t at = jobs_count_up_to(api->jobs, answer->job);
    for (size_t end = MIN_OF(at + STEP_REPLY_COUNT, api->jobs->count); at < end; at++)
        if (api->jobs->items[at]->row && !transient_is_job(api->jobs->items[at]->name))
            reply_job_status(api, answer, api->jobs->items[at]);
    if (at < api->jobs->count)
        snprintf(answer->job, sizeof answer->job, "%s", api->jobs->items[at - 1]->name);
    return at == api->jobs->count;
}

void api_metrics_list(struct api *api, struct answer *answer)
{
    struct answer_metrics *metrics = &answer->metrics;
    for (size_t i = 0; metrics->source_count && i < STEP_REPLY_COUNT; i++) {
        const struct answer_source *source = &metrics->sources[--metrics->source_count];
        if (source->has_answered)
            continue;
        reply_metrics(api, answer, source, &(struct control_metrics){0});
        const bool is_spared = metrics->spares_workers && fleet_is_attached(api->fleet, &source->node);
        if (!is_spared || (!source->is_unasked && answer->unreachable_count < WORKER_ASKED_COUNT_MAX))
            answer_unreachable(answer, fleet_node_name(api->fleet, &source->node));
    }
    if (!metrics->source_count && (!metrics->has_jobs || list_jobs(api, answer)))
        answer_finish_anyway(api->answers, answer);
    else
        answer_continue_at(api->answers, answer, api->self->now_ms);
}
