#include "node/core/scheduling/alerts/quiet_jobs.h"

#include "node/calendar/due_times.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/backlog.h"
#include "node/core/jobs/job/alert_policy.h"
#include "node/core/jobs/job/fixed_delay.h"
#include "node/core/jobs/job/jobs.h"
#include "node/ledger/run_outcome.h"
#include "proto/record/transient_job.h"

// Returns true if the job's health follows from its own runs and calendar alone.
static bool is_self_contained(const struct jobs *jobs, const struct job *job)
{
    const struct job_spec *spec = &job->spec;
    if (spec->has_event_trigger || spec->has_webhook || spec->is_per_node || spec->fanout_kind ||
        spec->is_service || transient_is_job(job->name))
        return false;
    return spec->runs_anywhere || !jobs_definition(jobs, job)->secret_count;
}

static bool is_hindered(const struct jobs *jobs, const struct job *job)
{
    return job->spec.is_paused || job->spec.awaits_compile || job->problem || job->suspension ||
           jobs_takeover(job)->peer_count || jobs_diagnostic(jobs, job);
}

static bool has_unfinished_runs(const struct job *job)
{
    for (size_t i = 0; i < job->attempts.count; i++)
        if (run_task_may_be_open(&job->attempts.items[i]))
            return true;
    return job->pending.count || job->run_count || job->backlog || job->live || job->open ||
           outcomes_reported(job)->summary.retry_ms;
}

// A failure counts for a day even if a success followed, because other nodes may not know of the success.
static bool has_had_trouble(const struct jobs *jobs, const struct job *job)
{
    const struct job_outcomes *outcomes = outcomes_of(job);
    const int64_t bad_ms = MAX_OF(outcomes->failure.due_ms, outcomes->outage.due_ms);
    return bad_ms > MIN_OF(outcomes->good_ms, jobs->self->wall_ms - ALERT_REMINDER_MS) ||
           outcomes->skips.first_ms || outcomes->incident_ms || outcomes->node_count ||
           health_is_bad(outcomes_reported(job)->summary.state) || outcomes_reported(job)->problem ||
           outliers_finding(jobs, job).packed[0];
}

// Returns the trigger's first due time that may become overdue, INT64_MAX if none, or 0 if it is not known.
static int64_t first_due_ms(const struct jobs *jobs, const struct job *job, const struct trigger_state *state)
{
    int64_t after_ms = jobs->self->wall_ms, due_ms = 0;
    if (fixed_delay_is(state) || !state->compiled || state->cursor.decided_ms > after_ms)
        return 0;
    if (backlog_is_responsible(job) || job->evidence.replica_ms) // other nodes get no records
        after_ms = MIN_OF(after_ms, MAX_OF(state->cursor.decided_ms, outcomes_of(job)->last.due_ms));
    return due_next(state->compiled, after_ms, &due_ms) ? due_ms : INT64_MAX;
}

int64_t quiet_until_ms(const struct jobs *jobs, const struct job *job)
{
    int64_t until_ms = INT64_MAX;
    if (!job->row || is_hindered(jobs, job) || !is_self_contained(jobs, job) || has_unfinished_runs(job) ||
        has_had_trouble(jobs, job))
        return 0;
    for (size_t i = 0; i < job->trigger_count; i++) {
        const int64_t due_ms = first_due_ms(jobs, job, &job->triggers[i]);
        until_ms = MIN_OF(until_ms, due_ms);
    }
    return until_ms > jobs->self->wall_ms ? until_ms : 0;
}
