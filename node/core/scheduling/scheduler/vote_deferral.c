#include "node/core/scheduling/scheduler/vote_deferral.h"

#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/jobs/voting/vote_round.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/run_outcome.h"

bool vote_deferral_begin(const struct schedule *schedule, const struct job *job, const struct run *run)
{
    const struct attempts_row *due = attempts_find(&job->attempts, &run->key);
    const struct attempt *attempt = due ? attempts_find_attempt(due, &run->id) : NULL;
    if (!job->ownership.is_executor || !attempt ||
        ledger_epoch_compare(&attempt->epoch, &job->ownership.promised) != 0)
        return false;
    // Without enough voters, first attempts keep their order, so that the fencing tokens rise.
    if (vote_round_lacks_voters(run->round) && run->attempt == 1)
        return false;
    const struct message_dispatch message = {.kind = MESSAGE_DISPATCH_DEFERRED,
                                             .claim = {.occurrence = jobs_occurrence(job, &run->key),
                                                       .count = 1,
                                                       .attempt = attempt->number,
                                                       .run = attempt->run,
                                                       .executor = attempt->executor,
                                                       .executor_generation = attempt->generation,
                                                       .epoch = attempt->epoch,
                                                       .definition = attempt->definition,
                                                       .at_ms = attempt->claimed_ms},
                                             .number = attempt->dispatch_number};
    LINKS_SEND(schedule->net, &attempt->epoch.node, MESSAGE_DISPATCH, message_dispatch_encode, &message);
    return true;
}

void vote_deferral_on_start(struct schedule *schedule, struct job *job,
                            const struct message_dispatch *message)
{
    const struct ledger_claim *claim = &message->claim;
    const struct attempts_key key = attempts_key_of(&claim->occurrence, claim->occurrence.due_ms);
    const struct attempts_row *due = attempts_find(&job->attempts, &key);
    struct attempt *attempt = due ? attempts_find_attempt(due, &claim->run) : NULL;
    if (!attempt || message->number <= attempt->dispatch_number)
        return;
    attempt->dispatch_number = message->number;
    struct jobs_pending *pending = jobs_find_pending(job, &key);
    if (pending && pending->progress.state == ATTEMPT_DEFERRED) {
        attempt_move(&pending->progress, ATTEMPT_WAITING);
        schedule_job(schedule, job);
    }
}

static bool holds_attempt(const struct job *job, const struct attempts_row *due, bool counts_untried)
{
    const struct attempt *open = attempts_open_attempt(due);
    if (open && ledger_epoch_compare(&open->running, &job->ownership.epoch) == 0)
        return open->is_deferred;
    const struct jobs_pending *pending = jobs_find_pending(job, &due->key);
    return pending && !pending->entry && !pending->is_placed &&
           (counts_untried || pending->progress.hold == ATTEMPT_HOLD_VOTES);
}

bool vote_deferral_holds(const struct job *job, const struct attempts_row *due, bool counts_untried)
{
    if (!attempts_find_fanout(due))
        return holds_attempt(job, due, counts_untried);
    bool has_tasks = false;
    for (const struct attempts_row *task = NULL;
         (task = attempts_next_task(&job->attempts, &due->key, task));) {
        if (run_status_so_far(task) == LEDGER_BLOCKED)
            continue;
        if (run_status_so_far(task) != LEDGER_OPEN ||
            !holds_attempt(job, task, counts_untried && job->spec.is_at_most_once))
            return false;
        has_tasks = true;
    }
    return has_tasks;
}

bool vote_deferral_is_trying(const struct schedule *schedule, const struct job *job)
{
    for (size_t i = 0; i < schedule->remote.count; i++) {
        const struct remote_dispatch_item *item = &schedule->remote.items[i];
        if (item->resumed_ms && schedule->self->now_ms - item->resumed_ms <= VOTE_ROUND_PRE_VOTE_MS &&
            strcmp(item->claim.occurrence.job, job->name) == 0)
            return true;
    }
    return false;
}
