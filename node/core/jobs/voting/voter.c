#include "node/core/jobs/voting/voter.h"

#include <stdlib.h>

#include "crdt/fair_share.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/worker_scope.h"
#include "proto/base/sorted_array.h"

#define FLOOR_KEY VOTE_STORE_META_PREFIX "floor"

enum { SEALS_RESEND_MS = 900 }; // just below the interval of the housekeeping rounds

struct voter_reservation {
    struct hash job;
    struct ballot_value value;
    uint64_t until_ms;
};

struct voter_reply {
    uint64_t ticket; // the disk write that must be durable first, or 0
    struct node_id to;
    enum message_type type;
    struct buffer body; // owned
};

void voter_init(struct voter *voter, struct net *net, struct jobs *jobs)
{
    *voter = (struct voter){.self = net->self,
                            .fleet = net->fleet,
                            .net = net,
                            .jobs = jobs,
                            .store.self = net->self,
                            .recovery = {.net = net, .store = &voter->store, .list = &voter->list}};
}

void voter_deinit(struct voter *voter)
{
    for (size_t i = 0; i < voter->reply_count; i++)
        buffer_deinit(&voter->replies[i].body);
    free(voter->replies);
    free(voter->reservations);
    seals_deinit(&voter->seals);
    vote_store_deinit(&voter->store);
}

void voter_load(struct voter *voter, const char *key, struct bytes value)
{
    if (strcmp(key, FLOOR_KEY) != 0) {
        vote_store_load(&voter->store, key, value);
        return;
    }
    struct wire wire = wire_reading(value);
    struct vote_floor floor = {0};
    vote_wire_floor(&wire, &floor);
    if (wire_is_done(&wire))
        voter->floor = floor;
}

// --- state ---

static bool trusts_clock(const struct self *self)
{
    return self->clock.was_checked && clock_is_trusted(self) && clock_is_sure(self) &&
           !clock_is_in_doubt(self) && !self->clock.correction_ms;
}

static bool has_floor(const struct voter *voter)
{
    return hash_equal(&voter->floor.lists, &voter->lists);
}

static enum member_voter_state state_of(const struct voter *voter)
{
    const struct self *self = voter->self;
    if (voter_list_find(&voter->list, &self->id) < 0 || fleet_is_out(voter->fleet) ||
        fleet_is_worker(voter->fleet, &self->id))
        return MEMBER_VOTER_NONE;
    if (self->storage != EVENT_STORAGE_OK)
        return MEMBER_VOTER_CANNOT_STORE;
    if (self->clock.was_checked && !trusts_clock(self))
        return MEMBER_VOTER_CLOCK_UNTRUSTED;
    if (!has_floor(voter))
        return MEMBER_VOTER_AWAITS_SEALS;
    return vote_recovery_is_done(&voter->recovery) ? MEMBER_VOTER_READY : MEMBER_VOTER_RECOVERING;
}

static timer_callback ask_for_seals;

static void refresh(struct voter *voter)
{
    const struct authority_log *log = &voter->self->authority;
    if (trusts_clock(voter->self))
        vote_recovery_note_clock(&voter->recovery);
    if (voter->log_generation == log->generation)
        return;
    voter->log_generation = log->generation;
    const struct hash lists = seals_digest(log);
    if (hash_equal(&lists, &voter->lists))
        return;
    voter->lists = lists;
    voter->list = voter_list_current(log);
    if (voter->fleet->voter.state) // the announced state is that under the old list
        fleet_renew(voter->fleet);
    seals_deinit(&voter->seals);
    vote_recovery_restart(&voter->recovery);
    ask_for_seals(voter, &voter->seals_timer);
}

// --- sending ---

// Sends a message once the write `ticket` is durable. A message to this node always goes through the queue.
static void send_after(struct voter *voter, uint64_t ticket, const struct node_id *to, enum message_type type,
                       const void *message)
{
    struct buffer body = {0};
    vote_message_encode(type, message, &body);
    if (ticket || node_id_equal(to, &voter->self->id)) {
        *APPEND(voter->replies, voter->reply_count, voter->reply_capacity) =
            (struct voter_reply){ticket, *to, type, body};
        return;
    }
    (void)links_send(voter->net, to, type, buffer_view(&body));
    buffer_deinit(&body);
}

static bool is_durable(const struct voter *voter, const struct voter_reply *reply)
{
    return !reply->ticket ||
           (reply->ticket <= voter->self->settled_ticket && voter->self->storage == EVENT_STORAGE_OK);
}

static void send_replies(struct voter *voter)
{
    size_t kept = 0;
    for (size_t i = 0; i < voter->reply_count; i++) {
        struct voter_reply reply = voter->replies[i];
        const bool is_own = node_id_equal(&reply.to, &voter->self->id);
        if (!is_durable(voter, &reply) || (is_own && reply.type == MESSAGE_VOTE)) {
            voter->replies[kept++] = reply;
            continue;
        }
        if (is_own)
            (void)voter_receive(voter, &reply.to, reply.type, buffer_view(&reply.body));
        else
            (void)links_send(voter->net, &reply.to, reply.type, buffer_view(&reply.body));
        buffer_deinit(&reply.body);
    }
    voter->reply_count = kept;
}

bool voter_pop_own_reply(struct voter *voter, struct buffer *ret_body)
{
    for (size_t i = 0; i < voter->reply_count; i++) {
        const struct voter_reply *reply = &voter->replies[i];
        if (reply->type != MESSAGE_VOTE || !is_durable(voter, reply) ||
            !node_id_equal(&reply->to, &voter->self->id))
            continue;
        *ret_body = reply->body;
        SORTED_REMOVE(voter->replies, voter->reply_count, i);
        return true;
    }
    return false;
}

// --- votes ---

// Each receipt frees one vote, which bounds the work for a request. `used` is a bit set.
static bool use_receipt(const struct vote_request *request, const struct ballot_value *earlier,
                        unsigned *used)
{
    for (size_t i = 0; i < request->receipt_count; i++) {
        if (!(*used >> i & 1) && ballot_verify_receipt(earlier, &request->receipts[i])) {
            *used |= 1U << i;
            return true;
        }
    }
    return false;
}

// Returns true if a stored vote rules out the requested one. A copied value is granted only if no voter
// had another, since all were copied. Except in a pre-vote, notes the failures that the receipts prove.
static bool find_conflict(struct voter *voter, struct vote_store_job *votes,
                          const struct vote_request *request, struct ballot_value *ret_taken)
{
    const struct ballot_value *value = &request->ballot.value;
    size_t at;
    const bool is_stored = vote_store_find(votes, value, &at);
    unsigned used = 0;
    for (size_t i = 0; i < votes->count; i++) {
        const struct vote_row row = vote_store_row(votes, i);
        if (!ballot_overlaps(&row.value, value) || (is_stored && i == at && !row.has_failed))
            continue;
        if (!request->ballot.is_retry || row.value.attempt >= value->attempt ||
            !(row.has_failed || use_receipt(request, &row.value, &used))) {
            *ret_taken = row.value;
            return true;
        }
        if (!row.has_failed && !request->is_pre_vote)
            vote_store_put(&voter->store, votes, &(struct vote_row){.value = row.value, .has_failed = true});
    }
    return false;
}

// Returns false if another node has just been told that it would get this vote.
static bool reserve(struct voter *voter, const struct hash *job, const struct ballot_value *value)
{
    while (voter->reservation_count && (voter->reservations[0].until_ms <= voter->self->now_ms ||
                                        voter->reservation_count == VOTER_RESERVE_COUNT_MAX))
        SORTED_REMOVE(voter->reservations, voter->reservation_count, 0);
    for (size_t i = 0; i < voter->reservation_count; i++) {
        const struct voter_reservation *other = &voter->reservations[i];
        if (hash_equal(&other->job, job) && other->value.attempt == value->attempt &&
            ballot_overlaps(&other->value, value))
            return node_id_equal(&other->value.node, &value->node);
    }
    *APPEND(voter->reservations, voter->reservation_count, voter->reservation_capacity) =
        (struct voter_reservation){*job, *value, voter->self->now_ms + VOTER_RESERVE_MS};
    return true;
}

// Stores the vote, with an entry in the event log by which `why` names this voter even if the executor is
// gone.
static void cast(struct voter *voter, struct vote_store_job *votes, const struct ballot *ballot)
{
    struct self *self = voter->self;
    const struct ballot_value *value = &ballot->value;
    size_t at;
    if (vote_store_find(votes, value, &at))
        return;
    const struct reason entry = reason_make(REASON_LOG_VOTED, value->attempt,
                                            fleet_node_name(voter->fleet, &value->node), ballot_fence(value));
    struct effect_write write = {.kind = EFFECT_WRITE_EVENT_LOG,
                                 .can_wait = true,
                                 .log_entry = {.occurrence = value->occurrence,
                                               .stamp = stamp_next(&self->stamps, self->wall_ms),
                                               .node = self->id,
                                               .what = entry.packed}};
    memcpy(write.log_entry.job, ballot->job, sizeof write.log_entry.job);
    outbox_write(&self->outbox, &write);
    vote_store_put(&voter->store, votes, &(struct vote_row){.value = *value});
}

// Returns true if the node has fewer replies in the queue than there are free places, so that it cannot take
// them all.
static bool can_queue_reply(const struct voter *voter, const struct node_id *to)
{
    size_t count = 0;
    for (size_t i = 0; i < voter->reply_count; i++)
        count += node_id_equal(&voter->replies[i].to, to);
    return voter->reply_count + count < VOTER_REPLY_COUNT_MAX;
}

static bool can_judge(const struct voter *voter, const struct ballot *ballot)
{
    const enum member_voter_state state = state_of(voter);
    const struct job *job = jobs_find(voter->jobs, ballot->job);
    return (state == MEMBER_VOTER_READY || state == MEMBER_VOTER_RECOVERING) && trusts_clock(voter->self) &&
           hash_equal(&ballot->value.list, &voter->list.id) && can_queue_reply(voter, &ballot->value.node) &&
           job && job->row && jobs_runs_on(voter->jobs, job, &ballot->value.node);
}

static struct vote_reply judge(struct voter *voter, const struct vote_request *request)
{
    const struct ballot_value *value = &request->ballot.value;
    if (!can_judge(voter, &request->ballot))
        return (struct vote_reply){.answer = VOTE_ABSTAINED};
    const struct hash job = vote_store_job_id(request->ballot.job);
    struct vote_store_job *votes = vote_store_get(&voter->store, &job);
    struct ballot_value taken;
    if (find_conflict(voter, votes, request, &taken))
        return (struct vote_reply){.answer = VOTE_TAKEN, .taken = taken};
    if (value->date_ms <= MAX_OF(votes->mark_ms, voter->floor.date_ms))
        return (struct vote_reply){.answer = VOTE_TOO_OLD};
    if (value->date_ms > voter->self->wall_ms + VOTE_RECOVERY_AHEAD_MS ||
        (value->date_ms <= voter->recovery.doubt_ms && !vote_recovery_is_done(&voter->recovery)))
        return (struct vote_reply){.answer = VOTE_ABSTAINED};
    if (request->is_pre_vote)
        return (struct vote_reply){.answer = reserve(voter, &job, value) ? VOTE_WILLING : VOTE_ABSTAINED};
    const struct node_id *signer = &jobs_find(voter->jobs, request->ballot.job)->spec.signer;
    votes->is_protected = !share_key_is_restricted(&voter->self->authority, signer);
    votes->restricted_signer = votes->is_protected ? (struct node_id){0} : *signer;
    cast(voter, votes, &request->ballot);
    return (struct vote_reply){.answer = VOTE_GRANTED,
                               .signature = ballot_sign(&request->ballot, &voter->self->signer).signature};
}

static void answer(struct voter *voter, const struct vote_request *request)
{
    refresh(voter);
    struct vote_reply reply = judge(voter, request);
    memcpy(reply.challenge, request->ballot.challenge, sizeof reply.challenge);
    send_after(voter, reply.answer == VOTE_GRANTED ? voter->self->outbox.ticket : 0,
               &request->ballot.value.node, MESSAGE_VOTE, &reply);
}

void voter_ask(struct voter *voter, const struct node_id *to, const struct vote_request *request)
{
    if (node_id_equal(to, &voter->self->id))
        answer(voter, request);
    else
        send_after(voter, 0, to, MESSAGE_VOTE_WANT, request);
}

// --- seals ---

// The seal waits until the authority log is durable, because the new list in it keeps this node from voting
// under an old one. Its date also covers the votes that a restore may have erased.
static void send_seal(struct voter *voter, const struct node_id *to)
{
    if (!trusts_clock(voter->self) || voter->self->storage != EVENT_STORAGE_OK ||
        voter->reply_count >= VOTER_REPLY_COUNT_MAX)
        return;
    const int64_t latest_ms = MAX_OF(vote_store_latest_ms(&voter->store), voter->recovery.doubt_ms);
    send_after(voter, voter->self->outbox.ticket, to, MESSAGE_SEAL,
               &(struct vote_seal){voter->lists, MIN_OF(latest_ms, LIMIT_WALL_MS_MAX), voter->floor});
}

static bool find_floor(struct voter *voter)
{
    int64_t floor_ms;
    if (!seals_find_floor(&voter->seals, &voter->self->authority, &floor_ms))
        return false;
    CLEANUP(buffer_deinit) struct buffer value = {0};
    struct wire wire = wire_writing(&value);
    voter->floor = (struct vote_floor){voter->list.id, voter->lists, floor_ms};
    vote_wire_floor(&wire, &voter->floor);
    outbox_write_meta(&voter->self->outbox, FLOOR_KEY, buffer_view(&value));
    seals_deinit(&voter->seals);
    return true;
}

static void ask_for_seals(void *context, struct timeout *timer)
{
    struct voter *voter = context;
    if (has_floor(voter) || voter_list_find(&voter->list, &voter->self->id) < 0)
        return;
    timer_start_lazy(&voter->self->timers, timer, voter->self->now_ms + SEALS_RESEND_MS, ask_for_seals,
                     voter);
    if (state_of(voter) == MEMBER_VOTER_NONE || state_of(voter) == MEMBER_VOTER_CANNOT_STORE ||
        find_floor(voter))
        return;
    for (size_t i = 0; i < voter->seals.count; i++) {
        const struct seals_item *item = &voter->seals.items[i];
        // A voter of the current list is asked again, because it may find the floor first.
        if (item->has_answered && voter_list_find(&voter->list, &item->node) < 0)
            continue;
        if (node_id_equal(&item->node, &voter->self->id))
            send_seal(voter, &item->node);
        else if (!fleet_is_offline(voter->fleet, &item->node))
            send_after(voter, 0, &item->node, MESSAGE_SEAL_WANT, &(struct vote_seal){.lists = voter->lists});
    }
}

// --- events ---

bool voter_receive(struct voter *voter, const struct node_id *from, enum message_type type, struct bytes body)
{
    union vote_message message;
    if (vote_message_decode(type, body, &message) ||
        (type == MESSAGE_VOTE_WANT && !node_id_equal(from, &message.request.ballot.value.node)))
        return false;
    if (!voter->self->is_ready)
        return true;
    refresh(voter);
    const bool is_from_voter = voter_list_find(&voter->list, from) >= 0;
    if (type == MESSAGE_VOTE_WANT &&
        worker_is_heard(voter->jobs, from, MESSAGE_VOTE_WANT, message.request.ballot.job)) {
        answer(voter, &message.request);
    } else if (type == MESSAGE_SEAL_WANT && is_from_voter && hash_equal(&message.seal.lists, &voter->lists)) {
        send_seal(voter, from);
    } else if (type == MESSAGE_SEAL && voter->seals.count && hash_equal(&message.seal.lists, &voter->lists)) {
        seals_add(&voter->seals, from, &message.seal);
        (void)find_floor(voter);
    } else if (type == MESSAGE_VOTE_COPY_WANT && is_from_voter) {
        vote_store_read_page(&voter->store, &message.page);
        send_after(voter, 0, from, MESSAGE_VOTE_COPY, &message.page);
    } else if (type == MESSAGE_VOTE_COPY) {
        vote_recovery_on_page(&voter->recovery, from, &message.page);
    }
    return true;
}

void voter_tick(struct voter *voter)
{
    refresh(voter);
    send_replies(voter);
    const struct member_voter now = {state_of(voter), vote_recovery_awaited(&voter->recovery)};
    if (now.state == voter->fleet->voter.state && now.awaited == voter->fleet->voter.awaited)
        return;
    voter->fleet->voter = now;
    fleet_renew(voter->fleet);
}
