#include "node/core/jobs/replication/history_deletion.h"

#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/replication/ledger.h"
#include "proto/record/transient_job.h"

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
