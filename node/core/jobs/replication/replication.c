#include "node/core/jobs/replication/replication.h"

#include "gossip/overload.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/socket_budget.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/job/worker_scope.h"
#include "node/core/jobs/replication/anti_entropy.h"
#include "node/core/jobs/replication/ledger.h"
#include "proto/base/backoff.h"
#include "proto/base/sorted_array.h"
#include "proto/peer/message.h"
#include "proto/record/signed_envelope.h"

#include <stdlib.h>
#include <string.h>

static const struct backoff RESEND = {REPLICATION_RETRY_MS, REPLICATION_RETRY_MS_MAX};

static void item_free(struct replication_item *item)
{
    free(item->holders);
    buffer_deinit(&item->envelope);
}

void replication_deinit(struct replication *replication)
{
    for (size_t i = 0; i < replication->count; i++)
        item_free(&replication->items[i]);
    free(replication->items);
    for (size_t i = 0; i < replication->sender_count; i++)
        free(replication->senders[i].receipts);
    free(replication->senders);
    *replication = (struct replication){.timer = replication->timer};
}

static size_t output_size_of(const struct replication_item *item)
{
    return item->envelope.data[0] == ENVELOPE_SEGMENT ? item->envelope.size : 0;
}

static void remove_item(struct replication *state, size_t at)
{
    state->output_size -= output_size_of(&state->items[at]);
    item_free(&state->items[at]);
    SORTED_REMOVE(state->items, state->count, at);
    if (!state->count) { // a partition makes the list long
        free(state->items);
        state->items = NULL;
        state->capacity = 0;
    }
}

bool replication_add_holder(const struct ledger *ledger, const struct node_id *id,
                            struct node_id holders[REPLICATION_HOLDER_MAX], size_t *count)
{
    if (node_id_equal(id, &ledger->self->id) || node_id_is_among(id, holders, *count))
        return true;
    if (*count == REPLICATION_HOLDER_MAX)
        return false;
    holders[(*count)++] = *id;
    return true;
}

// Finds the current replicas of a job. For a deleted job, its constraints on where it may run are ignored:
// all nodes must pick the same replicas, and some no longer know its definition.
bool replication_find_replicas(struct ledger *ledger, const char *name, struct owner_rank *ret_rank)
{
    const struct job *job = jobs_find(ledger->jobs, name);
    if (job && job->row) {
        owner_rank(ledger->jobs, job, NULL, 0, ret_rank);
        return true;
    }
    struct table_job *row = jobs_row(ledger->jobs, name);
    if (!row)
        return false;
    const struct job deleted = {.name = name,
                                .row = row,
                                .incarnation =
                                    row->incarnation - (table_job_state_of(row) != TABLE_JOB_EXISTS)};
    owner_rank(ledger->jobs, &deleted, NULL, 0, ret_rank);
    return true;
}

// Lists the peers that must receive a record about `jobs`. If `is_written` is set, also tells anti-entropy
// which replicas the record goes to, so that it can detect when they change.
static size_t find_holders(struct ledger *ledger, const char *const *jobs, size_t job_count, bool is_written,
                           struct node_id holders[REPLICATION_HOLDER_MAX])
{
    size_t count = 0;
    for (size_t i = 0; i < job_count; i++) {
        if (i && strcmp(jobs[i], jobs[i - 1]) == 0) // the tasks of a fan-out need only one ranking
            continue;
        const struct job *job = jobs_find(ledger->jobs, jobs[i]);
        struct owner_rank rank = {0};
        if (job && job->row && !node_id_is_zero(&job->ownership.promised.node) &&
            !fleet_is_worker(ledger->fleet, &job->ownership.promised.node))
            (void)replication_add_holder(ledger, &job->ownership.promised.node, holders, &count);
        if (replication_find_replicas(ledger, jobs[i], &rank) && is_written)
            anti_entropy_written(ledger, jobs[i], &rank);
        for (size_t k = 0; k < rank.count; k++)
            (void)replication_add_holder(ledger, &rank.nodes[k], holders, &count);
    }
    return count;
}

size_t replication_find_holders(struct ledger *ledger, const char *job,
                                struct node_id holders[REPLICATION_HOLDER_MAX])
{
    return find_holders(ledger, &job, 1, false, holders);
}

uint64_t replication_turn_ms(struct ledger *ledger, const char *name)
{
    const uint64_t count = owner_count_online(ledger->jobs, jobs_find(ledger->jobs, name));
    if (count <= SOCKET_BUDGET_LARGE_COUNT)
        return 0;
    return 1 + bytes_load(ledger->self->id.b, sizeof count) % (count * REPLICATION_TURN_MS);
}

bool replication_send_needed(struct ledger *ledger, const struct node_id *to, const struct bytes *envelopes,
                             size_t count)
{
    bool is_sent = true;
    struct node_id signer = {0};
    for (size_t i = 0; i < count; i++) {
        sync_prove_signer(ledger->net, to, envelopes[i], &signer);
        sync_prove_versions(ledger->net, to, envelopes[i]);
    }
    for (size_t at = 0; is_sent && at < count;) {
        CLEANUP(buffer_deinit) struct buffer body = {0};
        at += message_list_encode(envelopes + at, count - at, &body);
        is_sent = links_send(ledger->net, to, MESSAGE_STORE, buffer_view(&body));
    }
    return is_sent;
}

static bool may_read(const struct ledger *ledger, const struct node_id *to, struct bytes envelope)
{
    return node_id_equal(to, &ledger->self->id) || worker_may_read(ledger->jobs, to, MESSAGE_STORE, envelope);
}

bool replication_send(struct ledger *ledger, const struct node_id *to, const struct bytes *envelopes,
                      size_t count)
{
    AUTO_FREE struct bytes *readable = base_alloc(count + 1, sizeof *readable);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++)
        if (may_read(ledger, to, envelopes[i]))
            readable[kept++] = envelopes[i];
    return replication_send_needed(ledger, to, readable, kept);
}

static struct replication_holder *find_holder(const struct replication_item *item, const struct node_id *id)
{
    return FIND_BY(item->holders, item->holder_count, id, id);
}

// Sends a record to one recipient, or postpones it if the link is congested. Run results are never postponed.
// Their rate is bounded, and a node that is taking over a job must receive them before this node's reply to
// the takeover request.
static void offer(struct ledger *ledger, const struct replication_item *item,
                  struct replication_holder *holder)
{
    struct bytes envelope = buffer_view(&item->envelope);
    holder->is_deferred = envelope.data[0] != ENVELOPE_RESULT && links_is_congested(ledger->net, &holder->id);
    if (!holder->is_deferred)
        (void)replication_send_needed(ledger, &holder->id, &envelope, 1);
}

// Sends a record to its online recipients. Resends skip nodes whose disk has failed.
static void send_item(struct ledger *ledger, struct replication_item *item)
{
    bool is_first = !item->retry_ms || item->awaits_turn, is_sent = is_first;
    item->awaits_turn = false;
    for (size_t i = 0; i < item->holder_count; i++) {
        const struct node_id *holder = &item->holders[i].id;
        if (!(is_first ? fleet_is_counted(ledger->fleet, holder) : fleet_can_store(ledger->fleet, holder)))
            continue;
        offer(ledger, item, &item->holders[i]);
        is_sent = true;
    }
    item->sent_ms = ledger->self->now_ms;
    if (is_sent)
        item->retry_ms = backoff_next_ms(&RESEND, is_first ? 0 : item->retry_ms);
}

// Sends the overdue records again. The list may be long, so it is searched at most once per second.
static void resend(void *context, struct timeout *timer)
{
    struct ledger *ledger = context;
    const uint64_t now_ms = ledger->self->now_ms, extra_ms = overload_backoff_ms(ledger->fleet->gossip) / 4;
    uint64_t next_ms = UINT64_MAX;
    for (size_t i = 0; i < ledger->replication.count; i++) {
        struct replication_item *item = &ledger->replication.items[i];
        if (now_ms - item->sent_ms >= item->retry_ms + extra_ms)
            send_item(ledger, item);
        next_ms = MIN_OF(next_ms, item->sent_ms + item->retry_ms);
    }
    timer_start_lazy(&ledger->self->timers, timer, MAX_OF(next_ms, timer_next_second_ms(now_ms)), resend,
                     ledger);
}

// Queues a record and sends it. Takes ownership of item->holders.
static void add_item(struct ledger *ledger, const struct replication_item *item, struct bytes envelope)
{
    struct replication *state = &ledger->replication;
    if (state->count == REPLICATION_WAITING_COUNT_MAX) {
        size_t at = 0;
        while (at + 1 < state->count && state->items[at].is_awaited)
            at++;
        remove_item(state, at);
        anti_entropy_forget(ledger);
    }
    for (size_t at = 0; state->output_size > REPLICATION_OUTPUT_SIZE_MAX;) {
        while (!output_size_of(&state->items[at]))
            at++;
        remove_item(state, at);
        anti_entropy_forget(ledger);
    }
    struct replication_item *added = APPEND(state->items, state->count, state->capacity);
    *added = *item;
    buffer_add(&added->envelope, envelope.data, envelope.size);
    state->output_size += output_size_of(added);
    if (!added->awaits_turn)
        send_item(ledger, added);
    for (size_t i = 0; added->awaits_turn && i < added->holder_count; i++)
        if (links_find_working(ledger->net, &added->holders[i].id, false))
            offer(ledger, added, &added->holders[i]);
    timer_start_lazy(&ledger->self->timers, &state->timer, added->sent_ms + added->retry_ms, resend, ledger);
}

void replication_record(struct ledger *ledger, const struct hash *id, struct bytes envelope,
                        const char *const *jobs, size_t job_count)
{
    struct node_id holders[REPLICATION_HOLDER_MAX];
    struct replication_item item = {.id = *id, .ticket = ledger->self->outbox.ticket};
    assert(item.ticket > 0 && job_count > 0); // the record was just written and names a job
    const size_t count = find_holders(ledger, jobs, job_count, true, holders);
    for (size_t i = 0; i < count; i++)
        if (may_read(ledger, &holders[i], envelope))
            holders[item.holder_count++] = holders[i];
    if (!item.holder_count && ledger->self->settled_ticket >= item.ticket)
        return;
    item.holders = base_alloc(item.holder_count, sizeof *item.holders);
    for (size_t i = 0; i < item.holder_count; i++)
        item.holders[i].id = holders[i];
    item.sent_ms = ledger->self->now_ms;
    item.retry_ms = UINT64_MAX;
    for (size_t i = 0; i < job_count && item.retry_ms; i++) {
        const uint64_t turn_ms = replication_turn_ms(ledger, jobs[i]);
        item.retry_ms = MIN_OF(item.retry_ms, turn_ms);
    }
    item.awaits_turn = item.retry_ms > 0;
    add_item(ledger, &item, envelope);
}

static bool is_waited_for(const struct replication *state, const struct hash *id,
                          const struct node_id *holder)
{
    for (size_t i = state->count; i-- > 0;)
        if (hash_equal(&state->items[i].id, id) && find_holder(&state->items[i], holder))
            return true;
    return false;
}

void replication_record_at(struct ledger *ledger, const struct hash *id, struct bytes envelope,
                           const struct node_id *holders, size_t holder_count)
{
    struct replication_item item = {.id = *id, .holders = base_alloc(holder_count + 1, sizeof *item.holders)};
    for (size_t i = 0; i < holder_count; i++)
        if (!is_waited_for(&ledger->replication, id, &holders[i]))
            item.holders[item.holder_count++].id = holders[i];
    if (item.holder_count)
        add_item(ledger, &item, envelope);
    else
        free(item.holders);
}

void replication_send_all(struct ledger *ledger, const struct node_id *to)
{
    AUTO_FREE struct bytes *envelopes = base_alloc(ledger->replication.count + 1, sizeof *envelopes);
    for (size_t i = 0; i < ledger->replication.count; i++)
        envelopes[i] = buffer_view(&ledger->replication.items[i].envelope);
    (void)replication_send(ledger, to, envelopes, ledger->replication.count);
}

void replication_await(struct ledger *ledger, const struct hash *id)
{
    struct replication *state = &ledger->replication;
    for (size_t i = state->count; i-- > 0 && hash_equal(&state->items[i].id, id);)
        state->items[i].is_awaited = true;
}

bool replication_is_stored(const struct ledger *ledger, uint64_t first_ticket, uint64_t last_ticket,
                           struct node_id *ret_awaited)
{
    *ret_awaited = ledger->self->id;
    if (ledger->self->settled_ticket < last_ticket)
        return false;
    for (size_t i = 0; i < ledger->replication.count; i++) {
        const struct replication_item *item = &ledger->replication.items[i];
        bool is_in_range = item->ticket >= first_ticket && item->ticket <= last_ticket;
        for (size_t k = 0; is_in_range && k < item->holder_count; k++) {
            *ret_awaited = item->holders[k].id;
            if (fleet_can_store(ledger->fleet, ret_awaited) && !stall_is_active(ledger->fleet, ret_awaited))
                return false;
        }
    }
    return true;
}

bool replication_is_pending(const struct ledger *ledger)
{
    for (size_t i = 0; i < ledger->replication.count; i++)
        for (size_t k = 0; k < ledger->replication.items[i].holder_count; k++)
            if (fleet_is_counted(ledger->fleet, &ledger->replication.items[i].holders[k].id))
                return true;
    return false;
}

// Sends a node its unacknowledged records again when a link to it opens. Data sent on an earlier link may
// have been lost, and a node that has just started may soon query these jobs.
void replication_connected(struct ledger *ledger, const struct node_id *node)
{
    for (size_t i = 0; i < ledger->replication.count; i++) {
        struct replication_item *item = &ledger->replication.items[i];
        struct replication_holder fallback = {.id = *node};
        struct replication_holder *holder = item->holder_count ? find_holder(item, node) : &fallback;
        if (holder && (item->holder_count || may_read(ledger, node, buffer_view(&item->envelope))))
            offer(ledger, item, holder);
    }
}

void replication_drained(struct ledger *ledger)
{
    for (size_t i = 0; i < ledger->replication.count; i++) {
        struct replication_item *item = &ledger->replication.items[i];
        for (size_t k = 0; k < item->holder_count; k++) {
            struct replication_holder *holder = &item->holders[k];
            if (!holder->is_deferred || !links_is_open(ledger->net, &holder->id))
                continue;
            offer(ledger, item, holder);
            item->sent_ms = ledger->self->now_ms;
        }
    }
}

bool replication_acknowledged(struct ledger *ledger, const struct node_id *from, struct bytes body)
{
    const struct hash *ids;
    size_t count;
    if (message_ids_decode(body, &ids, &count))
        return false;
    for (size_t i = 0; i < count; i++)
        for (size_t k = ledger->replication.count; k-- > 0;) {
            struct replication_item *item = &ledger->replication.items[k];
            if (!hash_equal(&item->id, &ids[i]))
                continue;
            for (size_t h = item->holder_count; h-- > 0;)
                if (node_id_equal(&item->holders[h].id, from))
                    item->holders[h] = item->holders[--item->holder_count];
            if (!item->holder_count && item->ticket <= ledger->self->settled_ticket)
                remove_item(&ledger->replication, k);
        }
    return true;
}

bool replication_has_capacity(const struct replication *state, const struct node_id *from)
{
    const struct replication_sender *sender =
        sorted_lookup(SORTED(state->senders, state->sender_count, sorted_by_node), from);
    return !sender ||
           (sender->count < REPLICATION_UNSETTLED_COUNT_MAX && sender->size < REPLICATION_UNSETTLED_SIZE_MAX);
}

void replication_add_receipt(struct replication *state, const struct node_id *from,
                             const struct replication_receipt *receipt)
{
    struct replication_sender *sender =
        SORTED_GET_NODE(state->senders, state->sender_count, state->sender_capacity, from);
    *APPEND(sender->receipts, sender->count, sender->capacity) = *receipt;
    sender->size += receipt->size;
}

// Acknowledges the sender's durable records, in as few messages as possible.
static void acknowledge(struct ledger *ledger, struct replication_sender *sender)
{
    CLEANUP(buffer_deinit) struct buffer ids = {0};
    size_t kept = 0;
    for (size_t i = 0; i < sender->count; i++) {
        const struct replication_receipt receipt = sender->receipts[i];
        if (receipt.ticket > ledger->self->settled_ticket) {
            sender->receipts[kept++] = receipt;
            continue;
        }
        sender->size -= receipt.size;
        if (!receipt.is_silent)
            buffer_add(&ids, receipt.id.b, sizeof receipt.id.b);
    }
    sender->count = kept;
    for (size_t at = 0, count = ids.size / HASH_SIZE; at < count; at += MESSAGE_LIST_MAX) {
        CLEANUP(buffer_deinit) struct buffer body = {0};
        message_ids_encode((const struct hash *)ids.data + at, MIN_OF(count - at, (size_t)MESSAGE_LIST_MAX),
                           &body);
        links_send(ledger->net, &sender->id, MESSAGE_STORED, buffer_view(&body));
    }
}

void replication_settled(struct ledger *ledger)
{
    struct replication *state = &ledger->replication;
    for (size_t i = state->count; i-- > 0;)
        if (!state->items[i].holder_count && state->items[i].ticket <= ledger->self->settled_ticket)
            remove_item(state, i);
    size_t kept = 0;
    for (size_t i = 0; i < state->sender_count; i++) {
        acknowledge(ledger, &state->senders[i]);
        if (state->senders[i].count)
            state->senders[kept++] = state->senders[i];
        else
            free(state->senders[i].receipts);
    }
    state->sender_count = kept;
    if (!kept) { // a job on every node makes the list long
        free(state->senders);
        state->senders = NULL;
        state->sender_capacity = 0;
    }
}
