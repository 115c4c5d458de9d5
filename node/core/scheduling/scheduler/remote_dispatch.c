#include "node/core/scheduling/scheduler/remote_dispatch.h"

#include "gossip/gossip.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/paths.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/jobs/causes/completion_delivery.h"
#include "node/core/jobs/causes/upstream_proof.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/executor_placement.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/services.h"
#include "node/core/jobs/replication/ledger_writer.h"
#include "node/core/jobs/replication/replication.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/scheduler/vote_deferral.h"
#include "node/core/scheduling/triggers/delivery_runs.h"
#include "node/ledger/occurrence_id.h"
#include "proto/base/backoff.h"
#include "proto/base/sorted_array.h"
#include "proto/reason/reason.h"

#include <stdlib.h>
#include <string.h>

static const struct backoff RESEND = {REMOTE_DISPATCH_RESEND_MS, REMOTE_DISPATCH_RESEND_MS_MAX};

void remote_dispatch_deinit(struct remote_dispatch *remote)
{
    free(remote->items);
    free(remote->unreachable);
    *remote = (struct remote_dispatch){0};
}

struct attempts_key remote_dispatch_key_of(const struct remote_dispatch_item *item)
{
    return attempts_key_of(&item->claim.occurrence, item->claim.occurrence.due_ms);
}

struct remote_dispatch_item *remote_dispatch_add_item(struct schedule *schedule,
                                                      enum remote_dispatch_state state,
                                                      const struct ledger_claim *claim, int64_t since_ms)
{
    struct remote_dispatch *remote = &schedule->remote;
    struct remote_dispatch_item *item = APPEND(remote->items, remote->count, remote->capacity);
    *item = (struct remote_dispatch_item){.state = state, .claim = *claim, .since_ms = MAX_OF(since_ms, 0)};
    return item;
}

static struct remote_dispatch_item *find_item(const struct remote_dispatch *remote, const struct run_id *run,
                                              const struct ledger_epoch *epoch)
{
    for (size_t i = remote->count; i-- > 0;)
        if (run_id_equal(&remote->items[i].claim.run, run) &&
            ledger_epoch_compare(&remote->items[i].claim.epoch, epoch) == 0)
            return &remote->items[i];
    return NULL;
}

static struct ledger_claim claim_for(struct schedule *schedule, const struct job *job,
                                     const struct attempts_key *key, const struct attempt *attempt)
{
    const struct occurrence_id occurrence = jobs_occurrence_id(job, key);
    struct ledger_claim claim = schedule_claim_of(schedule, job, key, attempt->number);
    claim.executor = attempt->executor;
    claim.executor_generation = attempt->generation;
    claim.run = run_id_of(&occurrence, &claim.executor, claim.executor_generation, claim.attempt);
    return claim;
}

struct ledger_claim remote_dispatch_new_claim(struct schedule *schedule, const struct job *job,
                                              const struct jobs_pending *pending,
                                              const struct node_id *executor)
{
    const struct attempt attempt = {.number = pending->attempt,
                                    .executor = *executor,
                                    .generation = fleet_generation(schedule->fleet, executor)};
    return claim_for(schedule, job, &pending->key, &attempt);
}

// Sends MESSAGE_DISPATCH to the node that is to run the attempt. If the job depends on other jobs, first
// sends their results, which that node needs as proof that the run may start.
void remote_dispatch_send_message(struct schedule *schedule, const struct job *job,
                                  struct remote_dispatch_item *item, enum message_dispatch_kind kind)
{
    const struct attempts_key key = remote_dispatch_key_of(item);
    const struct message_dispatch message = {kind, item->tries >= REMOTE_DISPATCH_TRIES, item->since_ms,
                                             item->claim, item->tries};
    if (run_kind_of_key(&key) == RUN_EVENT && item->tries <= REMOTE_DISPATCH_TRIES &&
        completions_may_go_to(schedule->jobs, job, &item->claim.executor))
        (void)completions_send(schedule->sources, job, &key, &item->claim.executor);
    if (!hash_equal(&item->claim.definition, &job->spec.definition_id) &&
        item->tries <= REMOTE_DISPATCH_TRIES)
        sync_send(schedule->net, &item->claim.executor, &item->claim.definition);
    if (kind != MESSAGE_DISPATCH_CANCEL)
        delivery_runs_send(schedule, job, &key.cause, &item->claim.executor);
    LINKS_SEND(schedule->net, &item->claim.executor, MESSAGE_DISPATCH, message_dispatch_encode, &message);
}

void remote_dispatch_cancel_superseded(struct schedule *schedule, struct job *job)
{
    for (size_t i = 0; job->ownership.role == OWNER_STATE_OWNER && i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        for (size_t k = 0; k < due->attempt_count; k++) {
            const struct attempt *attempt = &due->attempts[k];
            const struct node_id *node = &attempt->executor;
            if (attempt->status != LEDGER_OPEN || !attempts_is_remote(attempt) ||
                !fleet_is_worker(schedule->fleet, node) ||
                !services_is_superseded(job, &due->key, &attempt->run) ||
                (services_node_reports(schedule->jobs, node) && !services_newest_wins(schedule->jobs, job)))
                continue;
            struct remote_dispatch_item item = {.claim = claim_for(schedule, job, &due->key, attempt)};
            if (!fleet_is_offline(schedule->fleet, node))
                remote_dispatch_send_message(schedule, job, &item, MESSAGE_DISPATCH_CANCEL);
            if (attempt->generation ==
                fleet_generation(schedule->fleet, node)) // otherwise it may never answer
                jobs_wake(schedule->jobs, job);
        }
    }
}

// Decrements the node's estimated free slots, until its next ping reports the real number.
static void reserve_slot(struct schedule *schedule, const struct node_id *node)
{
    uint8_t count = (uint8_t)MAX_OF(fleet_free_slots(schedule->fleet, node) - 1, 0);
    if (node_id_equal(node, &schedule->self->id))
        schedule->fleet->free_slots = count;
    else
        gossip_set_peer_slots(schedule->fleet->gossip, node, count);
}

void remote_dispatch_to(struct schedule *schedule, struct job *job, const struct jobs_pending *pending,
                        const struct node_id *executor)
{
    assert(job->ownership.role == OWNER_STATE_OWNER && !job->spec.is_per_node && !pending->entry);
    assert(!node_id_equal(executor, &schedule->self->id));
    const struct ledger_claim claim = remote_dispatch_new_claim(schedule, job, pending, executor);
    struct remote_dispatch_item *item =
        remote_dispatch_add_item(schedule, REMOTE_DISPATCH_CLAIMED, &claim, pending->start_ms);
    placement_commit(schedule->jobs, job, &pending->key, executor);
    item->first_ticket = schedule->self->outbox.ticket + 1;
    item->is_unsent = true;
    item->claimed_ms = schedule->self->now_ms;
    item->next_ms = schedule->self->now_ms + REMOTE_DISPATCH_TRIES * REMOTE_DISPATCH_RESEND_MS;
    ledger_writer_claim(schedule->ledger, job, &claim);
    struct attempts_row *due = attempts_find(&job->attempts, &pending->key);
    struct attempt *attempt = attempts_find_attempt(due, &claim.run);
    attempt->running = attempt->unsent = job->ownership.epoch;
    attempt->is_deferred = false;
    // Remember when the attempt was queued, so that it is not considered late if the other node does not run
    // it and this node claims it again.
    due->queued_ms = pending->start_ms;
}

bool remote_dispatch_choose_executor(struct schedule *schedule, const struct job *job,
                                     struct placement_request request, struct node_id *ret_node)
{
    struct node_id declined[REMOTE_DISPATCH_OFFER_COUNT];
    const bool has_choice = run_target_of(&request.key->target) != RUN_ONE_NODE;
    for (size_t i = 0;
         has_choice && i < schedule->remote.count && request.declined_count < COUNT_OF(declined); i++) {
        const struct remote_dispatch_item *item = &schedule->remote.items[i];
        bool has_not_agreed = item->state == REMOTE_DISPATCH_DECLINED ||
                              (item->state == REMOTE_DISPATCH_OFFERED && item->tries);
        if (has_not_agreed && strcmp(item->claim.occurrence.job, job->name) == 0)
            declined[request.declined_count++] = item->claim.executor;
    }
    request.declined = declined;
    request.unreachable = schedule->remote.unreachable;
    request.unreachable_count = schedule->remote.unreachable_count;
    if (!placement_choose(schedule->jobs, job, &request, ret_node))
        return false;
    if (request.is_offload)
        reserve_slot(schedule, ret_node);
    return true;
}

// Records that an attempt will not run because no node is eligible. The attempt is claimed first if it has no
// claim yet. A skip record for a task without a claim would be ignored, and the fan-out run that the task
// belongs to would wait forever.
static void close_unplaced(struct schedule *schedule, struct job *job, const struct jobs_pending *pending)
{
    const struct placement_request request = {.key = &pending->key,
                                              .unreachable = schedule->remote.unreachable,
                                              .unreachable_count = schedule->remote.unreachable_count};
    const struct ledger_claim claim = schedule_claim_of(schedule, job, &pending->key, pending->attempt);
    if (!attempts_find(&job->attempts, &pending->key))
        ledger_writer_claim(schedule->ledger, job, &claim);
    const struct reason reason = placement_explain(schedule->jobs, job, &request);
    schedule_close(schedule, job, &pending->key, pending->attempt > 1 ? LEDGER_LOST : LEDGER_MISSED,
                   reason.packed);
}

// A due time is followed by the next, and a run that asks for particular nodes reports their absence.
static bool may_await_node(const struct schedule *schedule, const struct job *job,
                           const struct attempts_key *key)
{
    return run_kind_of_key(key) != RUN_CALENDAR && run_target_of(&key->target) != RUN_ONE_NODE &&
           job->spec.fanout_kind != SPREAD_NODES && !placement_find_request(schedule->jobs, key);
}

// Returns true if an earlier run of a serial job waits for votes here. Only on this node does a run give way
// to it.
static bool must_give_way(const struct schedule *schedule, const struct job *job,
                          const struct jobs_pending *pending)
{
    for (size_t i = 0; job->spec.is_at_most_once && !pending->key.due_ms && pending->progress.caused_ms &&
                       i < job->pending.count;
         i++) {
        const struct jobs_pending *other = &job->pending.items[i];
        if (!other->key.due_ms && attempt_awaits_votes(&other->progress) &&
            schedule_is_before(job, other, pending))
            return definition_parallel_count(jobs_definition(schedule->jobs, job)) == 1 &&
                   placement_allows(schedule->jobs, &pending->key, &schedule->self->id);
    }
    return false;
}

enum remote_dispatch_place remote_dispatch_place(struct schedule *schedule, struct job *job,
                                                 const struct jobs_pending *pending)
{
    struct node_id node = schedule->self->id;
    if ((pending->is_placed || must_give_way(schedule, job, pending)) && !schedule->self->aside.packed[0] &&
        jobs_runs_on(schedule->jobs, job, &node))
        return REMOTE_DISPATCH_HERE;
    if (probe_must_wait(schedule, job, pending))
        return REMOTE_DISPATCH_LATER;
    const struct placement_request request = {.key = &pending->key};
    bool is_chosen = placement_is_needed(schedule->jobs, job, &pending->key, pending->attempt);
    if (is_chosen) {
        if (!remote_dispatch_choose_executor(schedule, job, request, &node)) {
            if (may_await_node(schedule, job, &pending->key))
                return REMOTE_DISPATCH_LATER;
            close_unplaced(schedule, job, pending);
            return REMOTE_DISPATCH_GONE;
        }
    } else if (placement_avoids(schedule->jobs, job, &pending->key, &node)) {
        is_chosen = remote_dispatch_choose_executor(schedule, job, request, &node); // or else it stays here
    }
    const enum probe_advice advice = probe_steer(schedule, job, pending, &node);
    if (advice == PROBE_ASK)
        remote_dispatch_send_message(
            schedule, job,
            &(struct remote_dispatch_item){.claim = remote_dispatch_new_claim(schedule, job, pending, &node)},
            MESSAGE_DISPATCH_PROBE);
    if (advice != PROBE_GO)
        return REMOTE_DISPATCH_LATER;
    if (is_chosen || !node_id_equal(&node, &schedule->self->id))
        reserve_slot(schedule, &node);
    if (node_id_equal(&node, &schedule->self->id)) {
        placement_commit(schedule->jobs, job, &pending->key, &node);
        return REMOTE_DISPATCH_HERE;
    }
    remote_dispatch_to(schedule, job, pending, &node);
    return REMOTE_DISPATCH_GONE;
}

// --- replies to offers and dispatches ---

// Sends a queued attempt to the node that has accepted the offer to run it, unless the attempt has started on
// this node in the meantime.
static void handle_accept(struct schedule *schedule, struct job *job, struct remote_dispatch_item offered)
{
    const struct attempts_key key = remote_dispatch_key_of(&offered);
    for (size_t i = 0; i < job->pending.count; i++) {
        struct jobs_pending pending = job->pending.items[i];
        if (!pending.entry || pending.attempt != offered.claim.attempt ||
            attempts_key_compare(&pending.key, &key))
            continue;
        pending = jobs_remove_pending(schedule->jobs, job, i);
        event_log_add(schedule->self, job, &key, REASON_LOG_OFFLOADED,
                      fleet_node_name(schedule->fleet, &offered.claim.executor));
        remote_dispatch_to(schedule, job, &pending, &offered.claim.executor);
        schedule_job(schedule, job);
        return;
    }
}

// Returns true if the same node already refused to run this job a moment ago, in which case the caller
// ignores the new refusal. Each refusal makes the owner repeat its takeover and assign the attempt again. If
// only that node is eligible, this would otherwise be a tight loop.
static bool is_repeat_refusal(const struct remote_dispatch *remote,
                              const struct remote_dispatch_item *refused)
{
    for (size_t i = 0; refused->tries < REMOTE_DISPATCH_TRIES && i < remote->count; i++) {
        const struct remote_dispatch_item *item = &remote->items[i];
        if (item->state == REMOTE_DISPATCH_DECLINED &&
            node_id_equal(&item->claim.executor, &refused->claim.executor) &&
            strcmp(item->claim.occurrence.job, refused->claim.occurrence.job) == 0)
            return true;
    }
    return false;
}

// Returns the unfinished attempt that `item` tracks. Returns NULL if the attempt has ended, if the node
// running it is dead, or if this node has lost or re-acquired the job since it assigned the attempt. An
// ended attempt may have left the table, and a peer may since have sent its claim again without the result.
static struct attempt *find_open(const struct schedule *schedule, const struct job *job,
                                 const struct remote_dispatch_item *item)
{
    const struct attempts_key key = remote_dispatch_key_of(item);
    bool is_owned = job && job->row && job->incarnation == item->claim.occurrence.incarnation &&
                    job->ownership.role == OWNER_STATE_OWNER &&
                    ledger_epoch_compare(&job->ownership.epoch, &item->claim.epoch) == 0;
    const struct attempts_row *due = is_owned ? attempts_find(&job->attempts, &key) : NULL;
    struct attempt *attempt = due ? attempts_find_attempt(due, &item->claim.run) : NULL;
    const bool is_open = attempt && attempt->status == LEDGER_OPEN &&
                         ledger_epoch_compare(&attempt->running, &item->claim.epoch) == 0;
    return is_open && !fleet_is_offline(schedule->fleet, &attempt->executor) ? attempt : NULL;
}

static void handle_deferral(struct schedule *schedule, struct job *job, struct remote_dispatch_item *item,
                            uint32_t number)
{
    struct attempt *attempt = find_open(schedule, job, item);
    if (!attempt || attempt->is_cancelled || !job->spec.is_at_most_once || number != item->tries - 1)
        return;
    attempt->is_deferred = true;
    item->resumed_ms = 0;
    item->next_ms = schedule->self->now_ms + VOTE_DEFERRAL_PAUSE_MS;
    schedule_wake(schedule, job); // a later run goes before the next deferred one
}

bool remote_dispatch_on_reply(struct schedule *schedule, struct job *job,
                              const struct message_dispatch *message)
{
    struct remote_dispatch *remote = &schedule->remote;
    struct remote_dispatch_item *item = find_item(remote, &message->claim.run, &job->ownership.epoch);
    bool is_refusal = message->kind == MESSAGE_DISPATCH_REFUSED,
         is_deferral = message->kind == MESSAGE_DISPATCH_DEFERRED;
    if (!item || job->ownership.role != OWNER_STATE_OWNER ||
        item->state != (is_refusal || is_deferral ? REMOTE_DISPATCH_SENT : REMOTE_DISPATCH_OFFERED) ||
        !node_id_equal(&item->claim.executor, &message->claim.executor) ||
        strcmp(item->claim.occurrence.job, job->name) != 0 || (is_refusal && is_repeat_refusal(remote, item)))
        return false;
    if (is_deferral) {
        handle_deferral(schedule, job, item, message->number);
        return false;
    }
    if (message->kind == MESSAGE_DISPATCH_ACCEPT) {
        const struct remote_dispatch_item offered = *item;
        SORTED_REMOVE(remote->items, remote->count, (size_t)(item - remote->items));
        handle_accept(schedule, job, offered);
        return false;
    }
    item->state = REMOTE_DISPATCH_DECLINED;
    item->next_ms = schedule->self->now_ms + REMOTE_DISPATCH_DECLINED_MS;
    return is_refusal;
}

// --- sending dispatches ---

// Sends START or CANCEL to the node that was assigned the attempt, and schedules the next resend. Returns
// false if nothing more needs to be sent for this attempt.
static bool send_dispatch(struct schedule *schedule, struct remote_dispatch_item *item)
{
    const struct job *job = jobs_find(schedule->jobs, item->claim.occurrence.job);
    struct attempt *attempt = find_open(schedule, job, item);
    if (!attempt)
        return false;
    if (attempt->is_deferred && !attempt->is_cancelled) {
        const struct attempts_key key = remote_dispatch_key_of(item);
        if (!schedule_may_resume(schedule, job, &key))
            return true;
        attempt->is_deferred = false;
        item->resumed_ms = schedule->self->now_ms;
    }
    item->state = REMOTE_DISPATCH_SENT;
    item->next_ms = 0;
    if (item->is_unsent && !links_find_working(schedule->net, &item->claim.executor, false))
        return true;
    item->is_unsent = false;
    attempt->unsent = (struct ledger_epoch){0};
    remote_dispatch_send_message(schedule, job, item,
                                 attempt->is_cancelled ? MESSAGE_DISPATCH_CANCEL : MESSAGE_DISPATCH_START);
    item->next_ms = schedule->self->now_ms + backoff_after_ms(&RESEND, item->tries);
    item->tries++;
    return true;
}

static bool await_replicas(struct schedule *schedule, struct remote_dispatch_item *item)
{
    struct node_id awaited;
    if (!item->last_ticket)
        item->last_ticket = schedule->self->outbox.ticket;
    assert(item->last_ticket >= item->first_ticket); // writing the claim queued at least one disk write
    bool is_stored = replication_is_stored(schedule->ledger, item->first_ticket, item->last_ticket, &awaited);
    bool is_overdue = schedule->self->now_ms - item->claimed_ms >= REMOTE_DISPATCH_REPLICA_WAIT_MS;
    if (!is_stored && is_overdue && !node_id_equal(&awaited, &schedule->self->id)) {
        const struct attempts_key key = remote_dispatch_key_of(item);
        const struct job *job = jobs_find(schedule->jobs, item->claim.occurrence.job);
        if (job)
            event_log_add(schedule->self, job, &key, REASON_LOG_CLAIM_UNCONFIRMED,
                          fleet_node_name(schedule->fleet, &awaited));
        is_stored = true;
    }
    if (is_stored)
        return send_dispatch(schedule, item);
    if (schedule->self->now_ms < item->next_ms)
        return true;
    item->next_ms = schedule->self->now_ms + REMOTE_DISPATCH_RESEND_MS;
    return find_open(schedule, jobs_find(schedule->jobs, item->claim.occurrence.job), item) != NULL;
}

static bool advance_item(struct schedule *schedule, struct remote_dispatch_item *item)
{
    // This runs after every event, and the tasks of a large batch may wait for sockets for some seconds.
    const struct path *path = item->is_unsent ? paths_find(schedule->net, &item->claim.executor) : NULL;
    if (path && path->count && path->is_postponed && item->state == REMOTE_DISPATCH_SENT)
        return true;
    if (item->is_unsent)
        paths_search(schedule->net, &item->claim.executor, false);
    if (item->state == REMOTE_DISPATCH_CLAIMED)
        return await_replicas(schedule, item);
    if (schedule->self->now_ms < item->next_ms)
        return true;
    if (item->state == REMOTE_DISPATCH_SENT)
        return send_dispatch(schedule, item);
    item->next_ms = schedule->self->now_ms + REMOTE_DISPATCH_DECLINED_MS;
    // Keep an unanswered offer for a while, to accept a late reply
    return item->state == REMOTE_DISPATCH_OFFERED && !item->tries++;
}

void remote_dispatch_send(struct schedule *schedule)
{
    struct remote_dispatch *remote = &schedule->remote;
    enum { ITEMS_PER_MS = 128 }; // thousands of tasks must not be visited after each of their results
    size_t kept = 0;
    if (schedule->self->now_ms < remote->pause_end_ms) {
        timer_start(&schedule->self->timers, &remote->pause_timer, remote->pause_end_ms, NULL, NULL);
        return;
    }
    for (size_t i = 0; i < remote->count; i++)
        if (advance_item(schedule, &remote->items[i]) && kept++ != i)
            remote->items[kept - 1] = remote->items[i];
    remote->count = kept;
    remote->pause_end_ms = schedule->self->now_ms + kept / ITEMS_PER_MS;
}

// --- executors without a path ---

bool remote_dispatch_is_unreachable(const struct schedule *schedule, const struct node_id *node)
{
    return node_id_is_among(node, schedule->remote.unreachable, schedule->remote.unreachable_count);
}

// Forgets the unreachable nodes that have a link again or are offline, and searches for paths to the others.
static void search_paths(void *context, struct timeout *timer)
{
    struct schedule *schedule = context;
    struct remote_dispatch *remote = &schedule->remote;
    const bool is_due = schedule->self->now_ms >= remote->search_ms;
    if (is_due)
        remote->search_ms = schedule->self->now_ms + REMOTE_DISPATCH_SEARCH_MS;
    for (size_t i = remote->unreachable_count; i-- > 0;) {
        const struct node_id *node = &remote->unreachable[i];
        if (fleet_is_offline(schedule->fleet, node) || links_find_working(schedule->net, node, false))
            SORTED_REMOVE(remote->unreachable, remote->unreachable_count, i);
        else if (is_due)
            paths_search(schedule->net, node, false);
    }
    if (remote->unreachable_count)
        timer_start_lazy(&schedule->self->timers, timer, timer_next_second_ms(schedule->self->now_ms),
                         search_paths, schedule);
}

bool remote_dispatch_give_up(struct schedule *schedule, struct job **ret_job)
{
    struct remote_dispatch *remote = &schedule->remote;
    *ret_job = NULL;
    for (size_t i = 0; i < remote->count; i++) {
        const struct remote_dispatch_item *item = &remote->items[i];
        const struct node_id *node = &item->claim.executor;
        if (paths_unreachable_ms(schedule->net, node) < REMOTE_DISPATCH_UNREACHABLE_MS)
            continue;
        struct job *job = jobs_find(schedule->jobs, item->claim.occurrence.job);
        if (!find_open(schedule, job, item))
            continue;
        if (!remote_dispatch_is_unreachable(schedule, node))
            *APPEND(remote->unreachable, remote->unreachable_count, remote->unreachable_capacity) = *node;
        timer_start_lazy(&schedule->self->timers, &remote->search_timer,
                         timer_next_second_ms(schedule->self->now_ms), search_paths, schedule);
        *ret_job = job;
    }
    return *ret_job != NULL;
}

// --- cancelling ---

// Marks an attempt on another node as cancelled and schedules a CANCEL message to that node. If the job's
// previous owner assigned the attempt, this node is not tracking it yet and adds an entry for it.
static void cancel_attempt(struct schedule *schedule, struct job *job, const struct attempts_key *key,
                           struct attempt *attempt)
{
    attempt->is_cancelled = true;
    if (node_id_equal(&attempt->executor, &schedule->self->id) ||
        !fleet_capacity(schedule->fleet, &attempt->executor))
        return;
    const struct ledger_claim claim = claim_for(schedule, job, key, attempt);
    struct remote_dispatch_item *item = find_item(&schedule->remote, &attempt->run, &job->ownership.epoch);
    if (!item)
        item = remote_dispatch_add_item(schedule, REMOTE_DISPATCH_SENT, &claim, attempt->claimed_ms);
    item->next_ms = 0;
}

void remote_dispatch_cancel(struct schedule *schedule, struct job *job, const struct run_id *run)
{
    for (size_t i = 0; job->row && job->ownership.role == OWNER_STATE_OWNER && i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        for (size_t k = 0; (!run || attempts_find_attempt(due, run)) && k < due->attempt_count; k++) {
            struct attempt *attempt = &due->attempts[k];
            if (attempt->status == LEDGER_OPEN && !attempt->is_cancelled &&
                ledger_epoch_compare(&attempt->running, &job->ownership.epoch) == 0)
                cancel_attempt(schedule, job, &due->key, attempt);
        }
    }
}
