#include "node/runner/trust/trigger_proofs.h"

#include <stdlib.h>

#include "proto/base/sorted.h"

static void cause_deinit(struct shown_cause *cause)
{
    for (size_t i = 0; i < LIMIT_UPSTREAM_COUNT_MAX; i++)
        free(cause->results[i]);
}

void shown_deinit(struct shown *shown)
{
    for (size_t i = 0; i < shown->request_count; i++)
        arena_deinit(&shown->requests[i].arena);
    for (size_t i = 0; i < shown->event_count; i++)
        buffer_deinit(&shown->events[i].data);
    for (size_t i = 0; i < shown->cause_count; i++)
        cause_deinit(&shown->causes[i]);
    free(shown->requests);
    free(shown->events);
    free(shown->causes);
    *shown = (struct shown){0};
}

const struct shown_request *shown_find_request(const struct shown *shown, const struct hash *id)
{
    for (size_t i = shown->request_count; i > 0; i--)
        if (hash_equal(&shown->requests[i - 1].id, id))
            return &shown->requests[i - 1];
    return NULL;
}

static struct shown_request *first_to_expire(struct shown *shown)
{
    struct shown_request *first = &shown->requests[0];
    for (size_t i = 1; i < shown->request_count; i++)
        if (shown->requests[i].request.not_after_ms < first->request.not_after_ms)
            first = &shown->requests[i];
    return first;
}

void shown_add_request(struct shown *shown, struct shown_request *request)
{
    struct shown_request *slot;
    if (shown_find_request(shown, &request->id))
        return;
    if (shown->request_count >= SHOWN_REQUEST_COUNT_MAX) {
        slot = first_to_expire(shown);
        arena_deinit(&slot->arena);
    } else {
        slot = APPEND(shown->requests, shown->request_count, shown->request_capacity);
    }
    *slot = *request;
    request->arena = (struct arena){0};
}

const struct shown_event *shown_find_event(const struct shown *shown, const struct hash *id)
{
    return FIND_BY(shown->events, shown->event_count, id, id);
}

void shown_add_event(struct shown *shown, const struct shown_event *event)
{
    struct shown_event *slot;
    if (shown_find_event(shown, &event->id))
        return;
    if (shown->event_count == SHOWN_EVENT_COUNT_MAX) {
        slot = &shown->events[shown->oldest_event];
        shown->oldest_event = (shown->oldest_event + 1) % SHOWN_EVENT_COUNT_MAX;
        buffer_deinit(&slot->data);
    } else {
        slot = APPEND(shown->events, shown->event_count, shown->event_capacity);
    }
    *slot = *event;
    slot->data = (struct buffer){0};
    buffer_add(&slot->data, event->event.data.data, event->event.data.size);
    slot->event.data = buffer_view(&slot->data);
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

void shown_add_result(struct shown *shown, const struct hash *cause, uint8_t index,
                      const struct shown_result *end)
{
    struct shown_cause *item = shown_find_cause(shown, cause);
    if (!item)
        item = add_cause(shown, cause);
    assert(index < LIMIT_UPSTREAM_COUNT_MAX);
    if (!item->results[index])
        item->results[index] = base_alloc(1, sizeof *item->results[index]);
    *item->results[index] = *end;
    item->results[index]->end.job = NULL;
}
