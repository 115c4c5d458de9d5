#include "node/core/scheduling/alerts/worker_health.h"

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/alert_policy.h"
#include "node/core/jobs/job/job_health.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/scheduling/alerts/health_check.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "proto/record/transient_job.h"

struct tally {
    const struct schedule *schedule;
    const struct job *job;
    struct health_summary summary;
    const char *problem;
    size_t bad_count;
    int64_t oldest_good_ms;
};

static bool is_online_worker(const struct tally *tally, const struct node_id *id)
{
    const struct schedule *schedule = tally->schedule;
    return fleet_is_attached(schedule->fleet, id) && fleet_is_counted(schedule->fleet, id) &&
           jobs_runs_on(schedule->jobs, tally->job, id);
}

// Returns what the records say about a worker's tasks. A node that is no replica may have missed a later
// success, and no record shows that a service is up again.
static struct health_summary summarize_tasks(const struct job *job, const struct job_node_outcomes *tasks)
{
    if (!tasks || !job->spec.is_per_node || !job->evidence.replica_ms || job->spec.is_service)
        return (struct health_summary){0};
    const bool has_failed = tasks->failure.due_ms > tasks->good_ms;
    const int64_t last_ms = MAX_OF(tasks->failure.due_ms, tasks->good_ms);
    return (struct health_summary){.state = has_failed ? HEALTH_FAILED : HEALTH_OK,
                                   .bad_ms = tasks->failure.due_ms,
                                   .status = (uint8_t)tasks->failure.status,
                                   .good_ms = tasks->good_ms,
                                   .since_ms = last_ms,
                                   .last_ms = last_ms,
                                   .last_status = (uint8_t)(has_failed ? tasks->failure.status
                                                            : last_ms  ? LEDGER_OK
                                                                       : LEDGER_OPEN)};
}

static void add_tasks(struct tally *tally)
{
    const struct job_outcomes *outcomes = outcomes_of(tally->job);
    for (size_t i = 0; i < outcomes->node_count; i++) {
        const struct health_summary own = summarize_tasks(tally->job, &outcomes->nodes[i]);
        if (!own.last_ms || !is_online_worker(tally, &outcomes->nodes[i].node))
            continue;
        (void)health_merge(&tally->summary, &own, true);
        tally->bad_count += health_is_bad(own.state);
        if (own.good_ms && (!tally->oldest_good_ms || own.good_ms < tally->oldest_good_ms))
            tally->oldest_good_ms = own.good_ms;
    }
}

// Adds the last outcome of a job that a worker owns.
static void add_pinned(struct tally *tally)
{
    const struct job *job = tally->job;
    const struct job_outcomes *outcomes = outcomes_of(job);
    if (job->evidence.replica_ms && is_online_worker(tally, &job->ownership.promised.node))
        tally->summary = (struct health_summary){.state = HEALTH_OK,
                                                 .good_ms = outcomes->good_ms,
                                                 .last_ms = outcomes->last.due_ms,
                                                 .last_status = (uint8_t)outcomes->last.status};
}

static void add_reports(struct tally *tally)
{
    const struct health *health = &tally->schedule->sources->health;
    const struct job *job = tally->job;
    const struct node_id subject = alert_subject(job->name, job->incarnation);
    for (size_t i = health_find_reports(health, &subject);
         i < health->report_count && node_id_equal(&health->reports[i].subject, &subject); i++) {
        const struct health_report *report = &health->reports[i];
        if (!is_online_worker(tally, &report->from))
            continue;
        struct health_summary own = summarize_tasks(job, outcomes_find_node(job, &report->from));
        const bool is_counted = health_is_bad(own.state);
        const bool is_current = health_merge(&own, &report->message.summary, false);
        tally->bad_count += !is_counted && health_is_bad(own.state);
        if (health_merge(&tally->summary, &own, job->spec.is_per_node))
            tally->problem = is_current ? report->message.problem : "";
    }
}

bool worker_health_get(const struct schedule *schedule, const struct job *job, struct message_health *ret)
{
    struct tally tally = {.schedule = schedule, .job = job, .problem = ""};
    if (!job->row || job->spec.runs_anywhere || transient_is_job(job->name))
        return false;
    (job->spec.is_per_node ? add_tasks : add_pinned)(&tally);
    add_reports(&tally);
    if (tally.summary.state == HEALTH_UNKNOWN)
        return false;
    if (job->spec.is_paused) {
        tally.summary.state = HEALTH_PAUSED;
        tally.bad_count = 0;
    }
    tally.summary.offline_failed_count =
        job->spec.is_per_node ? (uint16_t)MIN_OF(tally.bad_count, (size_t)UINT16_MAX) : 0;
    if (job->spec.is_per_node)
        tally.summary.good_ms = tally.oldest_good_ms;
    *ret = health_check_message(job, &tally.summary);
    ret->problem = tally.problem;
    return true;
}

bool worker_health_get_status(const struct schedule *schedule, const struct job *job, bool only_trouble,
                              struct message_health *ret)
{
    struct message_health health;
    if (!worker_health_get(schedule, job, &health) || (only_trouble && !health_is_bad(health.summary.state) &&
                                                       !health.summary.retry_ms && !health.summary.bad_ms))
        return false;
    *ret = health;
    ret->summary.offline_failed_count = 0;
    return true;
}
