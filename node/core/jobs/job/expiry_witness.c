#include "node/core/jobs/job/expiry_witness.h"

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "proto/record/transient_job.h"

#include <string.h>

#define MODULE expiry_witness

static void store(const struct jobs *jobs, const char *name, bool is_witness)
{
    outbox_write_job_meta(&jobs->self->outbox, WITNESS_META_PREFIX, name, bytes_of("1", is_witness));
}

void witness_init(const struct jobs *jobs, struct job *job)
{
    OWN(job, witness) = jobs->self->is_ready && transient_is_job(job->name) ? WITNESS_UNRANKED : WITNESS_NO;
}

void witness_on_ranked(const struct jobs *jobs, struct job *job)
{
    if (job->witness != WITNESS_UNRANKED)
        return;
    // A node that has yet to find its peers takes itself for a replica of the old jobs that it fetches
    const bool is_replica =
        job->evidence.replica_ms == 1 || (job->evidence.replica_ms && fleet_is_settled(jobs->fleet));
    OWN(job, witness) = is_replica ? WITNESS_YES : WITNESS_NO;
    if (is_replica)
        store(jobs, job->name, true);
}

void witness_forget(const struct jobs *jobs, const struct job *job)
{
    if (job->witness == WITNESS_YES)
        store(jobs, job->name, false);
}

void witness_load(const struct jobs *jobs, const char *key)
{
    const char *name = key + strlen(WITNESS_META_PREFIX);
    struct job *job = jobs_find(jobs, name);
    if (job)
        OWN(job, witness) = WITNESS_YES;
    else
        store(jobs, name, false);
}
