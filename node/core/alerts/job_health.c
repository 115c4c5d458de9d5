#include "node/core/alerts/job_health.h"

#include "node/core/alerts/alert_policy.h"
#include "node/core/event.h"
#include "node/core/job/jobs.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "node/ledger/row_accessors.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/sorted_array.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    AHEAD_MS = 60 * 1000, // maximum skew between trusted clocks
    MISSED_WAIT_S = 10,   // delay before reporting a missed run, so that a catch-up run can clear it first
    // A failure that arrives this long after it was recorded is part of older history that is being fetched.
    // Reporting it is delayed, because a later success may still arrive.
    OLD_MS = 60 * 1000,
    OLD_WAIT_S = 30,
};

void health_deinit(struct health *health)
{
    free(health->channels);
    free(health->reports);
    free(health->queries);
    free(health->recipients);
    free(health->unsent);
    *health = (struct health){0};
}

void health_set_channel(struct trigger_sources *sources, struct job *job, bool is_channel)
{
    struct health *health = &sources->health;
    if (job->health.is_channel == is_channel)
        return;
    job->health.is_channel = is_channel;
    // The job has become an alert channel or stopped being one. Read its history from disk again, because a
    // channel needs more history than an ordinary job.
    job->health.is_queried = job->health.is_read = false;
    for (size_t i = health->channel_count; i-- > 0;)
        if (health->channels[i] == job)
            SORTED_REMOVE(health->channels, health->channel_count, i);
    if (is_channel)
        *APPEND(health->channels, health->channel_count, health->channel_capacity) = job;
}

void health_reset_job(struct job *job)
{
    job->health = (struct job_health){.is_channel = job->health.is_channel};
}

// --- local observations ---

void health_set_failed(struct job *job, enum ledger_status status, int64_t due_ms)
{
    struct job_health *health = &job->health;
    bool was_bad = health->bad_ms > health->good_ms, is_same = was_bad && health->status == status;
    if (due_ms <= 0 || due_ms < health->bad_ms || (due_ms == health->bad_ms && status <= health->status) ||
        (is_same && status == LEDGER_BLOCKED))
        return;
    health->is_unreported |= !is_same;
    if (!was_bad && !health->wait_s && status == LEDGER_MISSED)
        health->wait_s = MISSED_WAIT_S;
    health->bad_ms = due_ms;
    health->status = (uint8_t)status;
}

static void record_success(struct job_health *health, int64_t due_ms)
{
    health->is_unreported |= health->bad_ms > health->good_ms && due_ms >= health->bad_ms;
    health->good_ms = MAX_OF(health->good_ms, due_ms);
}

static int64_t time_of(const struct event_row *row)
{
    const struct ledger_result *result = &row->is.result;
    const struct ledger_skip *skip = &row->is.skip;
    bool has_due_time = hash_is_zero(&row_occurrence(row)->cause);
    if (row->kind == EVENT_ROW_RESULT)
        return has_due_time         ? row_last_due_ms(row)
               : result->started_ms ? result->started_ms
                                    : result->ended_ms;
    if (!has_due_time)
        return skip->at_ms;
    return skip->status == LEDGER_BLOCKED ? skip->occurrence.due_ms : skip->last_due_ms;
}

static bool will_retry(const struct trigger_sources *sources, const struct job *job,
                       const struct event_row *row)
{
    return row->kind == EVENT_ROW_RESULT &&
           !run_result_is_final(jobs_definition(sources->jobs, job), &row->is.result);
}

void health_apply(struct trigger_sources *sources, const struct event_row *row)
{
    const struct ledger_occurrence *of = row_occurrence(row);
    struct job *job = jobs_find(sources->jobs, of->job);
    if (!job || !job->row || job->incarnation != of->incarnation || row_is_summary(row))
        return;
    const struct node_id target = jobs_target(sources->jobs, job);
    const struct job_last end = {time_of(row),
                                 row->kind == EVENT_ROW_RESULT ? row->is.result.status : row->is.skip.status};
    if ((!node_id_is_zero(&of->target) && !node_id_equal(&of->target, &target)) ||
        end.due_ms > sources->self->wall_ms + AHEAD_MS)
        return;
    if (end.status == LEDGER_OK)
        record_success(&job->health, end.due_ms);
    if (!jobs_is_failure(&end) || will_retry(sources, job, row))
        return;
    if (end.due_ms > job->health.bad_ms && row_written_ms(row) < sources->self->wall_ms - OLD_MS)
        job->health.wait_s = OLD_WAIT_S;
    health_set_failed(job, end.status, end.due_ms);
}

struct message_health health_of(const struct job *job)
{
    struct message_health message = {.incarnation = job->incarnation,
                                     .bad_ms = job->health.bad_ms,
                                     .good_ms = job->health.good_ms,
                                     .status = (enum ledger_status)job->health.status};
    snprintf(message.job, sizeof message.job, "%s", job->name);
    return message;
}

// --- reports from peers ---

static int by_subject(const void *element, const void *key)
{
    const struct health_report *a = element, *b = key;
    int order = memcmp(&a->subject, &b->subject, sizeof a->subject);
    return order ? order : memcmp(&a->from, &b->from, sizeof a->from);
}

void health_receive(struct trigger_sources *sources, const struct node_id *from,
                    const struct message_health *message)
{
    struct health *health = &sources->health;
    const struct job *job = jobs_find(sources->jobs, message->job);
    const struct job_last last = {message->bad_ms, message->status};
    if (!health->channel_count || !job || !job->row || job->incarnation != message->incarnation ||
        MAX_OF(message->bad_ms, message->good_ms) > sources->self->wall_ms + AHEAD_MS ||
        (message->bad_ms && !jobs_is_failure(&last)))
        return;
    const struct health_report report = {.subject = alert_subject(job->name, job->incarnation),
                                         .from = job->spec.is_per_node ? *from : (struct node_id){{0}},
                                         .message = *message,
                                         .received_ms = sources->self->now_ms};
    size_t at;
    if (sorted_find(SORTED(health->reports, health->report_count, by_subject), &report, &at))
        health->reports[at] = report;
    else if (health->report_count < HEALTH_REPORT_COUNT_MAX)
        *SORTED_INSERT(health->reports, health->report_count, health->report_capacity, at) = report;
}

void health_expire(struct trigger_sources *sources)
{
    struct health *health = &sources->health;
    size_t kept = 0;
    for (size_t i = 0; i < health->report_count; i++)
        if (sources->self->now_ms - health->reports[i].received_ms < HEALTH_KEEP_MS)
            health->reports[kept++] = health->reports[i];
    health->report_count = kept;
}
