#include "node/core/jobs/deliveries/inbox.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/backlog.h"
#include "node/core/jobs/job/jobs.h"
#include "proto/base/sorted_array.h"

struct inbox_id inbox_id_of(const struct job *job, enum inbox_source source)
{
    struct inbox_id id = {.incarnation = job->incarnation, .source = source};
    snprintf(id.job, sizeof id.job, "%s", job->name);
    return id;
}

enum inbox_source inbox_webhook_source(const struct job *job)
{
    return job->spec.is_per_node ? INBOX_BROADCAST : INBOX_WEBHOOK;
}

static int by_id(const void *element, const void *key)
{
    const struct inbox_id *a = &(*(struct inbox *const *)element)->id, *b = key;
    if (a->incarnation != b->incarnation)
        return ORDER_OF(a->incarnation, b->incarnation);
    return a->source != b->source ? ORDER_OF(a->source, b->source) : strcmp(a->job, b->job);
}

static bool locate(const struct deliveries *deliveries, const struct inbox_id *id, size_t *ret_at)
{
    return sorted_find(SORTED(deliveries->items, deliveries->count, by_id), id, ret_at);
}

struct inbox *inbox_find(const struct deliveries *deliveries, struct inbox_id id)
{
    size_t at;
    return locate(deliveries, &id, &at) ? deliveries->items[at] : NULL;
}

struct inbox *inbox_get(struct deliveries *deliveries, struct inbox_id id)
{
    size_t at;
    if (locate(deliveries, &id, &at))
        return deliveries->items[at];
    struct inbox *inbox = base_alloc(1, sizeof *inbox);
    inbox->id = id;
    inbox->deliveries = deliveries;
    *SORTED_INSERT(deliveries->items, deliveries->count, deliveries->capacity, at) = inbox;
    inbox_wake(inbox, 0);
    return inbox;
}

void inbox_free(struct inbox *inbox)
{
    struct deliveries *deliveries = inbox->deliveries;
    size_t at;
    const bool is_found = locate(deliveries, &inbox->id, &at);
    assert(is_found);
    SORTED_REMOVE(deliveries->items, deliveries->count, at);
    timer_stop(&deliveries->self->timers, &inbox->timer);
    range_set_deinit(&inbox->held);
    range_set_deinit(&inbox->done);
    range_set_deinit(&inbox->settled);
    range_set_deinit(&inbox->seen);
    free(inbox);
}

void inbox_load(struct deliveries *deliveries, struct bytes encoded)
{
    struct delivery_span span;
    if (!delivery_span_decode(encoded, &span))
        return;
    struct inbox *inbox = inbox_get(deliveries, span.id);
    range_set_add(&inbox->seen, span.range);
    range_set_add(span.state == DELIVERY_SETTLED ? &inbox->settled : &inbox->held, span.range);
    if (span.state == DELIVERY_DONE)
        range_set_add(&inbox->done, span.range);
}

struct job *inbox_job(const struct inbox *inbox)
{
    struct job *job = jobs_find(inbox->deliveries->jobs, inbox->id.job);
    return job && job->row && job->row->active && job->incarnation == inbox->id.incarnation ? job : NULL;
}

const struct definition_trigger *inbox_trigger(enum inbox_source source, const struct definition *definition)
{
    if (source == INBOX_STREAM)
        return definition_find_stream(definition);
    return (source == INBOX_BROADCAST) == (definition->spread == DEFINITION_SPREAD_ALL)
               ? definition_webhook_trigger(definition)
               : NULL;
}

struct backlog_row inbox_lane(const struct inbox *inbox)
{
    return (struct backlog_row){.kind = BACKLOG_DELIVERY,
                                .incarnation = inbox->id.incarnation,
                                .origin = inbox->id.source,
                                .expired = REASON_CONST(CAUSE_EXPIRED)};
}

void inbox_wake(struct inbox *inbox, uint64_t at_ms)
{
    struct deliveries *all = inbox->deliveries;
    timer_start(&all->self->timers, &inbox->timer, at_ms, all->maintain, all->context);
}

void inbox_wake_lazy(struct inbox *inbox, uint64_t at_ms)
{
    struct deliveries *all = inbox->deliveries;
    timer_start_lazy(&all->self->timers, &inbox->timer, at_ms, all->maintain, all->context);
}

// --- shares ---

uint64_t inbox_used_bytes(const struct inbox *inbox)
{
    return inbox->held.size + inbox->arrivals.size_bytes;
}

uint64_t inbox_share_bytes(const struct inbox *inbox)
{
    const struct deliveries *deliveries = inbox->deliveries;
    const uint64_t limit = deliveries->self->store_space.size_max_bytes;
    uint64_t used = 0;
    for (size_t i = 0; i < deliveries->count; i++) {
        const struct inbox *each = deliveries->items[i];
        const bool is_sibling = each != inbox && inbox->owner.class == SHARE_RESTRICTED &&
                                node_id_equal(&each->owner.id, &inbox->owner.id);
        used += inbox_used_bytes(each) << is_sibling;
    }
    return limit ? limit - MIN_OF(limit, used) : UINT64_MAX;
}

// --- states ---

bool inbox_has_open(const struct inbox *inbox)
{
    return inbox->arrivals.count || !range_set_covers_all(&inbox->done, &inbox->held);
}

bool inbox_is_finished(const struct inbox *inbox, struct range range)
{
    return range_set_covers(&inbox->done, range) || range_set_covers(&inbox->settled, range);
}

// The write may wait: until it is durable, the store keeps the runs of these deliveries.
static void write_span(struct inbox *inbox, struct range range, enum delivery_state state)
{
    CLEANUP(buffer_deinit) struct buffer span = {0};
    delivery_span_encode((struct delivery_span){inbox->id, range, state}, &span);
    outbox_write(&inbox->deliveries->self->outbox, &(struct effect_write){.kind = EFFECT_WRITE_DELIVERIES,
                                                                          .class = EFFECT_WRITE_MUST,
                                                                          .can_wait = true,
                                                                          .value = buffer_view(&span)});
    inbox_wake(inbox, 0);
}

// Lets senders repeat the requests that end because their webhook is gone.
static void free_orphan_ids(struct inbox *inbox, struct range range)
{
    const struct job *job = inbox_job(inbox);
    if (job && !inbox_trigger(inbox->id.source, jobs_definition(inbox->deliveries->jobs, job)))
        write_span(inbox, range, DELIVERY_ABANDONED);
}

void inbox_finish(struct inbox *inbox, struct range range)
{
    if (inbox->id.source != INBOX_BROADCAST) {
        inbox_settle(inbox, range);
    } else if (!inbox_is_finished(inbox, range)) {
        free_orphan_ids(inbox, range);
        range_set_add(&inbox->done, range);
        write_span(inbox, range, DELIVERY_DONE);
    }
}

void inbox_settle(struct inbox *inbox, struct range range)
{
    if (range_set_covers(&inbox->settled, range))
        return;
    free_orphan_ids(inbox, range);
    range_set_remove(&inbox->held, range);
    range_set_remove(&inbox->done, range);
    range_set_add(&inbox->seen, range);
    write_span(inbox, range_set_add(&inbox->settled, range), DELIVERY_SETTLED);
}

void inbox_forget(struct inbox *inbox, uint64_t series)
{
    struct range_set *const sets[] = {&inbox->held, &inbox->done, &inbox->settled, &inbox->seen};
    for (size_t i = 0; i < COUNT_OF(sets); i++)
        while (sets[i]->count && sets[i]->items[0].series <= series)
            range_set_remove(sets[i], sets[i]->items[0]);
    write_span(inbox, (struct range){series, 0, INT64_MAX}, DELIVERY_FORGOTTEN);
}

// --- reading ---

static void on_row(const struct disk_read *read, const struct event_row *row)
{
    inbox_add_record(&((struct inbox_read *)read->detail)->rows, row->is.list);
}

static void on_rows_done(const struct disk_read *read)
{
    struct inbox_read *done = read->detail;
    done->inbox->read_count--;
    done->query = read->id;
    done->has_failed = read->has_failed;
    done->on_done(done);
}

static void free_rows(void *read)
{
    buffer_deinit(&((struct inbox_read *)read)->rows);
}

uint64_t inbox_read(struct inbox_read read, struct effect_query query)
{
    query.job = read.inbox->id.job;
    read.inbox->read_count++;
    return disk_read_start(read.inbox->deliveries->self, &query,
                           (struct disk_read){on_row, on_rows_done, .detail = base_copy(&read, sizeof read),
                                              .deinit_detail = free_rows, .on_failure = DISK_READ_END});
}

enum delivery_precedent inbox_read_precedent(const struct inbox_read *read)
{
    return read->rows.size ? (enum delivery_precedent)read->rows.data[read->rows.size - 1]
                           : DELIVERY_IS_FIRST;
}
