#include "node/core/scheduling/scheduler/self_pause.h"

#include "crdt/hlc_stamp.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/signer_check.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/scheduler/suspension_skips.h"
#include "node/ledger/circuit_breaker.h"
#include "node/ledger/row_accessors.h"

#define MODULE self_pause

int64_t self_pause_ms(const struct schedule *schedule, const struct job *job)
{
    if (!job->breaker || !job->breaker->is_read || job->ownership.role != OWNER_STATE_OWNER)
        return 0;
    return breaker_paused_ms(job->breaker, jobs_definition(schedule->jobs, job), &job->attempts);
}

// Returns the job that the query was for, or NULL if it has since been deleted or changed.
static struct job *job_of(const struct schedule *schedule, const struct disk_read *read)
{
    struct job *job = schedule->jobs->by_index[read->job_index];
    return job && job->breaker && job->breaker->query == read->id ? job : NULL;
}

// Returns true if the stored outcome in `row` matters for counting the job's consecutive failures. For a job
// that runs on every node, each node counts only its own runs.
static bool is_counted(const struct schedule *schedule, const struct job *job, const struct event_row *row)
{
    const struct ledger_occurrence *occurrence = row_occurrence(row);
    const struct node_id target = jobs_target(schedule->jobs, job);
    return occurrence && occurrence->incarnation == job->incarnation &&
           node_id_equal(&occurrence->target, &target) &&
           (job->spec.is_per_node ? node_id_equal(&row->signer, &target)
                                  : !fleet_is_expelled(schedule->fleet, &row->signer));
}

static void on_row(const struct disk_read *read, const struct event_row *row)
{
    struct schedule *schedule = read->context;
    struct job *job = job_of(schedule, read);
    if (!job || !is_counted(schedule, job, row) || !signer_counts(signer_check(schedule->jobs, row)))
        return;
    if (row->kind == EVENT_ROW_RESULT)
        breaker_result(job->breaker, &row->is.result);
    if (row->kind == EVENT_ROW_SKIP)
        breaker_skip(job->breaker, &row->is.skip);
}

static void on_rows_done(const struct disk_read *read)
{
    struct schedule *schedule = read->context;
    struct job *job = job_of(schedule, read);
    if (!job)
        return;
    job->breaker->query = 0;
    job->breaker->is_read = true;
    suspension_update(schedule, job);
    schedule_job(schedule, job);
}

static void read_disk(struct schedule *schedule, struct job *job)
{
    const struct effect_query query = {
        .kind = EFFECT_QUERY_RUNS, .job = job->name, .limit = BREAKER_COUNT_MAX};
    job->breaker->query = disk_read_start(
        schedule->self, &query,
        (struct disk_read){on_row, on_rows_done, .context = schedule, .job_index = job->index});
}

void self_pause_update(struct schedule *schedule, struct job *job)
{
    if (!job->row || !job->row->active || !job->spec.has_circuit_breaker) {
        breaker_free(job->breaker);
        OWN(job, breaker) = NULL;
        return;
    }
    ON_DEMAND(OWN(job, breaker))->since_ms =
        MAX_OF(stamp_wall_ms(job->row->active->stamp), jobs_resumed_ms(job));
    if (job->ownership.role != OWNER_STATE_OWNER || !schedule->self->is_ready)
        return;
    if (clock_is_sure(schedule->self))
        breaker_correct(job->breaker, schedule->self->wall_ms + CLOCK_FAR_MS);
    if (!job->breaker->is_read && !job->breaker->query)
        read_disk(schedule, job);
}
