#include "node/core/requests/query/node_metrics.h"

#include "node/core/effect.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/membership/voter_view.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/job_health.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/job/worker_scope.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/scheduling/alerts/health_check.h"
#include "node/core/scheduling/alerts/health_report.h"
#include "node/core/scheduling/alerts/worker_health.h"
#include "node/core/scheduling/scheduler/vote_wait.h"
#include "proto/record/transient_job.h"

#include <stdlib.h>
#include <string.h>

// --- disk usage ---

static void on_row(const struct disk_read *read, const struct event_row *row)
{
    struct ingest *ingest = read->context;
    struct node_metrics *report = &ingest->report;
    struct reader reader = {.rest = row->is.list};
    report->size_bytes = reader_u64(&reader);
    report->size_max_bytes = reader_u64(&reader);
    report->free_bytes = reader_u64(&reader);
}

static void on_rows_done(const struct disk_read *read)
{
    struct ingest *ingest = read->context;
    ingest->report.query = 0;
    ingest->report.received_ms = ingest->self->now_ms;
}

static bool load_disk_usage(struct ingest *ingest)
{
    struct node_metrics *report = &ingest->report;
    struct self *self = ingest->self;
    if (report->received_ms && self->now_ms < report->received_ms + NODE_METRICS_SPACE_MS)
        return true;
    if (!report->query) {
        report->queried_ms = self->now_ms;
        report->query = disk_read_start(self, &(struct effect_query){.kind = EFFECT_QUERY_SPACE},
                                        (struct disk_read){on_row, on_rows_done, .context = ingest});
    }
    return self->now_ms >= report->queried_ms + NODE_METRICS_SPACE_LATE_MS;
}

// --- node metrics ---

static struct control_metrics node_metrics(const struct ingest *ingest)
{
    const struct self *self = ingest->self;
    const struct queue *queue = &ingest->jobs->queue;
    struct control_status status = {0};
    uint32_t owned_count = 0;
    struct voter_view view;
    voter_view_get(ingest->fleet, &view);
    fleet_count_members(ingest->fleet, &status);
    for (size_t i = 0; i < ingest->jobs->count; i++)
        owned_count += ingest->jobs->items[i]->ownership.role == OWNER_STATE_OWNER &&
                       !transient_is_job(ingest->jobs->items[i]->name);
    return (struct control_metrics){.up_ms = self->now_ms - self->booted_ms,
                                    .accepts_work = fleet_takes_work(ingest->fleet),
                                    .clock_trusted = clock_is_trusted(self),
                                    .clock_offset_ms = -self->clock.apart_ms,
                                    .members_alive = status.members_alive,
                                    .members_suspect = status.members_suspect,
                                    .members_dead = status.members_dead,
                                    .jobs_owned = owned_count,
                                    .voters_needed =
                                        vote_wait_has_jobs(ingest->jobs) ? view.voters.needed : 0,
                                    .voters_available = view.voters.available,
                                    .zones_differing = (uint32_t)self->zones.differing_count,
                                    .running = (uint32_t)(queue->running_count + queue->frozen_count),
                                    .waiting = (uint32_t)(queue->waiting_count + queue->gated.count),
                                    .storage = (enum member_storage)self->storage,
                                    .storage_bytes = ingest->report.size_bytes,
                                    .storage_max_bytes = ingest->report.size_max_bytes,
                                    .disk_free_bytes = ingest->report.free_bytes,
                                    .storage_repaired_ms = (uint64_t)self->store_space.repaired_ms,
                                    .takeovers = self->metrics.takeovers,
                                    .rejected = self->rejected,
                                    .late_counts = self->metrics.late_counts,
                                    .late_bucket_count = METRICS_BUCKET_COUNT,
                                    .late_sum_ms = self->metrics.late_sum_ms};
}

static void write_metrics(const struct ingest *ingest, struct buffer *out)
{
    const struct metrics *metrics = &ingest->self->metrics;
    struct control_count outcomes[METRICS_REASON_COUNT];
    struct control_traffic traffic[METRICS_CLASS_COUNT];
    struct control_reply reply = {
        .kind = CONTROL_REPLY_METRICS, .text = "", .is.metrics = node_metrics(ingest)};
    reply.is.metrics.outcomes = outcomes;
    reply.is.metrics.traffic = traffic;
    reply.is.metrics.traffic_count = METRICS_CLASS_COUNT;
    for (size_t i = 0; i < METRICS_REASON_COUNT; i++)
        if (metrics->outcomes[i])
            outcomes[reply.is.metrics.outcome_count++] = (struct control_count){
                metrics_reasons[i].outcome, metrics_reasons[i].name, metrics->outcomes[i]};
    for (size_t i = 0; i < METRICS_CLASS_COUNT; i++)
        traffic[i] = (struct control_traffic){metrics_class_names[i], metrics->sent_bytes[i],
                                              metrics->received_bytes[i]};
    control_reply_encode(&reply, out);
}

// --- job status ---

// Returns true if this node reports metrics for the job, which it does if it is one of the job's replicas.
// Ranking the nodes to find that out is expensive. So the function first checks whether this node has
// acknowledged a takeover of the job, as every replica has; in a large fleet that rules out most jobs.
static bool reports_on(struct ingest *ingest, const struct job *job)
{
    if (!job->row || (!job->ranking.records_skips && !job->ownership.promised.number))
        return false;
    ingest->self->effort.scores += OWNER_JOB_SCORES;
    return job->ranking.records_skips || job->ownership.role != OWNER_STATE_NONE ||
           (!job->spec.is_per_node && owner_is_replica(ingest->jobs, job));
}

struct walk {
    struct message_health *items; // owned, capacity NODE_METRICS_JOB_COUNT
    size_t count;
    struct message_health_list workers; // the same; without items unless this node speaks for workers
    const struct job *passed; // the last job that was fully processed for this page, or NULL if none
    // Number of jobs left for a later page, starting with the first whose data is still being read from disk
    size_t held_count;
};

static void visit_job(struct ingest *ingest, struct walk *walk, struct job *job)
{
    const bool may_report = !transient_is_job(job->name) &&
                            worker_may_speak(ingest->jobs, &ingest->self->id, MESSAGE_REPLY, job->name);
    bool reports = may_report && reports_on(ingest, job);
    bool is_read = !reports || health_report_load(ingest->schedule, job);
    if (!is_read || walk->held_count) {
        walk->held_count += reports;
        return;
    }
    if (reports || (may_report && job->row && outcomes_of(job)->node_count)) {
        struct health_check check;
        health_check_job(ingest->schedule, job, HEALTH_FOR_METRICS, &check);
        if (!reports) // a replica that does not run the job speaks only for its offline nodes
            check.summary =
                (struct health_summary){.offline_failed_count = check.summary.offline_failed_count};
        if (reports || check.summary.offline_failed_count)
            walk->items[walk->count++] = health_check_message(job, &check.summary);
    }
    if (walk->workers.items &&
        worker_health_get(ingest->schedule, job, &walk->workers.items[walk->workers.count]))
        walk->workers.items[walk->workers.count++].problem = "";
    walk->passed = job;
}

// Collects one page of jobs following `after`. Returns false if more remain.
static bool walk_jobs(struct ingest *ingest, const char *after, struct walk *walk)
{
    const uint64_t *steps = &ingest->self->effort.calendar_steps, steps_max = *steps + SELF_CALENDAR_STEPS;
    const uint64_t *scores = &ingest->self->effort.scores, budget = *scores + OWNER_STEP_SCORES;
    size_t at = jobs_count_up_to(ingest->jobs, after);
    const size_t end = MIN_OF(at + NODE_METRICS_SCAN_COUNT, ingest->jobs->count);
    while (at < end && walk->count + walk->workers.count < NODE_METRICS_JOB_COUNT &&
           walk->held_count < HEALTH_QUERY_COUNT_MAX && *scores < budget && *steps < steps_max)
        visit_job(ingest, walk, ingest->jobs->items[at++]);
    // The page ends at the first job whose data is still being read from disk. If that leaves it less than a
    // quarter full, return no jobs yet. Otherwise the client would fetch many tiny pages, one per disk read.
    if (walk->held_count && walk->count < NODE_METRICS_JOB_COUNT / 4)
        *walk = (struct walk){
            .items = walk->items, .workers.items = walk->workers.items, .held_count = walk->held_count};
    return at == ingest->jobs->count && !walk->held_count;
}

void node_metrics_page(struct ingest *ingest, const char *after, struct message_metrics *ret_page)
{
    struct walk walk = {.items = base_alloc(NODE_METRICS_JOB_COUNT, sizeof *walk.items)};
    struct buffer metrics = {0};
    if (worker_are_many(ingest->jobs, NULL))
        walk.workers.items = base_alloc(NODE_METRICS_JOB_COUNT, sizeof *walk.items);
    bool is_last = load_disk_usage(ingest);
    is_last = (!after || walk_jobs(ingest, after, &walk)) && is_last;
    if (is_last)
        write_metrics(ingest, &metrics);
    *ret_page = (struct message_metrics){
        .jobs = {walk.items, walk.count}, .workers = walk.workers, .metrics = buffer_view(&metrics)};
    if (!is_last && walk.passed)
        memcpy(ret_page->last_job, walk.passed->name, strlen(walk.passed->name) + 1);
}

void node_metrics_page_deinit(struct message_metrics *page)
{
    free(page->jobs.items);
    free(page->workers.items);
    free((void *)(uintptr_t)page->metrics.data);
}
