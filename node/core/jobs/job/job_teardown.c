// job_teardown.c - frees jobs, with the parts that other modules own.
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/job_rollout.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/live_runs.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/ledger/circuit_breaker.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>

static void free_part(const void *part)
{
    free((void *)(uintptr_t)part); // NOLINT(performance-no-int-to-ptr): const only guards a living job
}

static void job_free(struct job *job)
{
    jobs_reset_triggers(job, NULL, 0);
    free_part(job->suspension);
    breaker_free(job->breaker);
    attempts_deinit(&job->attempts);
    jobs_clear_problem(job);
    outcomes_reset(job);
    free(job->chunk);
    free(job->cancellations);
    free(job->task_states);
    free(job->path_warning);
    free(job->vote_problem);
    free(job->obstacle);
    free(job->probes);
    free(job->obstructed_version);
    free(jobs_takeover(job)->peers);
    free(jobs_takeover(job)->early);
    free_part(job->takeover);
    free_part(job->health);
    free(job->late);
    open_free(job->open);
    free(job->pending.items);
    live_runs_free(job);
    rollout_free(job);
    free(job);
}

void jobs_deinit(struct jobs *jobs)
{
    free(jobs->deferred);
    free(jobs->grouped);
    outliers_deinit(&jobs->outliers);
    for (size_t i = 0; i < jobs->count; i++)
        job_free(jobs->items[i]);
    free(jobs->items);
    free(jobs->by_index);
    heap_deinit(&jobs->due);
    heap_deinit(&jobs->upkeep);
    queue_deinit(&jobs->queue);
    *jobs = (struct jobs){0};
}

void jobs_free_if_deleted(struct jobs *jobs, struct job *job)
{
    if (job->row || job->run_count)
        return;
    const size_t at = jobs_count_up_to(jobs, job->name) - 1;
    assert(jobs->items[at] == job && !job->spec.has_dependencies && !job->backlog &&
           !job->pending.queued_count);
    assert(jobs->by_index[job->index] == job);
    witness_forget(jobs, job);
    rollout_refresh(jobs, job);
    SORTED_REMOVE(jobs->items, jobs->count, at);
    jobs->by_index[job->index] = NULL;
    jobs->free_index = MIN_OF(jobs->free_index, (size_t)job->index);
    heap_remove(&jobs->due, job->index);
    heap_remove(&jobs->upkeep, job->index);
    timer_stop(&jobs->self->timers, &job->fill_in_timer);
    if (job->live)
        timer_stop(&jobs->self->timers, &job->live->timer);
    jobs->excess_attempts -= job->excess_attempts;
    outliers_forget(jobs, job);
    job_free(job);
}
