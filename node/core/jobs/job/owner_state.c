#include "node/core/jobs/job/owner_state.h"
#include "node/core/jobs/job/jobs.h"

#define MODULE owner_state

static uint64_t next_number(const struct job *job)
{
    return job->ownership.promised.number + (job->ownership.promised.number < UINT64_MAX);
}

void owner_state_init(struct job *job, const struct ledger_epoch *promised)
{
    OWN(job, ownership) = (struct owner_state){.promised = *promised};
}

void owner_state_acquire(struct job *job, const struct node_id *self)
{
    assert(!node_id_is_zero(self) && job->ownership.role != OWNER_STATE_OWNER && !job->ownership.is_executor);
    OWN(job, ownership).role = OWNER_STATE_TAKING;
    OWN(job, ownership).epoch = (struct ledger_epoch){.number = next_number(job), .node = *self};
    OWN(job, ownership).promised = job->ownership.epoch;
}

void owner_state_complete(struct job *job)
{
    assert(job->ownership.role == OWNER_STATE_TAKING && job->ownership.epoch.number);
    assert(ledger_epoch_compare(&job->ownership.epoch, &job->ownership.promised) <= 0);
    OWN(job, ownership).role = OWNER_STATE_OWNER;
}

void owner_state_own_local(struct job *job, const struct node_id *self, uint64_t min)
{
    assert(!node_id_is_zero(self));
    OWN(job, ownership).is_executor = false;
    OWN(job, ownership).role = OWNER_STATE_OWNER;
    OWN(job, ownership).epoch =
        (struct ledger_epoch){.number = MAX_OF(min, job->ownership.promised.number + 1), .node = *self};
    OWN(job, ownership).promised = job->ownership.epoch;
}

void owner_state_end(struct job *job)
{
    OWN(job, ownership).role = OWNER_STATE_NONE;
    OWN(job, ownership).is_executor = false;
}

void owner_state_dispatched(struct job *job)
{
    assert(job->ownership.role == OWNER_STATE_NONE && job->ownership.promised.number);
    OWN(job, ownership).is_executor = true;
}

bool owner_state_may_start(const struct job *job)
{
    return job->ownership.role == OWNER_STATE_OWNER || job->ownership.is_executor;
}

void owner_state_promise(struct job *job, const struct ledger_epoch *epoch)
{
    const int order = ledger_epoch_compare(epoch, &job->ownership.promised);
    assert(job->ownership.role == OWNER_STATE_NONE && order >= 0 &&
           (!job->ownership.is_executor || order == 0));
    OWN(job, ownership).promised = *epoch;
}

void owner_state_observe(struct job *job, const struct ledger_epoch *epoch)
{
    if (ledger_epoch_compare(epoch, &job->ownership.promised) > 0)
        OWN(job, ownership).promised = *epoch;
    assert(ledger_epoch_compare(&job->ownership.promised, epoch) >= 0);
}

void owner_state_revoke(struct job *job)
{
    OWN(job, ownership).promised = (struct ledger_epoch){.number = next_number(job)};
}
