#include "node/core/triggers/backfill.h"

#include "node/calendar/calendar_trigger.h"
#include "node/calendar/due_times.h"
#include "node/core/job/jobs.h"
#include "node/core/job/run_version.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/state/self.h"
#include "node/ledger/attempts_and_outcomes.h"
#include "proto/base/ids.h"
#include "proto/local/runner_frame.h"
#include "proto/record/change_records.h"

static void claim_range(struct schedule *schedule, struct job *job, const struct jobs_pending *first,
                        const struct trigger *trigger, int64_t until_ms)
{
    struct jobs_pending pending = *first;
    // The rules of other nodes are known for the present only, so a backfill goes by our own
    const int64_t advance_ms = trigger_advance_ms(trigger);
    for (int64_t at_ms = first->key.due_ms - advance_ms;
         trigger_next(trigger, at_ms, &at_ms) && at_ms + advance_ms <= until_ms;) {
        pending.key.due_ms = at_ms + advance_ms;
        if (!attempts_find(&job->attempts, &pending.key))
            schedule_attempt(schedule, job, &pending);
    }
}

bool backfill_is_overtaken(const struct job *job, const struct hash *id, const struct run_request *request)
{
    // An edit from before the request may arrive after its first claim
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_key *key = &job->attempts.items[i].key;
        if (hash_equal(&key->cause, id) && !run_version_is_of_schedule(job, key))
            return true;
    }
    return request->stamp < job->spec.since;
}

void backfill_run_request(struct schedule *schedule, struct job *job, const struct hash *id,
                          const struct run_request *request)
{
    struct jobs_pending first = {.key = {.schedule_version = job->spec.schedule_version,
                                         .target = jobs_target(schedule->jobs, job),
                                         .cause = *id},
                                 .attempt = 1,
                                 .cause = FRAME_BACKFILL,
                                 .start_ms = schedule->self->wall_ms};
    int64_t until_ms = MIN_OF(request->until_ms, schedule->self->wall_ms), last_ms;
    uint64_t count = 0;
    if (!schedule_can_claim(schedule, job) || until_ms < request->from_ms ||
        backfill_is_overtaken(job, id, request))
        return;
    for (size_t i = 0; i < job->trigger_count; i++)
        if (job->triggers[i].compiled)
            count += trigger_count_between(due_trigger(job->triggers[i].compiled), request->from_ms - 1,
                                           until_ms, BACKFILL_COUNT_MAX + 1, &last_ms);
    for (size_t i = 0; count <= BACKFILL_COUNT_MAX && i < job->trigger_count; i++) {
        first.key.trigger = job->triggers[i].trigger;
        first.key.due_ms = request->from_ms - 1;
        if (job->triggers[i].compiled)
            claim_range(schedule, job, &first, due_trigger(job->triggers[i].compiled), until_ms);
    }
    schedule_job(schedule, job);
}
