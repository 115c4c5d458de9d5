#include "node/core/alerts/job_health.h"

#include "node/core/alerts/alert_policy.h"
#include "node/core/job/jobs.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>
#include <string.h>

#define MODULE job_health

enum { AHEAD_MS = 60 * 1000 }; // maximum skew between trusted clocks

void health_deinit(struct health *health)
{
    free(health->channels);
    free(health->reports);
    free(health->recipients);
    free(health->unsent);
    *health = (struct health){0};
}

void health_set_channel(struct trigger_sources *sources, struct job *job, bool is_channel)
{
    struct health *health = &sources->health;
    // The job has become an alert channel or stopped being one. Read its history from disk again, because a
    // channel needs more history than an ordinary job.
    if (job->health)
        OWN(job, health)->is_queried = OWN(job, health)->is_read = false;
    for (size_t i = health->channel_count; i-- > 0;)
        if (health->channels[i] == job)
            SORTED_REMOVE(health->channels, health->channel_count, i);
    if (is_channel)
        *APPEND(health->channels, health->channel_count, health->channel_capacity) = job;
}

void health_reset_job(struct job *job)
{
    free(OWN(job, health));
    OWN(job, health) = NULL;
}

// --- reports from peers ---

static int by_subject(const void *element, const void *key)
{
    const struct health_report *a = element, *b = key;
    int order = memcmp(&a->subject, &b->subject, sizeof a->subject);
    return order ? order : memcmp(&a->from, &b->from, sizeof a->from);
}

// Drops the reports that were not repeated in time.
static void expire(void *context, struct timeout *timer)
{
    struct self *self = context;
    struct health *health = CONTAINER_OF(timer, struct health, expiry);
    size_t kept = 0;
    if (self->now_ms - health->dropped_ms >= HEALTH_KEEP_MS)
        health->full_since_ms = 0;
    uint64_t oldest_ms = health->full_since_ms ? health->dropped_ms : self->now_ms;
    for (size_t i = 0; i < health->report_count; i++)
        if (self->now_ms - health->reports[i].received_ms < HEALTH_KEEP_MS) {
            oldest_ms = MIN_OF(oldest_ms, health->reports[i].received_ms);
            health->reports[kept++] = health->reports[i];
        }
    health->report_count = kept;
    if (kept || health->full_since_ms)
        timer_start_lazy(&self->timers, timer, timer_next_second_ms(oldest_ms + HEALTH_KEEP_MS), expire,
                         self);
}

static void note_dropped(struct trigger_sources *sources)
{
    struct health *health = &sources->health;
    health->dropped_ms = sources->self->now_ms;
    if (!health->full_since_ms)
        health->full_since_ms = sources->self->wall_ms;
}

void health_receive(struct trigger_sources *sources, const struct node_id *from,
                    const struct message_health *message)
{
    struct health *health = &sources->health;
    const struct job *job = jobs_find(sources->jobs, message->job);
    const struct health_summary *summary = &message->summary;
    if (!health->channel_count || !job || !job->row || job->incarnation != message->incarnation ||
        MAX_OF(MAX_OF(summary->bad_ms, summary->good_ms), summary->since_ms) >
            sources->self->wall_ms + AHEAD_MS ||
        (summary->bad_ms && !ledger_status_is(summary->status, LEDGER_IS_PROBLEM)))
        return;
    struct health_report report = {.subject = alert_subject(job->name, job->incarnation),
                                   .from = *from,
                                   .message = *message,
                                   .received_ms = sources->self->now_ms};
    report.message.problem = "";
    timer_start_lazy(&sources->self->timers, &health->expiry, report.received_ms + HEALTH_KEEP_MS, expire,
                     sources->self);
    size_t at;
    const bool is_known =
        sorted_find(SORTED(health->reports, health->report_count, by_subject), &report, &at);
    assert(!is_known || health->reports);
    const struct health_summary *before = is_known ? &health->reports[at].message.summary : NULL;
    report.first_ms =
        before && before->bad_ms == summary->bad_ms ? health->reports[at].first_ms : report.received_ms;
    if (is_known && summary->state == HEALTH_UNKNOWN)
        SORTED_REMOVE(health->reports, health->report_count, at);
    else if (is_known)
        health->reports[at] = report;
    else if (summary->state != HEALTH_UNKNOWN && health->report_count < HEALTH_REPORT_COUNT_MAX)
        *SORTED_INSERT(health->reports, health->report_count, health->report_capacity, at) = report;
    else if (summary->state != HEALTH_UNKNOWN)
        note_dropped(sources);
}
