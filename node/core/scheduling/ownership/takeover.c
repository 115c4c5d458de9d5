#include "node/core/scheduling/ownership/takeover.h"

#include "gossip/gossip.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/local_due_times.h"
#include "node/core/jobs/job/low_water_mark.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/job/worker_scope.h"
#include "node/core/jobs/replication/provisional_results.h"
#include "node/core/jobs/run/coalesce_results.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/triggers/triggers.h"
#include "node/ledger/attempt_table.h"
#include "proto/base/sorted_array.h"

#include <stdio.h>
#include <stdlib.h>

#define MODULE takeover

static struct job_takeover *edit(struct job *job)
{
    return ON_DEMAND(OWN(job, takeover));
}

// --- sending requests ---

// Builds a job's entry in the TAKEOVER message that this node sends. The caller sets the epoch. It holds the
// time up to which we know all triggers' due times to be handled, and the due times that have no final
// outcome.
static struct message_takeover_job build_request(const struct takeovers *takeovers, const struct job *job)
{
    assert(job->ownership.role != OWNER_STATE_NONE);
    struct message_takeover_job request = {.incarnation = job->incarnation, .decided_ms = INT64_MAX};
    snprintf(request.job, sizeof request.job, "%s", job->name);
    for (size_t i = 0; i < job->trigger_count; i++)
        request.decided_ms = MIN_OF(request.decided_ms, open_decided_ms(job, &job->triggers[i]));
    request.open_count = takeover_find_open(takeovers, job, request.open);
    request.open_count +=
        open_list_newest(job, request.open + request.open_count, MESSAGE_RANGE_MAX - request.open_count);
    takeover_events_list(takeovers, job, &request);
    return request;
}

static void clear_peers(struct job *job)
{
    if (!job->takeover)
        return;
    free(jobs_takeover(job)->peers);
    edit(job)->peers = NULL;
    edit(job)->peer_count = edit(job)->peer_capacity = 0;
}

static bool owes_reply(const struct takeovers *takeovers, const struct job_takeover_peer *peer)
{
    return !peer->answered && !fleet_is_offline(takeovers->fleet, &peer->id);
}

// Frees the list of queried nodes once an owner expects no more replies.
static void clear_if_answered(const struct takeovers *takeovers, struct job *job)
{
    for (size_t i = 0; i < jobs_takeover(job)->peer_count; i++)
        if (owes_reply(takeovers, &jobs_takeover(job)->peers[i]))
            return;
    clear_peers(job);
}

static void mark_unsent(struct takeovers *takeovers, struct job *job)
{
    takeovers->is_urgent |= job->ownership.epoch.number > 1;
    if (jobs_takeover(job)->has_unsent)
        return;
    if (!takeovers->unsent_count)
        takeovers->flush_ms = takeovers->self->now_ms + TAKEOVER_BATCH_MS;
    *APPEND(takeovers->unsent, takeovers->unsent_count, takeovers->unsent_capacity) = job->index;
    edit(job)->has_unsent = true;
}

static void add_peer_up_to(struct takeovers *takeovers, struct job *job, const struct node_id *id,
                           size_t count)
{
    const struct directory_node *node = directory_find(&takeovers->self->directory, id);
    const bool is_peer = node && !node->is_worker; // a worker does not know the other workers
    if (node_id_equal(id, &takeovers->self->id) || node_id_is_zero(id) || jobs_find_queried(job, id) ||
        jobs_takeover(job)->peer_count >= count ||
        (!is_peer && fleet_is_worker(takeovers->fleet, &takeovers->self->id)) ||
        !worker_may_be_asked(takeovers->jobs, id, MESSAGE_TAKEOVER, job->name))
        return;
    jobs_wake(takeovers->jobs, job);
    struct job_takeover *takeover = edit(job);
    struct job_takeover_peer *peer =
        SORTED_GET_NODE(takeover->peers, takeover->peer_count, takeover->peer_capacity, id);
    peer->asked_ms = takeovers->self->now_ms;
    mark_unsent(takeovers, job);
}

static void add_peer(struct takeovers *takeovers, struct job *job, const struct node_id *id)
{
    add_peer_up_to(takeovers, job, id, JOBS_QUERIED_MAX);
}

// Queries a node that may still own the job. That is exempt from the limit, or both nodes would remain
// owners.
static void add_rival(struct takeovers *takeovers, struct job *job, const struct node_id *id)
{
    add_peer_up_to(takeovers, job, id, LIMIT_MEMBER_COUNT_MAX);
}

// Returns true if a takeover cannot query all the nodes that may have returned, and so may overlook an owner.
static bool may_overlook_owner(const struct takeovers *takeovers)
{
    return takeovers->self->directory.peers.count > JOBS_QUERIED_MAX;
}

void takeover_ask(struct takeovers *takeovers, struct job *job, const struct node_id *id)
{
    assert(job->ownership.role != OWNER_STATE_NONE && !job->spec.is_per_node);
    struct job_takeover_peer *peer = jobs_find_queried(job, id);
    if (!peer) {
        add_rival(takeovers, job, id);
        return;
    }
    // A peer that keeps returning without ever replying must not restart the wait each time
    if (peer->answered)
        *peer = (struct job_takeover_peer){.id = *id, .asked_ms = takeovers->self->now_ms};
    peer->sent = false;
    mark_unsent(takeovers, job);
}

// Makes this node's takeover also query every node that was assigned an unfinished attempt of the job. Until
// such a node has replied, it may still start that attempt (rule 8).
static void add_executors(struct takeovers *takeovers, struct job *job)
{
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        for (size_t k = 0; k < due->attempt_count; k++) {
            const struct attempt *attempt = &due->attempts[k];
            if (attempt->status == LEDGER_OPEN && (attempts_is_remote(attempt) || attempt->awaited_in) &&
                takeover_is_unsettled(takeovers, job, due))
                add_peer_up_to(takeovers, job, &attempt->executor, LIMIT_MEMBER_COUNT_MAX);
        }
    }
}

// Queries a node that is no replica but may have been one lately. If it is slower than this node, it could
// have failed unnoticed and hold up the takeover, so it is queried only until anti-entropy has had time to
// hand its records to the replicas.
static void add_former_replica(struct takeovers *takeovers, struct job *job, const struct node_id *id)
{
    enum { HANDOVER_MS = 2 * EVIDENCE_SYNC_MS };
    struct node_id returned;
    if (fleet_profile(takeovers->fleet, id) <= takeovers->self->profile ||
        takeovers->self->now_ms - takeovers->fleet->returned_ms < HANDOVER_MS ||
        fleet_list(takeovers->fleet, HANDOVER_MS, &returned, 1))
        add_peer(takeovers, job, id);
}

// Makes this node's takeover query the job's current replicas. It also queries the nodes that came back
// online within the last hour, and the nodes that stood in as replicas while those were offline.
static void add_replicas(struct takeovers *takeovers, struct job *job)
{
    struct owner_rank rank;
    struct node_id without[JOBS_QUERIED_MAX];
    size_t count = fleet_list(takeovers->fleet, FLEET_HOUR_MS, without, COUNT_OF(without));
    owner_rank(takeovers->jobs, job, NULL, 0, &rank);
    OWN(job, has_few_eligible) =
        rank.count < OWNER_REPLICA_COUNT || !jobs_runs_on(takeovers->jobs, job, &rank.nodes[rank.count - 1]);
    for (size_t i = 0; i < rank.count; i++)
        add_peer(takeovers, job, &rank.nodes[i]);
    if (!count)
        return;
    owner_rank(takeovers->jobs, job, without, count, &rank);
    for (size_t i = 0; i < rank.count; i++)
        add_former_replica(takeovers, job, &rank.nodes[i]);
    for (size_t i = 0; i < count; i++)
        add_former_replica(takeovers, job, &without[i]);
}

static void begin_epoch(struct takeovers *takeovers, struct job *job)
{
    owner_state_acquire(job, &takeovers->self->id);
    attempts_begin_takeover(&job->attempts);
    edit(job)->has_new_ranges = false;
    takeover_write_promise(takeovers, job);
}

// Notes that `previous` has owned the job. What this node has missed of that time counts as a gap
// (job/low_water_mark.h), unless that node replies with an earlier gap of its own, `gap_ms`, which is
// otherwise 0.
static void note_previous(const struct takeovers *takeovers, struct job *job, const struct node_id *previous,
                          int64_t gap_ms)
{
    if (node_id_is_zero(previous) || node_id_equal(previous, &takeovers->self->id))
        return;
    const int64_t unseen_ms = evidence_receiving_since_ms(takeovers->jobs, job, previous);
    const bool is_late = job->ownership.role == OWNER_STATE_OWNER;
    if (gap_ms || is_late || fleet_is_offline(takeovers->fleet, previous))
        low_water_note_gap(job, gap_ms ? MIN_OF(gap_ms, unseen_ms) : unseen_ms);
    if (is_late)
        return;
    edit(job)->unseen_ms = MAX_OF(jobs_takeover(job)->unseen_ms, unseen_ms);
    edit(job)->has_inherited_gap |= gap_ms != 0;
}

void takeover_start(struct takeovers *takeovers, struct job *job)
{
    assert(job->row && !job->spec.is_per_node && job->ownership.role != OWNER_STATE_OWNER);
    struct node_id previous = job->ownership.promised.node;
    note_previous(takeovers, job, &previous, 0);
    if (job->ownership.is_executor)
        takeover_drop(takeovers, job);
    begin_epoch(takeovers, job);
    evidence_begin_takeover(takeovers->jobs, job);
    clear_peers(job);
    add_replicas(takeovers, job);
    add_rival(takeovers, job, &previous);
    takeover_check(takeovers, job);
}

static void log_takeover(struct takeovers *takeovers, const struct job *job)
{
    static const enum reason_code CODES[] = {[TAKEOVER_REPEAT_NONE] = REASON_LOG_TOOK_OVER,
                                             [TAKEOVER_REPEAT_RETURN] = REASON_LOG_REACQUIRED_AFTER_RETURN,
                                             [TAKEOVER_REPEAT_RECORDS] = REASON_LOG_REACQUIRED_AFTER_RECORDS};
    const uint64_t epoch = job->ownership.epoch.number;
    if (jobs_takeover(job)->peer_count && epoch == 1 && !jobs_takeover(job)->repeat_reason)
        event_log_add(takeovers->self, job, NULL, REASON_LOG_FIRST_OWNER, jobs_takeover(job)->peer_count);
    else if (jobs_takeover(job)->peer_count)
        event_log_add(takeovers->self, job, NULL, CODES[jobs_takeover(job)->repeat_reason], epoch,
                      jobs_takeover(job)->peer_count);
}

static void complete(struct takeovers *takeovers, struct job *job)
{
    struct job_takeover *takeover = edit(job);
    takeovers->self->metrics.takeovers += takeover->unseen_ms && !takeover->repeat_reason;
    if (!takeover->has_inherited_gap)
        low_water_note_gap(job, takeover->unseen_ms);
    takeover->unseen_ms = 0;
    takeover->has_inherited_gap = false;
    owner_state_complete(job);
    evidence_complete_takeover(takeovers->jobs, job);
    open_review_soon(job);
    provisional_write_job(takeovers->ledger, job->name);
    log_takeover(takeovers, job);
    edit(job)->round = edit(job)->repeat_reason = 0;
    clear_if_answered(takeovers, job);
    triggers_recover(takeovers->schedule, job);
    // Runs are not started here but at the end of this step, in case a pause of the job arrives together with
    // the takeover reply.
    schedule_job(takeovers->schedule, job);
}

// Repeats this node's takeover by querying the same nodes again. The new request also lists the unfinished
// due times that the first replies revealed, so that any node that knows their results sends them.
static void next_round(struct takeovers *takeovers, struct job *job)
{
    edit(job)->round++;
    begin_epoch(takeovers, job);
    for (size_t i = 0; i < jobs_takeover(job)->peer_count; i++) {
        struct job_takeover_peer *peer = &jobs_takeover(job)->peers[i];
        *peer = (struct job_takeover_peer){.id = peer->id,
                                           .is_overdue = peer->is_overdue && !peer->answered,
                                           .asked_ms = takeovers->self->now_ms};
    }
    mark_unsent(takeovers, job);
    takeover_check(takeovers, job);
}

void takeover_check(struct takeovers *takeovers, struct job *job)
{
    if (job->ownership.role == OWNER_STATE_OWNER)
        clear_if_answered(takeovers, job);
    if (job->ownership.role != OWNER_STATE_TAKING)
        return;
    add_executors(takeovers, job);
    for (size_t i = 0; i < jobs_takeover(job)->peer_count; i++)
        if (owes_reply(takeovers, &jobs_takeover(job)->peers[i]) && !jobs_takeover(job)->peers[i].is_overdue)
            return;
    if (jobs_takeover(job)->round < TAKEOVER_ROUND_MAX &&
        (jobs_takeover(job)->has_new_ranges || takeover_has_new_open(takeovers, job)))
        next_round(takeovers, job);
    else if (!takeovers->jobs->low_water_reads || !low_water_spares_waiting(job))
        complete(takeovers, job);
}

void takeover_drop(struct takeovers *takeovers, struct job *job)
{
    coalesce_write_job(takeovers->runs, job->name);
    owner_state_end(job);
    attempts_clear_running(&job->attempts);
    edit(job)->round = edit(job)->repeat_reason = 0;
    clear_peers(job);
    jobs_clear_pending(takeovers->jobs, job); // attempts that have not started are abandoned for good
    schedule_job(takeovers->schedule, job);
}

void takeover_cancel_repeat(struct job *job)
{
    if (job->takeover)
        edit(job)->repeat_reason = TAKEOVER_REPEAT_NONE;
}

void takeover_drop_all(struct takeovers *takeovers)
{
    JOBS_FOR_EACH (i, takeovers->jobs)
        if (takeovers->jobs->items[i]->ownership.role != OWNER_STATE_NONE ||
            takeovers->jobs->items[i]->ownership.is_executor)
            takeover_drop(takeovers, takeovers->jobs->items[i]);
}

void takeover_reacquire(struct takeovers *takeovers, struct job *job)
{
    bool was_owner = job->ownership.role == OWNER_STATE_OWNER || jobs_takeover(job)->repeat_reason;
    takeover_drop(takeovers, job);
    edit(job)->repeat_reason = was_owner ? TAKEOVER_REPEAT_RETURN : TAKEOVER_REPEAT_NONE;
    owner_enqueue(takeovers->jobs, job);
}

void takeover_repeat_all(struct takeovers *takeovers)
{
    JOBS_FOR_EACH (i, takeovers->jobs) {
        struct job *job = takeovers->jobs->items[i];
        if (job->ownership.role != OWNER_STATE_NONE && !(job->row && job->spec.is_per_node))
            takeover_reacquire(takeovers, job);
    }
}

// Returns the job's takeover request that has not yet been sent to `to`, or NULL. `job` may be NULL.
static struct job_takeover_peer *find_unsent(struct takeovers *takeovers, const struct job *job,
                                             const struct node_id *to)
{
    struct job_takeover_peer *peer =
        job && job->ownership.role != OWNER_STATE_NONE ? jobs_find_queried(job, to) : NULL;
    return peer && !peer->sent && owes_reply(takeovers, peer) ? peer : NULL;
}

static void send_requests(struct takeovers *takeovers, const struct node_id *to,
                          const struct message_takeover_job *items, size_t count)
{
    for (size_t at = 0; at < count;) {
        CLEANUP(buffer_deinit) struct buffer body = {0};
        size_t written = message_takeover_encode(items + at, count - at, &body);
        assert(written > 0); // otherwise the loop would never end
        at += written;
        links_send(takeovers->net, to, MESSAGE_TAKEOVER, buffer_view(&body));
    }
}

// Returns the epoch number to put in a takeover request to this peer. A peer accepts only a limited increase
// over the highest epoch that it knows, so one that is far behind is sent intermediate numbers first.
static uint64_t number_for(const struct job *job, const struct job_takeover_peer *peer)
{
    return peer->step ? peer->step : job->ownership.epoch.number;
}

// Returns how many more takeover requests may be sent to this peer now. Requests that have been unanswered
// for too long no longer count towards the limit.
static size_t window_for(const struct takeovers *takeovers, const struct node_id *id)
{
    const struct link *link = links_find_node(takeovers->net, id);
    bool is_busy = link && takeovers->self->now_ms < link->takeover_ms + TAKEOVER_RESEND_MS;
    return TAKEOVER_UNANSWERED_MAX - (is_busy ? link->takeover_count : 0);
}

// Sends one peer as many of its unsent requests as window_for() allows, starting at queue index `from`,
// whose request is `first`.
static void send_to_peer(struct takeovers *takeovers, size_t from, const struct node_id *to,
                         const struct message_takeover_job *first)
{
    AUTO_FREE struct message_takeover_job *items = NULL;
    size_t count = 0, capacity = 0, window = window_for(takeovers, to);
    for (size_t i = from; i < takeovers->unsent_count && count < window; i++) {
        const struct job *job = takeovers->jobs->by_index[takeovers->unsent[i]];
        struct job_takeover_peer *peer = find_unsent(takeovers, job, to);
        if (!peer)
            continue;
        peer->sent = true;
        *APPEND(items, count, capacity) = i == from ? *first : build_request(takeovers, job);
        items[count - 1].epoch_number = number_for(job, peer);
    }
    assert(count > 0);
    send_requests(takeovers, to, items, count);
    for (size_t i = 1; i < count; i++)
        takeover_events_free(&items[i]);
    struct link *link = links_find_node(takeovers->net, to);
    if (!link)
        return;
    if (window == TAKEOVER_UNANSWERED_MAX)
        link->takeover_ms = takeovers->self->now_ms;
    link->takeover_count = TAKEOVER_UNANSWERED_MAX - window + count;
}

// Sends the unsent takeover requests for the job at queue index `at`. Returns false if some must still wait.
static bool send_for_job(struct takeovers *takeovers, size_t at, const struct job *job)
{
    struct message_takeover_job request = {0}; // built once, since a rollout has thousands of executors
    bool is_sent = true;
    for (size_t i = 0; job && i < jobs_takeover(job)->peer_count; i++) {
        const struct node_id *to = &jobs_takeover(job)->peers[i].id;
        if (find_unsent(takeovers, job, to) && window_for(takeovers, to)) {
            if (!request.job[0])
                request = build_request(takeovers, job);
            send_to_peer(takeovers, at, to, &request);
        }
        is_sent &= !find_unsent(takeovers, job, to);
    }
    takeover_events_free(&request);
    return is_sent;
}

// Looks at all deferred requests, as some may have expired.
static void recheck_deferred(void *takeovers, struct timeout *timer)
{
    (void)timer;
    takeover_answer_waiting(takeovers, true);
}

static void check_deferred(struct takeovers *takeovers)
{
    bool all = takeovers->waiting_count <= TAKEOVER_WAITING_FEW &&
               takeovers->checked_changes != gossip_members(takeovers->fleet->gossip)->change_count;
    if (takeovers->has_arrivals || all)
        takeover_answer_waiting(takeovers, all);
    timer_start(&takeovers->self->timers, &takeovers->waiting_timer,
                timer_next_second_ms(takeovers->self->now_ms), recheck_deferred, takeovers);
}

// Returns true if this node should delay sending its takeover requests. It waits so that more jobs fit into
// one message, or so that a burst of new job definitions reaches the peers first.
static bool may_wait(const struct takeovers *takeovers)
{
    if (takeovers->resume_ms)
        return takeovers->self->now_ms < takeovers->resume_ms;
    if (gossip_is_flooded(takeovers->fleet->gossip) && !takeovers->is_urgent)
        return takeovers->self->now_ms < takeovers->flush_ms + TAKEOVER_RESEND_MS;
    return owner_has_work(takeovers->jobs) && takeovers->self->now_ms < takeovers->flush_ms;
}

void takeover_flush(struct takeovers *takeovers)
{
    takeover_settled(takeovers);
    if (takeovers->waiting_count)
        check_deferred(takeovers);
    if (!takeovers->unsent_count || may_wait(takeovers))
        return;
    size_t kept = 0;
    for (size_t i = 0; i < takeovers->unsent_count; i++) {
        struct job *job = takeovers->jobs->by_index[takeovers->unsent[i]];
        if (!send_for_job(takeovers, i, job))
            takeovers->unsent[kept++] = takeovers->unsent[i];
        else if (job)
            edit(job)->has_unsent = false;
    }
    takeovers->unsent_count = kept;
    takeovers->resume_ms = kept ? takeovers->self->now_ms + TAKEOVER_BATCH_MS : 0;
    timer_stop(&takeovers->self->timers, &takeovers->resume_timer);
    if (kept)
        timer_start(&takeovers->self->timers, &takeovers->resume_timer, takeovers->resume_ms, NULL, NULL);
    takeovers->is_urgent = false;
}

static void resend(struct takeovers *takeovers, struct job *job, struct job_takeover_peer *peer)
{
    if (!takeover_wait_on_silence(takeovers, job, peer))
        return;
    peer->sent = false;
    mark_unsent(takeovers, job);
}

void takeover_repeat(struct takeovers *takeovers, struct job *job)
{
    takeover_drop(takeovers, job);
    if (!jobs_may_own(takeovers->jobs, job, &takeovers->self->id)) { // no peer would answer
        owner_enqueue(takeovers->jobs, job);
        return;
    }
    edit(job)->repeat_reason = TAKEOVER_REPEAT_RECORDS;
    takeover_start(takeovers, job);
}

// An owner that no longer ranks first waits for the takeover of the node that does. That node sends no
// request if it considers itself the owner already, so it is asked.
static void ask_first_ranked(struct takeovers *takeovers, struct job *job)
{
    struct owner_rank rank;
    if (job->ownership.role != OWNER_STATE_OWNER || !job->row || job->spec.is_per_node ||
        !may_overlook_owner(takeovers))
        return;
    owner_rank(takeovers->jobs, job, NULL, 0, &rank);
    if (!rank.none_eligible)
        add_rival(takeovers, job, &rank.nodes[0]);
}

static void recheck_job(struct takeovers *takeovers, struct job *job)
{
    ask_first_ranked(takeovers, job);
    if (job->ownership.role == OWNER_STATE_OWNER && job->row && !job->spec.is_per_node &&
        (takeover_has_new_open(takeovers, job) || takeover_has_declined(takeovers, job)))
        takeover_repeat(takeovers, job);
    else
        owner_enqueue(takeovers->jobs, job);
}

// Frees the state of a takeover that has ended and left nothing to remember.
static void free_if_empty(struct job *job)
{
    const struct job_takeover *takeover = jobs_takeover(job);
    if (takeover->peers || takeover->early || takeover->round || takeover->repeat_reason ||
        takeover->has_unsent || takeover->unseen_ms)
        return;
    free(OWN(job, takeover));
    OWN(job, takeover) = NULL;
}

uint64_t takeover_maintain(struct takeovers *takeovers, struct job *job)
{
    for (size_t k = 0; job->ownership.role != OWNER_STATE_NONE && k < jobs_takeover(job)->peer_count; k++)
        if (owes_reply(takeovers, &jobs_takeover(job)->peers[k]))
            resend(takeovers, job, &jobs_takeover(job)->peers[k]);
    takeover_check(takeovers, job);
    if (jobs_takeover(job)->retry_ms && takeovers->self->now_ms >= jobs_takeover(job)->retry_ms) {
        edit(job)->retry_ms = 0;
        owner_enqueue(takeovers->jobs, job);
    }
    if (job->ranking.recheck_ms && takeovers->self->now_ms >= job->ranking.recheck_ms) {
        owner_cancel_recheck(job);
        recheck_job(takeovers, job);
    }
    if (job->ownership.role == OWNER_STATE_TAKING || jobs_takeover(job)->peer_count ||
        jobs_takeover(job)->retry_ms)
        return 0;
    free_if_empty(job);
    return job->ranking.recheck_ms ? job->ranking.recheck_ms : UINT64_MAX;
}

// --- handling replies ---

static void handle_refusal(struct takeovers *takeovers, struct job *job,
                           const struct message_promise_job *reply)
{
    assert(job->ownership.role != OWNER_STATE_NONE);
    struct ledger_epoch higher = {.number = reply->epoch_number, .node = reply->epoch_node};
    // Adopt the refusing peer's epoch only up to TAKEOVER_LEAP_MAX above ours, as it may be maliciously
    // large. If it is genuine, later refusals raise ours the rest of the way.
    if (higher.number - job->ownership.epoch.number > TAKEOVER_LEAP_MAX)
        higher = (struct ledger_epoch){.number = job->ownership.epoch.number + TAKEOVER_LEAP_MAX};
    owner_state_observe(job, &higher);
    if (job->ownership.role == OWNER_STATE_OWNER) {
        takeover_reacquire(takeovers, job);
        return;
    }
    takeover_drop(takeovers, job);
    // Try again in the next round, within a second. Rounds differ between nodes, which separates rival
    // candidates. After a partition several refusals in a row are common, and the job has no owner meanwhile.
    edit(job)->retry_ms = takeovers->self->now_ms + 1;
}

// Returns true if the node is a worker that at most executes attempts of the job, and so knows of nothing
// else.
static bool is_mere_executor(const struct takeovers *takeovers, const struct job *job,
                             const struct node_id *id)
{
    return worker_rule_from(takeovers->fleet, id, WORKER_MESSAGE, MESSAGE_TAKEOVER_REPLY) != WORKER_ALLOWED &&
           !(job->row && jobs_runs_on(takeovers->jobs, job, id) &&
             jobs_definition(takeovers->jobs, job)->node[0]);
}

static void merge_reply(struct takeovers *takeovers, struct job *job, const struct node_id *from,
                        const struct message_promise_job *reply)
{
    assert(job->ownership.role != OWNER_STATE_NONE);
    for (size_t i = 0; i < reply->running_count; i++)
        attempts_mark_running(&job->attempts, &reply->running[i], &job->ownership.epoch);
    if (is_mere_executor(takeovers, job, from))
        return;
    for (size_t i = 0; i < reply->cursor_count; i++) {
        const struct message_cursor *cursor = &reply->cursors[i];
        if (jobs_find_trigger(job, cursor->schedule_version, cursor->trigger) &&
            cursor->decided_ms <= takeovers->self->wall_ms + CLOCK_HORIZON_MS) {
            cursor_merge(&job->triggers[cursor->trigger],
                         MIN_OF(cursor->decided_ms, takeovers->self->wall_ms));
            if (cursor->claimed_ms <= cursor->decided_ms)
                local_due_note(&job->triggers[cursor->trigger], cursor->claimed_ms, cursor->local_ms);
        }
    }
    note_previous(takeovers, job, &reply->previous_owner, reply->gap_ms);
    evidence_on_reply(takeovers->jobs, job, &reply->evidence);
    low_water_adopt(takeovers->jobs, job, reply->low_water_ms);
    edit(job)->has_new_ranges |= open_import(takeovers->jobs, job, reply->open, reply->open_count);
}

// Prepares a takeover request with an intermediate epoch for a peer whose highest known epoch, `promised`, is
// too far below ours to accept in one step. Returns false if the peer has already reached our epoch.
static bool raise_epoch(struct takeovers *takeovers, struct job *job, struct job_takeover_peer *peer,
                        uint64_t promised)
{
    uint64_t number = job->ownership.epoch.number - promised > TAKEOVER_LEAP_MAX
                          ? promised + TAKEOVER_LEAP_MAX
                          : job->ownership.epoch.number;
    bool is_higher = number > peer->step;
    if (promised >= job->ownership.epoch.number)
        return false;
    assert(number > promised && number <= job->ownership.epoch.number);
    peer->step = number;
    peer->sent &= !is_higher; // resend at once only if the peer's epoch has advanced
    mark_unsent(takeovers, job);
    return true;
}

static void handle_reply(struct takeovers *takeovers, const struct node_id *from,
                         const struct message_promise_job *reply)
{
    struct job *job = jobs_find(takeovers->jobs, reply->job);
    struct job_takeover_peer *peer =
        job && job->ownership.role != OWNER_STATE_NONE ? jobs_find_queried(job, from) : NULL;
    if (!peer || job->incarnation != reply->incarnation || number_for(job, peer) != reply->request_epoch)
        return;
    bool is_promised = reply->epoch_number == reply->request_epoch &&
                       node_id_equal(&reply->epoch_node, &takeovers->self->id);
    if (!is_promised && reply->epoch_number >= reply->request_epoch) {
        handle_refusal(takeovers, job, reply);
        return;
    }
    // The peer owns the job and does not yield it, because this node does not rank first in its view. Waiting
    // for it costs no runs, but there must not be two owners meanwhile.
    if (!is_promised && node_id_equal(&reply->epoch_node, from) &&
        reply->request_epoch - reply->epoch_number <= TAKEOVER_LEAP_MAX) {
        peer->tries = 0;
        peer->is_overdue = false;
        if (job->ownership.role != OWNER_STATE_OWNER)
            return;
        takeover_reacquire(takeovers, job);
        if (may_overlook_owner(takeovers)) {
            takeover_start(takeovers, job);
            add_rival(takeovers, job, from);
        }
        return;
    }
    // A worker that the job no longer selects has deleted the job, after delivering its records
    const bool has_deleted = !reply->epoch_number && fleet_is_attached(takeovers->fleet, from) && job->row &&
                             !jobs_runs_on(takeovers->jobs, job, from);
    if (!has_deleted && raise_epoch(takeovers, job, peer, reply->epoch_number))
        return;
    const bool is_first_reply = !peer->answered; // each peer may name only one further node
    peer->answered = true;
    if (is_first_reply && !is_mere_executor(takeovers, job, from))
        add_rival(takeovers, job, &reply->previous_owner);
    merge_reply(takeovers, job, from, reply);
    if (job->ownership.role == OWNER_STATE_OWNER && takeover_is_overtaken(takeovers, job))
        takeover_reacquire(takeovers, job);
    else if (job->ownership.role == OWNER_STATE_OWNER)
        owner_enqueue(takeovers->jobs, job); // recovers the attempts that the reply has revealed
    takeover_check(takeovers, job);
}

bool takeover_on_reply(struct takeovers *takeovers, const struct node_id *from, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_promise reply;
    bool is_well_formed = message_promise_decode(body, &arena, &reply) == 0;
    for (size_t i = 0; is_well_formed && i < reply.count; i++)
        handle_reply(takeovers, from, &reply.jobs[i]);
    if (is_well_formed)
        takeover_wait_on_reply(takeovers, from);
    struct link *link = links_find_node(takeovers->net, from);
    if (is_well_formed && link) {
        link->takeover_count = TAKEOVER_UNANSWERED_MAX - window_for(takeovers, from);
        link->takeover_count -= MIN_OF(link->takeover_count, reply.count);
        link->takeover_ms = takeovers->self->now_ms;
    }
    return is_well_formed;
}
