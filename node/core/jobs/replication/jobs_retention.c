#include "node/core/jobs/replication/jobs_retention.h"

#include "crdt/table_job_merge.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/replication/ledger.h"
#include "proto/record/transient_job.h"

// Applies a limit of the agent (`--keep-for`, `--keep-runs`) to what a job asks for. A limit of 0 is not set.
static uint64_t at_most(uint64_t wanted, uint64_t limit)
{
    return limit && limit < wanted ? limit : wanted;
}

static struct jobs_retention history_of_deleted(const struct jobs *jobs, const struct table_job *row)
{
    int64_t since_ms = clock_aging_ms(jobs->self) -
                       (int64_t)at_most(DEFINITION_KEEP_MS_DEFAULT, jobs->self->retention.keep_ms);
    bool is_old = table_job_state_of(row) == TABLE_JOB_DELETED &&
                  table_job_deleted_ms(row, row->incarnation - 1) < since_ms;
    return (struct jobs_retention){.since_ms = is_old ? since_ms : 0};
}

struct jobs_retention jobs_retention(const struct jobs *jobs, const char *name)
{
    if (transient_is_job(name)) // its history shows that it must not start again, and expires with it
        return (struct jobs_retention){0};
    const struct job *job = jobs_find(jobs, name);
    const struct definition *definition = job ? jobs_definition(jobs, job) : NULL;
    if (!definition)
        return history_of_deleted(jobs, jobs_row(jobs, name));
    uint64_t keep_ms = definition->keep_ms ? definition->keep_ms : (uint64_t)DEFINITION_KEEP_MS_DEFAULT;
    uint32_t keep_runs = definition->keep_runs ? definition->keep_runs : DEFINITION_KEEP_RUNS_DEFAULT;
    keep_ms = at_most(keep_ms, jobs->self->retention.keep_ms);
    keep_runs = (uint32_t)at_most(keep_runs, jobs->self->retention.keep_runs);
    return (struct jobs_retention){.since_ms = clock_aging_ms(jobs->self) - (int64_t)keep_ms,
                                   .keep_runs = keep_runs,
                                   .drop_runs = keep_runs + MIN_OF(keep_runs / 4, UINT32_MAX - keep_runs)};
}

bool retention_is_long_deleted(const struct ledger *ledger, const struct table_job *row)
{
    return table_job_state_of(row) == TABLE_JOB_DELETED &&
           table_job_deleted_ms(row, row->incarnation - 1) <
               clock_aging_ms(ledger->self) - RETENTION_DELETED_MS;
}

void retention_forget(struct ledger *ledger, const char *name)
{
    outbox_write(
        &ledger->self->outbox,
        &(struct effect_write){.kind = EFFECT_WRITE_FORGET, .class = EFFECT_WRITE_MUST, .job = name});
    settled_jobs_remove(&ledger->anti_entropy.settled, name);
}

bool retention_forget_expired(struct ledger *ledger, const char *name)
{
    if (!transient_has_expired(name, clock_aging_ms(ledger->self)))
        return false;
    retention_forget(ledger, name);
    return true;
}
