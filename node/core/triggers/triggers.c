#include "node/core/triggers/triggers.h"

#include "node/core/alerts/alert_trigger.h"
#include "node/core/job/jobs.h"
#include "node/core/run/coalesce_results.h"
#include "node/core/scheduler/failover_recovery.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/scheduler/suspension_skips.h"
#include "node/core/state/self.h"
#include "node/core/triggers/dependency_rate.h"
#include "node/core/triggers/dependency_trigger.h"
#include "node/core/triggers/event_trigger.h"
#include "node/core/triggers/manual_runs.h"
#include "node/core/triggers/sources/completion_delivery.h"
#include "node/core/triggers/sources/run_cause.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "proto/record/definition.h"

void triggers_reset_job(struct job *job)
{
    job->events = (struct job_events){0};
}

static void scan_trigger(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    switch (cause_trigger_kind(schedule->sources, job, trigger)) {
    case DEFINITION_EVENT:
        event_trigger_scan(schedule, job, trigger);
        return;
    case DEFINITION_MEMBER:
        triggers_scan_members(schedule, job, trigger);
        return;
    case DEFINITION_ALERT:
        alert_trigger_scan(schedule, job, trigger);
        return;
    case DEFINITION_AFTER:
        rate_tick(schedule, job, trigger);
        dependency_trigger_give_up(schedule, job, trigger);
        return;
    default:
        return;
    }
}

void triggers_scan(struct schedule *schedule, struct job *job)
{
    if (!schedule->self->is_ready || !job->row || !job->spec.has_event_trigger || job->spec.is_quarantined)
        return;
    JOBS_WORK_ON(schedule->jobs, job);
    if (job->events.awaits_boot)
        triggers_scan_boot(schedule, job);
    if (schedule->self->now_ms >= job->events.rescan_ms)
        dependency_trigger_scan(schedule, job);
    for (uint16_t i = 0; i < job->trigger_count; i++)
        scan_trigger(schedule, job, i);
}

void triggers_tick(struct schedule *schedule)
{
    struct trigger_check *check = &schedule->sources->check;
    if (!check->check_ms || schedule->self->now_ms < check->check_ms)
        return;
    check->check_ms = 0;
    JOBS_FOR_EACH (i, schedule->jobs)
        triggers_scan(schedule, schedule->jobs->items[i]);
}

static void resume(struct schedule *schedule, struct job *job)
{
    if (job->breaker && job->row) // only the owner evaluates the circuit breaker
        suspension_update(schedule, job);
    for (size_t i = 0; job->row && i < job->attempts.count; i++)
        recovery_of_due(schedule, job, &job->attempts.items[i]);
    coalesce_write_skips(schedule->runs, job->name);
    manual_runs_resume(schedule, job->name);
    triggers_scan(schedule, job);
}

void triggers_recover(struct schedule *schedule, struct job *job)
{
    JOBS_WORK_ON(schedule->jobs, job);
    resume(schedule, job);
    completions_offer_again(schedule->sources, job);
}

void triggers_reconsider(struct schedule *schedule, struct job *job)
{
    job->events.upstream_serial = 0;
    resume(schedule, job);
}
