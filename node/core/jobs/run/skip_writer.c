#include "node/core/jobs/run/skip_writer.h"

#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/job_outcomes.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/replication/ledger_writer.h"
#include "node/core/jobs/run/local_runs.h"

#include <assert.h>

void skip_write(struct runs *runs, struct job *job, struct ledger_skip skip, struct skip_options options)
{
    assert(skip.status > LEDGER_OPEN && skip.status <= LEDGER_CANCELLED); // peers accept no other
    assert(skip.last_due_ms >= skip.occurrence.due_ms);
    skip.at_ms = runs->self->wall_ms;
    if (job)
        jobs_wake(runs->jobs, job);
    if (job && options.is_inferred)
        outcomes_add_skip(runs->jobs, job, &skip);
    else if (job)
        ledger_writer_apply_skip(runs->jobs, job, &skip);
    *metrics_outcome(&runs->self->metrics, skip.status, skip.reason) +=
        skip.count - MIN_OF(skip.count, options.replaced_count);
    subscriptions_skip(&runs->answers->watch, jobs_find(runs->jobs, skip.occurrence.job), &skip);
    coalesce_skip(runs, &skip, options.step_ms);
}
