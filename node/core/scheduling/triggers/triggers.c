#include "node/core/scheduling/triggers/triggers.h"

#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/completion_delivery.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/run/coalesce_results.h"
#include "node/core/scheduling/alerts/alert_trigger.h"
#include "node/core/scheduling/backlog/backlog_admission.h"
#include "node/core/scheduling/scheduler/failover_recovery.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/scheduler/suspension_skips.h"
#include "node/core/scheduling/triggers/delivery_runs.h"
#include "node/core/scheduling/triggers/dependency_trigger.h"
#include "node/core/scheduling/triggers/event_trigger.h"
#include "node/core/scheduling/triggers/inbox_upkeep.h"
#include "node/core/scheduling/triggers/manual_runs.h"
#include "proto/record/definition.h"

#define MODULE triggers

void triggers_reset_job(struct job *job)
{
    OWN(job, events) = (struct job_events){0};
}

void triggers_init(struct schedule *schedule)
{
    static const struct backlog_source LOCAL = {.is_local = true};
    static const struct backlog_source *const SOURCES[BACKLOG_KIND_COUNT] = {
        [BACKLOG_EVENT] = &EVENT_TRIGGER_SOURCE,
        [BACKLOG_MEMBER] = &TRIGGERS_MEMBER_SOURCE,
        [BACKLOG_UPSTREAM] = &DEPENDENCY_TRIGGER_SOURCE,
        [BACKLOG_REQUEST] = &MANUAL_RUNS_SOURCE,
        [BACKLOG_BOOT] = &LOCAL,
        [BACKLOG_FILE] = &LOCAL,
        [BACKLOG_DELIVERY] = &DELIVERY_RUNS_SOURCE,
    };
    schedule->sources->completions.before_eviction = joins_update_after;
    backlog_admission_init(schedule, SOURCES);
    inbox_upkeep_init(schedule);
}

static bool has_triggers(const struct schedule *schedule, const struct job *job)
{
    return schedule->self->is_ready && job->row && job->spec.has_event_trigger;
}

void triggers_scan(struct schedule *schedule, struct job *job)
{
    if (!has_triggers(schedule, job))
        return;
    JOBS_WORK_ON(schedule->jobs, job);
    if (job->events.awaits_boot)
        triggers_scan_boot(schedule, job);
    if (job->spec.has_releases && job->ownership.role == OWNER_STATE_OWNER && !job->spec.is_service)
        triggers_scan_ensure(schedule, job);
    dependency_trigger_scan(schedule, job);
    for (uint16_t i = 0; job->spec.has_alert_trigger && i < job->trigger_count; i++)
        if (cause_trigger_kind(schedule->sources, job, i) == DEFINITION_ALERT)
            alert_trigger_scan(schedule, job, i);
}

void triggers_list(struct schedule *schedule, struct job *job)
{
    if (!schedule->self->is_ready || !backlog_is_responsible(job))
        return;
    backlog_rewind(&schedule->backlogs, job);
    inbox_upkeep_on_job(&schedule->sources->deliveries, job);
    manual_runs_resume(schedule, job);
    if (!has_triggers(schedule, job))
        return;
    event_trigger_list(schedule, job);
    triggers_list_members(schedule, job);
    triggers_scan(schedule, job);
}

void triggers_review_unowed(struct schedule *schedule, struct job *job)
{
    inbox_upkeep_on_job(&schedule->sources->deliveries, job);
    if (job->ranking.unowed_tag && has_triggers(schedule, job))
        dependency_trigger_scan(schedule, job);
}

void triggers_tick(struct schedule *schedule)
{
    struct trigger_check *check = &schedule->sources->check;
    event_trigger_list_arrived(schedule);
    if (!check->has_member_change)
        return;
    check->has_member_change = false;
    JOBS_FOR_EACH (i, schedule->jobs)
        if (has_triggers(schedule, schedule->jobs->items[i])) {
            triggers_list_members(schedule, schedule->jobs->items[i]);
            triggers_scan(schedule, schedule->jobs->items[i]);
        }
}

static void resume(struct schedule *schedule, struct job *job)
{
    if (job->breaker && job->row) // only the owner evaluates the circuit breaker
        suspension_update(schedule, job);
    for (size_t i = 0; job->row && i < job->attempts.count; i++)
        recovery_of_due(schedule, job, &job->attempts.items[i]);
    coalesce_write_skips(schedule->runs, job->name);
    triggers_list(schedule, job);
}

void triggers_recover(struct schedule *schedule, struct job *job)
{
    JOBS_WORK_ON(schedule->jobs, job);
    resume(schedule, job);
    completions_offer_again(schedule->sources, job);
}

void triggers_reconsider(struct schedule *schedule, struct job *job)
{
    OWN(job, events).upstream_serial = 0;
    resume(schedule, job);
}
