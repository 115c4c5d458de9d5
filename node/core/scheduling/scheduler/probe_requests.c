// probe_requests.c - answers the probes of condition_probe.h on the node that is asked.
#include "node/core/scheduling/scheduler/condition_probe.h"

#include "node/core/fleet/state/runner_feed.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/scheduler/confirmed_starts.h"
#include "node/core/scheduling/scheduler/launch_request.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "proto/base/sorted_array.h"
#include "proto/local/runner_frame.h"
#include "proto/peer/message.h"
#include "proto/record/definition.h"

#include <string.h>

#define MODULE probe_requests

enum {
    POLL_MS = 50,
    RETURN_COUNT_MAX = 8, // of one run or task
    SKEW_MS = 100,
};

struct probe_request {
    struct message_dispatch message;
    uint64_t until_ms; // monotonic
};

// The runner is silent until it knows. Each question counts towards the pace of the job's key.
static void ask_runner(struct schedule *schedule, struct job *job, const struct ledger_claim *claim)
{
    struct self *self = schedule->self;
    const struct jobs_pending pending = {.key = attempts_key_of(&claim->occurrence, claim->occurrence.due_ms),
                                         .attempt = claim->attempt,
                                         .cause = FRAME_QUEUED};
    if (runner_feed_charge(self, &job->spec.definition_id))
        launch_probe(schedule, job, &pending, claim);
}

static void poll_runner(void *context, struct timeout *timer)
{
    struct schedule *schedule = context;
    struct probe_requests *requests = &schedule->probes;
    for (size_t i = requests->count; i-- > 0;) {
        const struct ledger_claim *claim = &requests->items[i].message.claim;
        struct job *job =
            jobs_find_incarnation(schedule->jobs, claim->occurrence.job, claim->occurrence.incarnation);
        if (job && schedule_can_run(schedule, job) && schedule->self->now_ms < requests->items[i].until_ms)
            ask_runner(schedule, job, claim);
        else
            SORTED_REMOVE(requests->items, requests->count, i);
    }
    if (requests->count)
        timer_start(&schedule->self->timers, timer, schedule->self->now_ms + POLL_MS + requests->count,
                    poll_runner, schedule);
}

static void answer(struct schedule *schedule, struct message_dispatch message, bool do_hold)
{
    message.kind = do_hold ? MESSAGE_DISPATCH_HOLDS : MESSAGE_DISPATCH_FAILS;
    LINKS_SEND(schedule->net, &message.claim.epoch.node, MESSAGE_DISPATCH, message_dispatch_encode, &message);
}

void probe_on_request(struct schedule *schedule, const struct job *job,
                      const struct message_dispatch *request)
{
    struct probe_requests *requests = &schedule->probes;
    struct self *self = schedule->self;
    if (probe_lacks_slot(schedule, job) || !jobs_definition(schedule->jobs, job)->when.count) {
        answer(schedule, *request, !probe_lacks_slot(schedule, job));
        return;
    }
    for (size_t i = 0; i < requests->count; i++)
        if (strcmp(requests->items[i].message.claim.occurrence.job, request->claim.occurrence.job) == 0)
            return;
    *APPEND(requests->items, requests->count, requests->capacity) =
        (struct probe_request){*request, self->now_ms + PROBE_ANSWER_MS};
    if (requests->count == 1)
        timer_start(&self->timers, &requests->timer, self->now_ms, poll_runner, schedule);
}

bool probe_may_return(const struct schedule *schedule, const struct job *job, const struct run *run)
{
    return job->ownership.is_executor && job->probe_held_ms + SKEW_MS >= run->progress.ready_ms &&
           run->start.waived_count < RETURN_COUNT_MAX && starts_may_waive(schedule, job);
}

void probe_on_frame(struct schedule *schedule, const struct frame *frame)
{
    struct probe_requests *requests = &schedule->probes;
    struct probe_request *request = FIND_BY(requests->items, requests->count, message.claim.run, &frame->run);
    if (!request)
        return;
    struct job *job = jobs_find(schedule->jobs, request->message.claim.occurrence.job);
    if (job && frame->ok)
        OWN(job, probe_held_ms) = schedule->self->wall_ms;
    answer(schedule, request->message, frame->ok);
    SORTED_REMOVE(requests->items, requests->count, (size_t)(request - requests->items));
}
