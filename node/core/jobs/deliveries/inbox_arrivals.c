#include "node/core/jobs/deliveries/inbox_arrivals.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/backlog.h"
#include "node/core/jobs/deliveries/inbox_sync.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/replication/ledger.h"
#include "proto/base/sorted_array.h"
#include "proto/record/parameters.h"

enum arrival_state {
    ARRIVAL_LOOKUP, // waits for the store's answer on its delivery id
    ARRIVAL_FETCH,  // waits for its payload
    ARRIVAL_READY,  // waits for the arrivals before it
    ARRIVAL_WRITE,  // waits for the disk
    ARRIVAL_COPY,   // waits for the replicas
    ARRIVAL_ENDED,
};

struct inbox_arrival {
    enum arrival_state state;
    enum delivery_outcome outcome;
    struct delivery_submission submission; // only `event` is set for a copy
    // Owned; the data and parameters until they are signed, and then the record until it is written
    struct buffer bytes;
    struct hash id;
    struct node_id from; // the sender of a copy
    struct range range;  // has only the right length until a request is signed
    uint64_t awaited;    // the query, ticket or monotonic time that ends the state
};

void inbox_arrivals_deinit(struct inbox_arrivals *arrivals)
{
    for (size_t i = 0; i < arrivals->count; i++)
        buffer_deinit(&arrivals->items[i].bytes);
    free(arrivals->items);
    *arrivals = (struct inbox_arrivals){.next = arrivals->next};
}

static struct inbox_arrival *append(struct inbox *inbox, struct inbox_arrival arrival, struct bytes bytes)
{
    struct inbox_arrivals *all = &inbox->arrivals;
    struct inbox_arrival *added = APPEND(all->items, all->count, all->capacity);
    *added = arrival;
    added->state = ARRIVAL_READY;
    buffer_add(&added->bytes, bytes.data, bytes.size);
    all->size_bytes += arrival.range.until - arrival.range.from;
    if (arrival.range.series)
        range_set_add(&inbox->seen, arrival.range);
    inbox_wake(inbox, 0);
    return added;
}

// Ends an arrival that is not stored.
static void discard(struct inbox *inbox, struct inbox_arrival *arrival, enum delivery_outcome outcome)
{
    assert(arrival->state < ARRIVAL_COPY);
    inbox->arrivals.size_bytes -= arrival->range.until - arrival->range.from;
    if (outcome == DELIVERY_UNAVAILABLE && !range_set_covers(&inbox->settled, arrival->range))
        range_set_remove(&inbox->seen, arrival->range);
    arrival->state = ARRIVAL_ENDED;
    arrival->outcome = outcome;
}

// --- from senders ---

// A gateway that lacks the job's runs passes a repetition on, and the owner decides.
static void on_lookup(const struct inbox_read *read)
{
    struct inbox *inbox = read->inbox;
    const struct job *job = inbox_job(inbox);
    struct inbox_arrival *arrival = inbox->arrivals.items;
    while (arrival->state != ARRIVAL_LOOKUP || arrival->awaited != read->query)
        arrival++;
    const enum delivery_precedent precedent = inbox_read_precedent(read);
    arrival->state = ARRIVAL_READY;
    inbox_wake(inbox, 0);
    if (precedent == DELIVERY_FOLLOWS_FAILURE) {
        arrival->submission.event.repeat = EVENT_REPEAT_OF_FAILED;
    } else if (precedent != DELIVERY_IS_FIRST && precedent != DELIVERY_IS_REPLAY && job &&
               !owner_is_replica(inbox->deliveries->jobs, job)) {
        arrival->submission.event.repeat = EVENT_REPEAT_OF_UNKNOWN;
        arrival->outcome = DELIVERY_DUPLICATE;
    } else if (precedent != DELIVERY_IS_FIRST) {
        discard(inbox, arrival, DELIVERY_DUPLICATE);
    }
}

static void look_up(struct inbox *inbox, struct inbox_arrival *arrival)
{
    const struct event_record *event = &arrival->submission.event;
    const struct hash ids[] = {event->delivery, event->signed_hash};
    const size_t count = inbox->arrivals.count - 1;
    if (FIND_BY(inbox->arrivals.items, count, submission.event.delivery, &event->delivery) ||
        (!hash_is_zero(&event->signed_hash) &&
         FIND_BY(inbox->arrivals.items, count, submission.event.signed_hash, &event->signed_hash))) {
        discard(inbox, arrival, DELIVERY_DUPLICATE);
        return;
    }
    arrival->state = ARRIVAL_LOOKUP;
    arrival->awaited = inbox_read((struct inbox_read){.inbox = inbox, .on_done = on_lookup},
                                  (struct effect_query){.kind = EFFECT_QUERY_DELIVERY_ID,
                                                        .ids = bytes_of(ids, sizeof ids),
                                                        .until_ms = inbox->deliveries->self->wall_ms,
                                                        .failed = inbox->id.source == INBOX_BROADCAST});
}

void deliveries_submit(struct deliveries *deliveries, struct job *job,
                       const struct delivery_submission *submission)
{
    assert(submission->data.size <= LIMIT_PAYLOAD_SIZE_MAX &&
           submission->event.is_webhook == !submission->event.position.series);
    struct inbox *inbox =
        inbox_get(deliveries,
                  inbox_id_of(job, submission->event.is_webhook ? inbox_webhook_source(job) : INBOX_STREAM));
    const struct range range = event_record_range(
        &(struct event_record){.position = submission->event.position, .data = submission->data});
    const bool is_known = range_set_overlaps(&inbox->seen, range),
               is_writable = deliveries->self->storage == EVENT_STORAGE_OK;
    inbox->owner = share_owner_of_key(&deliveries->self->authority, &job->spec.signer);
    if (!is_known && !submission->is_forced &&
        (!is_writable || inbox_used_bytes(inbox) >= inbox_share_bytes(inbox))) {
        submission->on_done(submission->context, job->name, submission->tag,
                            is_writable ? DELIVERY_SHARE_FULL : DELIVERY_UNAVAILABLE);
        return;
    }
    struct inbox_arrival *arrival =
        append(inbox, (struct inbox_arrival){.submission = *submission, .range = range}, submission->data);
    buffer_add(&arrival->bytes, submission->event.parameters.data, submission->event.parameters.size);
    if (is_known)
        discard(inbox, arrival, DELIVERY_ACCEPTED);
    else if (!hash_is_zero(&submission->event.delivery))
        look_up(inbox, arrival);
}

// Gives a request its stamp and position. A series also ends if another node has declared its future settled.
static void number(struct inbox *inbox, struct inbox_arrival *arrival)
{
    struct self *self = inbox->deliveries->self;
    struct event_record *event = &arrival->submission.event;
    event->stamp = stamp_next(&self->stamps, self->wall_ms);
    event->position = inbox->arrivals.next;
    while (!event_series_is_open(event->position.series, self->wall_ms) ||
           range_set_overlaps(&inbox->seen, event_record_range(event)))
        event->position = (struct event_position){
            .series = event_series_new(self->wall_ms, (uint32_t)random_u64(&self->random))};
    arrival->range = event_record_range(event);
    range_set_add(&inbox->seen, arrival->range);
    inbox->arrivals.next = (struct event_position){arrival->range.series, arrival->range.until};
}

static void sign(struct inbox *inbox, const struct job *job, struct inbox_arrival *arrival)
{
    CLEANUP(buffer_deinit) struct buffer data = arrival->bytes, body = {0}, set = {0};
    struct event_record *event = &arrival->submission.event;
    const bool is_named = name_split_job(job->name, event->namespace_name, event->name);
    assert(is_named);
    event->incarnation = job->incarnation;
    struct reader reader = reader_of(buffer_view(&data));
    event->data = reader_bytes(&reader, data.size - event->parameters.size);
    if (data.size > LIMIT_EVENT_DATA_SIZE_MAX) {
        event->payload = content_put(&inbox->deliveries->ledger->contents, job, event->data);
        event->data = (struct bytes){0};
    }
    if (event->is_webhook)
        number(inbox, arrival);
    event->expires_ms = stamp_wall_ms(event->stamp) + LIMIT_EVENT_MS_MAX;
    parameters_bind(reader.rest, &(struct parameter_set){.from_ms = stamp_wall_ms(event->stamp)},
                    &inbox->deliveries->self->signer, &set);
    event->parameters = buffer_view(&set);
    event_record_encode(event, &body);
    event->data = event->parameters = (struct bytes){0};
    arrival->bytes = (struct buffer){0};
    arrival->id =
        envelope_sign(&inbox->deliveries->self->signer, ENVELOPE_EVENT, buffer_view(&body), &arrival->bytes)
            .hash;
}

// --- from other nodes ---

static void on_fetched(void *context, const struct content_result *result)
{
    struct inbox *inbox = context;
    struct inbox_arrival *arrival = inbox->arrivals.items;
    while (arrival->state != ARRIVAL_FETCH ||
           !hash_equal(&arrival->submission.event.payload.hash, &result->ref.hash))
        arrival++;
    arrival->state = ARRIVAL_READY;
    if (result->outcome != CONTENT_FOUND)
        discard(inbox, arrival, DELIVERY_UNAVAILABLE); // it is pulled again
    inbox_wake(inbox, 0);
}

void inbox_arrivals_add_copy(struct inbox *inbox, const struct node_id *from, struct bytes record,
                             const struct hash *id)
{
    const struct delivery copy = delivery_of_row(&(struct backlog_row){.proof = record});
    struct inbox_arrival *arrival = append(
        inbox,
        (struct inbox_arrival){.submission.event = copy.event, .id = *id, .from = *from, .range = copy.range},
        record);
    if (!copy.event.payload.size_bytes)
        return;
    arrival->state = ARRIVAL_FETCH;
    content_fetch(&inbox->deliveries->ledger->contents,
                  &(struct content_request){.job = inbox->id.job, .ref = copy.event.payload, .hint = *from},
                  on_fetched, inbox);
}

bool inbox_arrivals_precede(const struct inbox *inbox, struct range range)
{
    for (size_t i = 0; i < inbox->arrivals.count; i++) {
        const struct inbox_arrival *arrival = &inbox->arrivals.items[i];
        if (arrival->state < ARRIVAL_WRITE && arrival->range.series && range_is_before(arrival->range, range))
            return true;
    }
    return false;
}

// --- storing ---

static void store(struct inbox *inbox, struct inbox_arrival *arrival)
{
    struct job *job = inbox_job(inbox);
    if (!job || range_set_overlaps(&inbox->settled, arrival->range)) {
        discard(inbox, arrival, DELIVERY_UNAVAILABLE);
        return;
    }
    if (arrival->submission.on_done)
        sign(inbox, job, arrival);
    struct backlog_row row = inbox_lane(inbox);
    row.key.cause = arrival->id;
    row.stamp = arrival->submission.event.stamp;
    row.expires_ms = row.last_ms = arrival->submission.event.expires_ms;
    row.proof = buffer_view(&arrival->bytes);
    arrival->awaited = backlog_add_durable(inbox->deliveries->backlogs, job, &row);
    arrival->state = ARRIVAL_WRITE;
    inbox_sync_push(inbox, row.proof, arrival->submission.on_done != NULL);
    buffer_deinit(&arrival->bytes);
}

static void step(struct inbox *inbox, struct inbox_arrival *arrival)
{
    const struct self *self = inbox->deliveries->self;
    if (arrival->state == ARRIVAL_READY)
        store(inbox, arrival);
    if (arrival->state == ARRIVAL_WRITE && self->storage == EVENT_STORAGE_FAILED)
        discard(inbox, arrival, DELIVERY_UNAVAILABLE);
    if (arrival->state == ARRIVAL_WRITE && arrival->awaited <= self->settled_ticket) {
        inbox->arrivals.size_bytes -= arrival->range.until - arrival->range.from;
        if (!range_set_overlaps(&inbox->settled, arrival->range))
            range_set_add(&inbox->held, arrival->range);
        arrival->state = ARRIVAL_COPY;
        arrival->awaited = self->now_ms + INBOX_COPY_MS;
    }
    if (arrival->state != ARRIVAL_COPY)
        return;
    if (!arrival->submission.on_done ||
        inbox_sync_is_copied(inbox, arrival->range, self->now_ms >= arrival->awaited))
        arrival->state = ARRIVAL_ENDED;
    else
        inbox_wake(inbox, arrival->awaited);
}

// Confirms the copies that have become durable, with one message for each run of them. They do not wait for
// earlier requests, because two gateways would then wait for each other.
static void step_all(struct inbox *inbox)
{
    CLEANUP(range_set_deinit) struct range_set ranges = {0};
    struct node_id sender = {{0}};
    for (size_t i = 0; i < inbox->arrivals.count && inbox->arrivals.items[i].state >= ARRIVAL_READY; i++) {
        struct inbox_arrival *arrival = &inbox->arrivals.items[i];
        const bool was_open = arrival->state != ARRIVAL_ENDED;
        step(inbox, arrival);
        if (!was_open || arrival->state != ARRIVAL_ENDED || arrival->submission.on_done)
            continue;
        if (!node_id_equal(&sender, &arrival->from))
            inbox_sync_confirm(inbox, &sender, &ranges);
        sender = arrival->from;
        range_set_add(&ranges, arrival->range);
    }
    inbox_sync_confirm(inbox, &sender, &ranges);
}

void inbox_arrivals_advance(struct inbox *inbox)
{
    struct inbox_arrivals *all = &inbox->arrivals;
    size_t count = 0;
    const bool has_disk =
        inbox->deliveries->self->storage != EVENT_STORAGE_FAILED; // a duplicate may have lost its original
    step_all(inbox);
    for (; count < all->count && all->items[count].state == ARRIVAL_ENDED; count++) {
        struct inbox_arrival *arrival = &all->items[count];
        buffer_deinit(&arrival->bytes);
        if (arrival->submission.on_done)
            arrival->submission.on_done(arrival->submission.context, inbox->id.job, arrival->submission.tag,
                                        has_disk ? arrival->outcome : DELIVERY_UNAVAILABLE);
    }
    all->count -= count;
    if (all->count)
        memmove(all->items, all->items + count, all->count * sizeof *all->items);
    else
        inbox_arrivals_deinit(all);
}

void inbox_arrivals_on_stored(struct deliveries *deliveries)
{
    for (size_t i = 0; i < deliveries->count; i++)
        if (deliveries->items[i]->arrivals.count)
            inbox_wake(deliveries->items[i], 0);
}
