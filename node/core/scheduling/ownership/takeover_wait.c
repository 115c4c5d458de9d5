// takeover_wait.c - which peers a takeover waits for and for how long, and which jobs a peer's return
// affects.
#include "node/core/scheduling/ownership/takeover.h"

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/membership/stall.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/low_water_mark.h"
#include "node/core/scheduling/scheduler/confirmed_starts.h"
#include "node/core/scheduling/scheduler/remote_dispatch.h"
#include "node/ledger/attempt_table.h"

// --- peers that do not reply ---

// Returns true if the peer has been silent for too long. A peer that replies about other jobs is merely busy,
// so each of its replies restarts the wait, up to TAKEOVER_SILENT_TRIES requests.
static bool is_overdue(const struct takeovers *takeovers, const struct job_takeover_peer *peer,
                       const struct peer_state *state)
{
    const uint64_t now_ms = takeovers->self->now_ms;
    bool is_known_silent = stall_is_active(takeovers->fleet, &peer->id) ||
                           remote_dispatch_is_unreachable(takeovers->schedule, &peer->id) ||
                           takeovers->fleet->stall.state == MEMBER_STALL_NO_LINKS ||
                           (state && now_ms < state->takeover_silent_until_ms);
    uint64_t since_ms = MAX_OF(peer->asked_ms, state ? state->takeover_reply_ms : 0);
    uint64_t wait_ms = is_known_silent ? TAKEOVER_WAIT_SHORT_MS : TAKEOVER_WAIT_MS;
    if (stall_of(takeovers->fleet, &peer->id) == MEMBER_STALL_NO_LINKS)
        wait_ms = TAKEOVER_WAIT_NO_LINKS_MS;
    return now_ms - since_ms >= wait_ms || peer->tries >= TAKEOVER_SILENT_TRIES;
}

bool takeover_wait_on_silence(struct takeovers *takeovers, struct job *job, struct job_takeover_peer *peer)
{
    struct peer_state *state = peers_find(&takeovers->net->peers, &peer->id);
    const uint64_t silent_ms = takeovers->self->now_ms - peer->asked_ms;
    if (peer->sent && peer->tries < TAKEOVER_SILENT_TRIES)
        peer->tries++;
    if (!peer->is_overdue && is_overdue(takeovers, peer, state)) {
        peer->is_overdue = true;
        contact_history_on_silence(takeovers->fleet, &peer->id);
        event_log_add(takeovers->self, job, NULL, REASON_LOG_TAKEOVER_UNANSWERED,
                      fleet_node_name(takeovers->fleet, &peer->id), silent_ms / 1000 * 1000);
    }
    if (!peer->is_overdue)
        return true;
    if (state)
        state->takeover_silent_until_ms = takeovers->self->now_ms + TAKEOVER_WAIT_MS;
    if (takeovers->self->now_ms - peer->asked_ms < TAKEOVER_OVERDUE_RESEND_MS)
        return false;
    peer->asked_ms = takeovers->self->now_ms;
    return true;
}

void takeover_wait_on_reply(struct takeovers *takeovers, const struct node_id *from)
{
    struct peer_state *state = peers_find(&takeovers->net->peers, from);
    if (!state)
        return;
    state->takeover_reply_ms = takeovers->self->now_ms;
    state->takeover_silent_until_ms = 0;
}

void takeover_on_mark(const struct disk_read *read, const struct event_row *row)
{
    const struct takeovers *takeovers = read->context;
    if (row->kind == EVENT_ROW_LIST)
        low_water_load(takeovers->jobs, row->is.list);
}

void takeover_on_mark_read(const struct disk_read *read)
{
    struct takeovers *takeovers = read->context;
    assert(takeovers->jobs->low_water_reads > 0);
    if (--takeovers->jobs->low_water_reads)
        return;
    JOBS_FOR_EACH (i, takeovers->jobs)
        if (takeovers->jobs->items[i]->ownership.role == OWNER_STATE_TAKING)
            takeover_check(takeovers, takeovers->jobs->items[i]);
}

// --- peers that return or stall ---

// Returns true if this node owns the job and takes an attempt to be running on node `id`. That includes an
// attempt whose rerun has ended, because it still counts against the job's concurrency limit.
static bool relies_on(const struct takeovers *takeovers, const struct job *job, const struct node_id *id)
{
    for (size_t i = 0; job->ownership.role == OWNER_STATE_OWNER && i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        for (size_t k = 0; k < due->attempt_count; k++) {
            const struct attempt *attempt = &due->attempts[k];
            if (attempt->status == LEDGER_OPEN && node_id_equal(&attempt->executor, id) &&
                (starts_is_awaited(job, attempt) ||
                 ledger_epoch_compare(&attempt->running, &job->ownership.epoch) == 0) &&
                (!jobs_is_task(job, &due->key.target) || takeover_is_unsettled(takeovers, job, due)))
                return true;
        }
    }
    return false;
}

// Returns true if node `id` can have owned the job while it was offline, or be one of its replicas. A job
// that is pinned to this node has no other owner, so its replicas know nothing that this node does not.
static bool may_have_touched(const struct takeovers *takeovers, const struct job *job,
                             const struct node_id *id)
{
    if (fleet_is_worker(takeovers->fleet, id)) // it is queried only for the attempts that it was handed
        return false;
    return jobs_may_own(takeovers->jobs, job, id) ||
           (job->has_few_eligible && !jobs_definition(takeovers->jobs, job)->node[0]);
}

bool takeover_is_overtaken(const struct takeovers *takeovers, const struct job *job)
{
    for (size_t i = 0; i < job->pending.count; i++) {
        const struct jobs_pending *pending = &job->pending.items[i];
        const struct attempts_row *due = attempts_find(&job->attempts, &pending->key);
        for (size_t k = 0; due && k < due->attempt_count; k++) {
            const struct attempt *attempt = &due->attempts[k];
            bool is_running = ledger_epoch_compare(&attempt->running, &job->ownership.epoch) == 0;
            bool has_run = attempt->has_started && attempt->number >= pending->attempt;
            if (!node_id_equal(&attempt->executor, &takeovers->self->id) &&
                (attempt->status == LEDGER_OPEN ? is_running : has_run))
                return true;
        }
    }
    return false;
}

void takeover_on_return(struct takeovers *takeovers, const struct node_id *id)
{
    JOBS_FOR_EACH (i, takeovers->jobs) {
        struct job *job = takeovers->jobs->items[i];
        if (job->ownership.role == OWNER_STATE_NONE || !job->row || job->spec.is_per_node)
            continue;
        if (relies_on(takeovers, job, id))
            takeover_reacquire(takeovers, job);
        else if (jobs_find_queried(job, id) || may_have_touched(takeovers, job, id))
            takeover_ask(takeovers, job, id);
    }
}

void takeover_on_stall(struct takeovers *takeovers, const struct node_id *id)
{
    JOBS_FOR_EACH (i, takeovers->jobs) {
        struct job *job = takeovers->jobs->items[i];
        if (job->row && !job->spec.is_per_node && relies_on(takeovers, job, id))
            takeover_reacquire(takeovers, job);
    }
}
