#include "node/core/query/node_metrics.h"

#include "node/core/alerts/job_health.h"
#include "node/core/effect.h"
#include "node/core/ingest/ingest.h"
#include "node/core/job/jobs.h"
#include "node/core/job/owner.h"
#include "node/core/membership/fleet.h"
#include "node/core/state/query_id.h"
#include "node/core/state/self.h"
#include "node/core/alerts/health_report.h"

#include <stdlib.h>
#include <string.h>

// --- disk usage ---

static bool knows_space(struct intake *intake)
{
    struct readout *readout = &intake->report;
    struct self *self = intake->self;
    if (readout->received_ms && self->now_ms < readout->received_ms + READOUT_SPACE_MS)
        return true;
    if (!readout->query) {
        readout->query = query_id_new(self, QUERY_METRICS);
        readout->queried_ms = self->now_ms;
        outbox_query(&self->outbox,
                     &(struct effect_query){.query = readout->query, .kind = EFFECT_QUERY_SPACE});
    }
    return self->now_ms >= readout->queried_ms + READOUT_SPACE_LATE_MS;
}

bool readout_row(struct intake *intake, uint64_t query, const struct event_row *row)
{
    struct readout *readout = &intake->report;
    if (query != readout->query)
        return false;
    struct reader reader = {.rest = row->is.list};
    readout->size_bytes = reader_u64(&reader);
    readout->size_max_bytes = reader_u64(&reader);
    readout->free_bytes = reader_u64(&reader);
    return true;
}

bool readout_rows_done(struct intake *intake, uint64_t query)
{
    if (query != intake->report.query)
        return false;
    intake->report.query = 0;
    intake->report.received_ms = intake->self->now_ms;
    return true;
}

// --- node metrics ---

static struct control_meter node_metrics(const struct intake *intake)
{
    const struct self *self = intake->self;
    const struct queue *queue = &intake->jobs->queue;
    struct control_status status = {0};
    uint32_t owned_count = 0;
    fleet_count_members(intake->fleet, &status);
    for (size_t i = 0; i < intake->jobs->count; i++)
        owned_count += intake->jobs->items[i]->tenure.role == TENURE_OWNER;
    return (struct control_meter){.up_ms = self->now_ms - self->booted_ms,
                                  .takes_work = fleet_takes_work(intake->fleet),
                                  .clock_trusted = clock_is_trusted(self),
                                  .clock_offset_ms = -self->clock.apart_ms,
                                  .members_alive = status.members_alive,
                                  .members_suspect = status.members_suspect,
                                  .members_dead = status.members_dead,
                                  .jobs_owned = owned_count,
                                  .running = (uint32_t)(queue->running_count + queue->frozen_count),
                                  .waiting = (uint32_t)(queue->waiting_count + queue->gated.count),
                                  .storage = (enum member_storage)self->storage,
                                  .storage_bytes = intake->report.size_bytes,
                                  .storage_max_bytes = intake->report.size_max_bytes,
                                  .disk_free_bytes = intake->report.free_bytes,
                                  .takeovers = self->meter.takeovers,
                                  .rejected = self->rejected,
                                  .late_counts = self->meter.late_counts,
                                  .late_bucket_count = METER_BUCKET_COUNT,
                                  .late_sum_ms = self->meter.late_sum_ms};
}

static void write_meter(const struct intake *intake, struct buffer *out)
{
    const struct meter *meter = &intake->self->meter;
    struct control_count outcomes[METER_REASON_COUNT];
    struct control_traffic traffic[METER_CLASS_COUNT];
    struct control_reply reply = {.kind = CONTROL_REPLY_METER, .text = "", .is.meter = node_metrics(intake)};
    reply.is.meter.outcomes = outcomes;
    reply.is.meter.traffic = traffic;
    reply.is.meter.traffic_count = METER_CLASS_COUNT;
    for (size_t i = 0; i < METER_REASON_COUNT; i++)
        if (meter->outcomes[i])
            outcomes[reply.is.meter.outcome_count++] =
                (struct control_count){meter_reasons[i].outcome, meter_reasons[i].name, meter->outcomes[i]};
    for (size_t i = 0; i < METER_CLASS_COUNT; i++)
        traffic[i] =
            (struct control_traffic){meter_class_names[i], meter->sent_bytes[i], meter->received_bytes[i]};
    control_reply_encode(&reply, out);
}

// --- job status ---

// Returns true if this node reports on the job. Every replica has made a promise, so testing that first
// avoids ranking most jobs in a large fleet.
static bool reports_on(struct intake *intake, const struct job *job)
{
    if (!job->row || (!job->ranking.records_skips && !job->tenure.promised.number))
        return false;
    intake->self->effort.scores += OWNER_JOB_SCORES;
    return job->ranking.records_skips || job->tenure.role != TENURE_NOT_MINE ||
           (!job->spec.is_per_node && owner_is_keeper(intake->jobs, job));
}

struct walk {
    struct message_health *items; // owned, capacity READOUT_JOB_COUNT
    size_t count;
    const struct job *passed; // last job completed, or NULL if none
    size_t held_count;        // jobs held back, counting from the first one that awaits a disk read
};

static void visit_job(struct intake *intake, struct walk *walk, struct job *job)
{
    bool reports = reports_on(intake, job);
    bool is_read = !reports || bulletin_load(intake->schedule, job);
    if (!is_read || walk->held_count) {
        walk->held_count += reports;
        return;
    }
    if (reports)
        walk->items[walk->count++] = health_of(job);
    walk->passed = job;
}

// Collects one page of jobs following `after`. Returns false if more remain.
static bool walk_jobs(struct intake *intake, const char *after, struct walk *walk)
{
    const uint64_t *scores = &intake->self->effort.scores, budget = *scores + OWNER_STEP_SCORES;
    size_t at = jobs_count_up_to(intake->jobs, after);
    const size_t end = MIN_OF(at + READOUT_SCAN_COUNT, intake->jobs->count);
    while (at < end && walk->count < READOUT_JOB_COUNT && walk->held_count < HEALTH_QUERY_COUNT_MAX &&
           *scores < budget)
        visit_job(intake, walk, intake->jobs->items[at++]);
    if (walk->held_count &&
        // Discard a tiny page, or each disk read would cause another request
        walk->count < READOUT_JOB_COUNT / 4)
        *walk = (struct walk){.items = walk->items, .held_count = walk->held_count};
    return at == intake->jobs->count && !walk->held_count;
}

void readout_page(struct intake *intake, const char *after, struct message_metrics *ret_page)
{
    struct walk walk = {.items = base_alloc(READOUT_JOB_COUNT, sizeof *walk.items)};
    struct buffer meter = {0};
    bool is_last = knows_space(intake);
    is_last = (!after || walk_jobs(intake, after, &walk)) && is_last;
    if (is_last)
        write_meter(intake, &meter);
    *ret_page = (struct message_metrics){.jobs = {walk.items, walk.count}, .meter = buffer_view(&meter)};
    if (!is_last && walk.passed)
        memcpy(ret_page->last_job, walk.passed->name, strlen(walk.passed->name) + 1);
}

void readout_page_deinit(struct message_metrics *page)
{
    free(page->jobs.items);
    free((void *)(uintptr_t)page->meter.data);
}
