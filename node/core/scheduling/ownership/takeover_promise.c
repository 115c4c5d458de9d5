// takeover_promise.c - decides on a peer's takeover request: promises its epoch, refuses it, or defers it.
#include "node/core/scheduling/ownership/takeover.h"

#include "crdt/hlc_stamp.h"
#include "crdt/table_job_merge.h"
#include "gossip/gossip.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/live_runs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/job/worker_scope.h"
#include "node/core/scheduling/scheduler/suspension_skips.h"

#include <stdlib.h>

// --- promising an epoch ---

enum promise { PROMISE_GIVEN, PROMISE_REFUSED, PROMISE_NOT_YET };

static enum promise check_epoch(struct takeovers *takeovers, struct job *job,
                                const struct ledger_epoch *epoch)
{
    const struct ledger_epoch *promised = &job->ownership.promised;
    bool is_conflict = promised->number == epoch->number && !node_id_equal(&promised->node, &epoch->node);
    int order = ledger_epoch_compare(promised, epoch);
    if (is_conflict || order > 0 || epoch->number - promised->number > TAKEOVER_LEAP_MAX)
        return PROMISE_REFUSED;
    return order == 0 || takeover_is_allowed(takeovers, job, &epoch->node) ? PROMISE_GIVEN : PROMISE_NOT_YET;
}

static void promise(struct takeovers *takeovers, struct job *job, const struct ledger_epoch *epoch)
{
    assert(job->row && !job->spec.is_per_node);
    suspension_flush(takeovers->schedule, job);
    // Attempts that were dispatched here in this very epoch remain valid: their owner is only asking again
    bool is_newer = ledger_epoch_compare(epoch, &job->ownership.promised) > 0;
    if (job->ownership.role != OWNER_STATE_NONE || (job->ownership.is_executor && is_newer))
        takeover_drop(takeovers, job);
    // Restart the timer for rechecking ownership only if a different node is taking over. Otherwise repeated
    // requests from one node could postpone the recheck forever.
    if (!node_id_equal(&job->ownership.promised.node, &epoch->node))
        owner_cancel_recheck(job);
    owner_state_promise(job, epoch);
    owner_recheck_later(takeovers->jobs, job);
    takeover_write_promise(takeovers, job);
}

// --- handling requests ---

// Keeps a peer's takeover request that arrived before the job definition or membership update needed to
// accept it. This node can then reply as soon as that arrives, rather than when the peer resends a second
// later.
static void defer_request(struct takeovers *takeovers, const struct takeover_waiting *waiting)
{
    size_t peer_count = 0;
    if (takeovers->self->now_ms >= waiting->until_ms ||
        takeovers->waiting_count == TAKEOVER_WAITING_COUNT_MAX)
        return;
    for (size_t i = 0; i < takeovers->waiting_count; i++)
        peer_count += node_id_equal(&takeovers->waiting[i].from, &waiting->from);
    if (peer_count == TAKEOVER_WAITING_PEER_MAX)
        return;
    // The request's lists point into the message. Without `finished` the reply is merely larger, but it must
    // cover the open causes, so a request that has any waits for its resend.
    if (waiting->request.open_causes.size)
        return;
    struct takeover_waiting *kept =
        APPEND(takeovers->waiting, takeovers->waiting_count, takeovers->waiting_capacity);
    *kept = *waiting;
    kept->request.open_causes = kept->request.finished = (struct bytes){0};
}

// Returns true if the takeover request is for a job, or a newer incarnation of one, that is not in our job
// table yet.
static bool is_ahead(const struct takeovers *takeovers, const struct message_takeover_job *request)
{
    const struct table_job *row = jobs_row(takeovers->jobs, request->job);
    return !row || row->incarnation < request->incarnation;
}

// Returns the job that a peer asks to take over, or NULL if our incarnation of the job differs or the peer is
// not eligible to own it.
static struct job *find_job(const struct takeovers *takeovers, const struct takeover_waiting *waiting)
{
    struct job *job = jobs_find(takeovers->jobs, waiting->request.job);
    bool is_there = job && job->row && job->incarnation == waiting->request.incarnation;
    if (!is_there || job->spec.is_per_node)
        return NULL;
    // A worker does not get the version that takes a job from it, and so cannot know which peers are eligible
    return job->row->is_withdrawn || jobs_may_own(takeovers->jobs, job, &waiting->from) ? job : NULL;
}

// Returns true if the worker's takeover must wait for a run on another node. A worker cannot follow such a
// run, and would repeat it. The claim counts until the executor has had time to report (job/live_runs.h).
static bool awaits_run(const struct takeovers *takeovers, const struct job *job, const struct node_id *worker)
{
    enum { REPORT_MS = 10 * 1000 };
    const struct live_run *live = live_runs_find_oldest(takeovers->jobs, job, LIVE_RUN_RUNNING);
    const int64_t moved_ms = stamp_wall_ms(jobs_definition(takeovers->jobs, job)->nodes_since);
    for (size_t i = 0; llabs(takeovers->self->wall_ms - moved_ms) < REPORT_MS && i < job->attempts.count;
         i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        const struct attempt *open = due->skip ? NULL : attempts_open_attempt(due);
        if (open && due->key.due_ms <= moved_ms && !node_id_equal(&open->executor, worker) &&
            !fleet_is_offline(takeovers->fleet, &open->executor))
            return true;
    }
    return live && !node_id_equal(&live->report.node, worker);
}

static void answer_request(struct takeovers *takeovers, const struct node_id *from,
                           const struct message_takeover *message, uint64_t until_ms)
{
    struct takeover_item *items = base_alloc(message->count, sizeof *items);
    AUTO_FREE struct message_promise_job *refused = base_alloc(message->count, sizeof *refused);
    size_t item_count = 0, refused_count = 0;
    for (size_t i = 0; i < message->count; i++) {
        const struct message_takeover_job *request = &message->jobs[i];
        const struct ledger_epoch epoch = {.number = request->epoch_number, .node = *from};
        const struct takeover_waiting waiting = {.from = *from, .request = *request, .until_ms = until_ms};
        bool is_unknown = is_ahead(takeovers, request);
        if (!is_unknown && !worker_is_heard(takeovers->jobs, from, MESSAGE_TAKEOVER, request->job))
            continue;
        struct job *job = is_unknown ? NULL : find_job(takeovers, &waiting);
        if (job && ledger_epoch_compare(&job->ownership.promised, &epoch) >= 0 &&
            takeover_is_being_answered(takeovers, from, request))
            continue;
        enum promise outcome = job ? check_epoch(takeovers, job, &epoch) : PROMISE_NOT_YET;
        // An owner that does not yield says so, or the candidate would stop waiting and become a second owner
        bool is_kept = outcome == PROMISE_NOT_YET && job && job->ownership.role == OWNER_STATE_OWNER;
        if (outcome == PROMISE_REFUSED || is_kept)
            refused[refused_count++] = takeover_reply_entry(request, &job->ownership.promised);
        if (is_unknown &&
            fleet_is_attached(takeovers->fleet, &takeovers->self->id)) // it may never get the job
            refused[refused_count++] = takeover_reply_entry(request, &(struct ledger_epoch){0});
        if (outcome == PROMISE_NOT_YET && (job || is_unknown))
            defer_request(takeovers, &waiting);
        if (outcome != PROMISE_GIVEN)
            continue;
        const bool must_wait = fleet_is_worker(takeovers->fleet, from) && awaits_run(takeovers, job, from);
        if (must_wait) // the reply of an owner that does not yield
            refused[refused_count++] = takeover_reply_entry(
                request, &(struct ledger_epoch){.number = epoch.number - 1, .node = takeovers->self->id});
        else
            items[item_count++] =
                (struct takeover_item){.request = *request, .previous_owner = job->ownership.promised.node};
        if (!must_wait || ledger_epoch_compare(&job->ownership.promised, &epoch))
            promise(takeovers, job, &epoch);
    }
    assert(item_count + refused_count <= message->count);
    takeover_send_entries(takeovers, from, refused, refused_count);
    if (item_count)
        takeover_start_reply(takeovers, from, items, item_count);
    else
        free(items);
}

bool takeover_on_request(struct takeovers *takeovers, const struct node_id *from, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_takeover message;
    bool is_well_formed = message_takeover_decode(body, &arena, &message) == 0;
    // Ignore the takeover request while our clock is in doubt: after a clock jump, our reply could report
    // future due times as handled. The peer resends the request in a second.
    if (is_well_formed && takeovers->self->is_ready && !clock_is_in_doubt(takeovers->self))
        answer_request(takeovers, from, &message, takeovers->self->now_ms + TAKEOVER_RESEND_MS);
    return is_well_formed;
}

static bool is_early(struct takeovers *takeovers, const struct takeover_waiting *waiting)
{
    const struct ledger_epoch epoch = {.number = waiting->request.epoch_number, .node = waiting->from};
    if (is_ahead(takeovers, &waiting->request))
        return true;
    struct job *job = find_job(takeovers, waiting);
    return job && check_epoch(takeovers, job, &epoch) == PROMISE_NOT_YET;
}

// Answers the first deferred takeover request in `ready`, along with the following ones that arrived in the
// same message. Returns the number answered.
static size_t answer_together(struct takeovers *takeovers, const struct takeover_waiting *ready, size_t count)
{
    size_t together = 1;
    while (together < count && ready[together].until_ms == ready->until_ms &&
           node_id_equal(&ready[together].from, &ready->from))
        together++;
    AUTO_FREE struct message_takeover_job *jobs = base_alloc(together, sizeof *jobs);
    for (size_t i = 0; i < together; i++)
        jobs[i] = ready[i].request;
    answer_request(takeovers, &ready->from, &(struct message_takeover){.jobs = jobs, .count = together},
                   ready->until_ms);
    return together;
}

// Answers the deferred takeover requests that have become valid. The others stay in the list in their
// original order.
void takeover_answer_waiting(struct takeovers *takeovers, bool all)
{
    AUTO_FREE struct takeover_waiting *ready = base_alloc(takeovers->waiting_count + 1, sizeof *ready);
    size_t kept = 0, count = 0;
    takeovers->has_arrivals = false;
    if (all)
        takeovers->checked_changes = gossip_members(takeovers->fleet->gossip)->change_count;
    for (size_t i = 0; i < takeovers->waiting_count; i++) {
        const struct takeover_waiting waiting = takeovers->waiting[i];
        bool is_checked = all || waiting.has_job;
        if (takeovers->self->now_ms < waiting.until_ms && (!is_checked || is_early(takeovers, &waiting)))
            takeovers->waiting[kept++] = waiting;
        else
            ready[count++] = waiting;
    }
    takeovers->waiting_count = kept;
    if (!kept) { // the end of a partition has put every job on the list
        free(takeovers->waiting);
        takeovers->waiting = NULL;
        takeovers->waiting_capacity = 0;
    }
    for (size_t i = 0; i < count;)
        i += answer_together(takeovers, ready + i, count - i);
}
