#include "node/io/runner/trust/shown.h"

#include <stdlib.h>

#include "proto/sorted.h"

static void cause_deinit(struct shown_cause *cause)
{
    for (size_t i = 0; i < LIMIT_UPSTREAM_COUNT_MAX; i++)
        free(cause->ends[i]);
}

void shown_deinit(struct shown *shown)
{
    for (size_t i = 0; i < shown->order_count; i++)
        arena_deinit(&shown->orders[i].arena);
    for (size_t i = 0; i < shown->event_count; i++)
        buffer_deinit(&shown->events[i].data);
    for (size_t i = 0; i < shown->cause_count; i++)
        cause_deinit(&shown->causes[i]);
    free(shown->orders);
    free(shown->events);
    free(shown->causes);
    *shown = (struct shown){0};
}

const struct shown_order *shown_find_order(const struct shown *shown, const struct hash *id)
{
    for (size_t i = shown->order_count; i > 0; i--)
        if (hash_equal(&shown->orders[i - 1].id, id))
            return &shown->orders[i - 1];
    return NULL;
}

static struct shown_order *first_to_end(struct shown *shown)
{
    struct shown_order *first = &shown->orders[0];
    for (size_t i = 1; i < shown->order_count; i++)
        if (shown->orders[i].order.not_after_ms < first->order.not_after_ms)
            first = &shown->orders[i];
    return first;
}

void shown_add_order(struct shown *shown, struct shown_order *order)
{
    struct shown_order *kept;
    if (shown_find_order(shown, &order->id))
        return;
    if (shown->order_count >= SHOWN_ORDER_COUNT_MAX) {
        kept = first_to_end(shown);
        arena_deinit(&kept->arena);
    } else {
        kept = APPEND(shown->orders, shown->order_count, shown->order_capacity);
    }
    *kept = *order;
    order->arena = (struct arena){0};
}

const struct shown_event *shown_find_event(const struct shown *shown, const struct hash *id)
{
    return FIND_BY(shown->events, shown->event_count, id, id);
}

void shown_add_event(struct shown *shown, const struct shown_event *event)
{
    struct shown_event *kept;
    if (shown_find_event(shown, &event->id))
        return;
    if (shown->event_count == SHOWN_EVENT_COUNT_MAX) {
        kept = &shown->events[shown->oldest_event];
        shown->oldest_event = (shown->oldest_event + 1) % SHOWN_EVENT_COUNT_MAX;
        buffer_deinit(&kept->data);
    } else {
        kept = APPEND(shown->events, shown->event_count, shown->event_capacity);
    }
    *kept = *event;
    kept->data = (struct buffer){0};
    buffer_add(&kept->data, event->event.data.data, event->event.data.size);
    kept->event.data = buffer_view(&kept->data);
}

struct shown_cause *shown_find_cause(const struct shown *shown, const struct hash *cause)
{
    for (size_t i = shown->cause_count; i > 0; i--)
        if (hash_equal(&shown->causes[i - 1].cause, cause))
            return &shown->causes[i - 1];
    return NULL;
}

static struct shown_cause *add_cause(struct shown *shown, const struct hash *cause)
{
    if (shown->cause_count == SHOWN_CAUSE_COUNT_MAX) {
        cause_deinit(&shown->causes[0]);
        SORTED_REMOVE(shown->causes, shown->cause_count, 0);
    }
    *APPEND(shown->causes, shown->cause_count, shown->cause_capacity) = (struct shown_cause){.cause = *cause};
    return &shown->causes[shown->cause_count - 1];
}

void shown_add_end(struct shown *shown, const struct hash *cause, uint8_t place, const struct shown_end *end)
{
    struct shown_cause *item = shown_find_cause(shown, cause);
    if (!item)
        item = add_cause(shown, cause);
    assert(place < LIMIT_UPSTREAM_COUNT_MAX);
    if (!item->ends[place])
        item->ends[place] = base_alloc(1, sizeof *item->ends[place]);
    *item->ends[place] = *end;
    item->ends[place]->end.job = NULL;
}
