#include "node/runner/trust/trigger_proofs.h"

#include <stdlib.h>

#include "proto/base/sorted.h"

static void cause_deinit(struct proofs_cause *cause)
{
    for (size_t i = 0; i < LIMIT_UPSTREAM_COUNT_MAX; i++)
        free(cause->results[i]);
}

void proofs_deinit(struct proofs *shown)
{
    for (size_t i = 0; i < shown->request_count; i++)
        arena_deinit(&shown->requests[i].arena);
    for (size_t i = 0; i < shown->event_count; i++)
        buffer_deinit(&shown->events[i].data);
    for (size_t i = 0; i < shown->cause_count; i++)
        cause_deinit(&shown->sources[i]);
    free(shown->requests);
    free(shown->events);
    free(shown->sources);
    *shown = (struct proofs){0};
}

const struct proofs_request *proofs_find_request(const struct proofs *shown, const struct hash *id)
{
    for (size_t i = shown->request_count; i > 0; i--)
        if (hash_equal(&shown->requests[i - 1].id, id))
            return &shown->requests[i - 1];
    return NULL;
}

static struct proofs_request *first_to_expire(struct proofs *shown)
{
    struct proofs_request *first = &shown->requests[0];
    for (size_t i = 1; i < shown->request_count; i++)
        if (shown->requests[i].request.not_after_ms < first->request.not_after_ms)
            first = &shown->requests[i];
    return first;
}

void proofs_add_request(struct proofs *shown, struct proofs_request *request)
{
    struct proofs_request *slot;
    if (proofs_find_request(shown, &request->id))
        return;
    if (shown->request_count >= PROOFS_REQUEST_COUNT_MAX) {
        slot = first_to_expire(shown);
        arena_deinit(&slot->arena);
    } else {
        slot = APPEND(shown->requests, shown->request_count, shown->request_capacity);
    }
    *slot = *request;
    request->arena = (struct arena){0};
}

const struct proofs_event *proofs_find_event(const struct proofs *shown, const struct hash *id)
{
    return FIND_BY(shown->events, shown->event_count, id, id);
}

void proofs_add_event(struct proofs *shown, const struct proofs_event *event)
{
    struct proofs_event *slot;
    if (proofs_find_event(shown, &event->id))
        return;
    if (shown->event_count == PROOFS_EVENT_COUNT_MAX) {
        slot = &shown->events[shown->oldest_event];
        shown->oldest_event = (shown->oldest_event + 1) % PROOFS_EVENT_COUNT_MAX;
        buffer_deinit(&slot->data);
    } else {
        slot = APPEND(shown->events, shown->event_count, shown->event_capacity);
    }
    *slot = *event;
    slot->data = (struct buffer){0};
    buffer_add(&slot->data, event->event.data.data, event->event.data.size);
    slot->event.data = buffer_view(&slot->data);
}

struct proofs_cause *proofs_find_cause(const struct proofs *shown, const struct hash *cause)
{
    for (size_t i = shown->cause_count; i > 0; i--)
        if (hash_equal(&shown->sources[i - 1].cause, cause))
            return &shown->sources[i - 1];
    return NULL;
}

static struct proofs_cause *add_cause(struct proofs *shown, const struct hash *cause)
{
    if (shown->cause_count == PROOFS_CAUSE_COUNT_MAX) {
        cause_deinit(&shown->sources[0]);
        SORTED_REMOVE(shown->sources, shown->cause_count, 0);
    }
    *APPEND(shown->sources, shown->cause_count, shown->cause_capacity) =
        (struct proofs_cause){.cause = *cause};
    return &shown->sources[shown->cause_count - 1];
}

void proofs_add_result(struct proofs *shown, const struct hash *cause, uint8_t index,
                       const struct proofs_result *end)
{
    struct proofs_cause *item = proofs_find_cause(shown, cause);
    if (!item)
        item = add_cause(shown, cause);
    assert(index < LIMIT_UPSTREAM_COUNT_MAX);
    if (!item->results[index])
        item->results[index] = base_alloc(1, sizeof *item->results[index]);
    *item->results[index] = *end;
    item->results[index]->end.job = NULL;
}
