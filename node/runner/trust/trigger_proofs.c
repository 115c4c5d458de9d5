#include "node/runner/trust/trigger_proofs.h"

#include <stdlib.h>

#include "proto/base/sorted_array.h"
#include "proto/local/runner_frame.h"

static void result_deinit(struct proofs_result *result)
{
    buffer_deinit(&result->values);
    buffer_deinit(&result->parameters);
}

static void cause_deinit(struct proofs_cause *cause)
{
    for (size_t i = 0; i < LIMIT_UPSTREAM_COUNT_MAX; i++) {
        if (cause->results[i])
            result_deinit(cause->results[i]);
        free(cause->results[i]);
    }
}

void proofs_deinit(struct proofs *proofs)
{
    for (size_t i = 0; i < proofs->request_count; i++)
        arena_deinit(&proofs->requests[i].arena);
    for (size_t i = 0; i < proofs->event_count; i++)
        buffer_deinit(&proofs->events[i].data);
    for (size_t i = 0; i < proofs->cause_count; i++)
        cause_deinit(&proofs->causes[i]);
    free(proofs->requests);
    free(proofs->events);
    free(proofs->causes);
    buffer_deinit(&proofs->payload);
    for (size_t i = 0; i < PROOFS_LISTS_COUNT; i++)
        buffer_deinit(&proofs->lists[i].text);
    *proofs = (struct proofs){0};
}

const struct proofs_request *proofs_find_request(const struct proofs *proofs, const struct hash *id)
{
    for (size_t i = proofs->request_count; i > 0; i--)
        if (hash_equal(&proofs->requests[i - 1].id, id))
            return &proofs->requests[i - 1];
    return NULL;
}

static struct proofs_request *first_to_expire(struct proofs *proofs)
{
    struct proofs_request *first = &proofs->requests[0];
    for (size_t i = 1; i < proofs->request_count; i++)
        if (proofs->requests[i].request.not_after_ms < first->request.not_after_ms)
            first = &proofs->requests[i];
    return first;
}

void proofs_add_request(struct proofs *proofs, struct proofs_request *request)
{
    struct proofs_request *slot;
    if (proofs_find_request(proofs, &request->id))
        return;
    if (proofs->request_count >= PROOFS_REQUEST_COUNT_MAX) {
        slot = first_to_expire(proofs);
        arena_deinit(&slot->arena);
    } else {
        slot = APPEND(proofs->requests, proofs->request_count, proofs->request_capacity);
    }
    *slot = *request;
    request->arena = (struct arena){0};
}

const struct proofs_event *proofs_find_event(const struct proofs *proofs, const struct hash *id)
{
    return FIND_BY(proofs->events, proofs->event_count, id, id);
}

void proofs_add_event(struct proofs *proofs, const struct proofs_event *event)
{
    struct proofs_event *slot;
    if (proofs_find_event(proofs, &event->id))
        return;
    if (proofs->event_count == PROOFS_EVENT_COUNT_MAX) {
        slot = &proofs->events[proofs->oldest_event];
        proofs->oldest_event = (proofs->oldest_event + 1) % PROOFS_EVENT_COUNT_MAX;
        buffer_deinit(&slot->data);
    } else {
        slot = APPEND(proofs->events, proofs->event_count, proofs->event_capacity);
    }
    *slot = *event;
    slot->data = (struct buffer){0};
    buffer_add(&slot->data, event->event.data.data, event->event.data.size);
    buffer_add(&slot->data, event->event.parameters.data, event->event.parameters.size);
    struct reader reader = reader_of(buffer_view(&slot->data));
    slot->event.data = reader_bytes(&reader, event->event.data.size);
    slot->event.parameters = reader.rest;
}

struct proofs_cause *proofs_find_cause(const struct proofs *proofs, const struct hash *cause)
{
    for (size_t i = proofs->cause_count; i > 0; i--)
        if (hash_equal(&proofs->causes[i - 1].cause, cause))
            return &proofs->causes[i - 1];
    return NULL;
}

static struct proofs_cause *add_cause(struct proofs *proofs, const struct hash *cause)
{
    if (proofs->cause_count == PROOFS_CAUSE_COUNT_MAX) {
        cause_deinit(&proofs->causes[0]);
        SORTED_REMOVE(proofs->causes, proofs->cause_count, 0);
    }
    *APPEND(proofs->causes, proofs->cause_count, proofs->cause_capacity) =
        (struct proofs_cause){.cause = *cause};
    return &proofs->causes[proofs->cause_count - 1];
}

void proofs_add_result(struct proofs *proofs, const struct hash *cause, uint8_t index,
                       const struct proofs_result *result)
{
    struct proofs_cause *item = proofs_find_cause(proofs, cause);
    if (!item)
        item = add_cause(proofs, cause);
    assert(index < LIMIT_UPSTREAM_COUNT_MAX);
    if (!item->results[index])
        item->results[index] = base_alloc(1, sizeof *item->results[index]);
    result_deinit(item->results[index]);
    *item->results[index] = *result;
    item->results[index]->upstream.job = NULL;
}

void proofs_add_payload(struct proofs *proofs, const struct frame *piece)
{
    if (piece->ok)
        buffer_clear(&proofs->payload);
    proofs->payload_cause = piece->cause;
    if (proofs->payload.size + piece->data.size <= LIMIT_PAYLOAD_SIZE_MAX)
        buffer_add(&proofs->payload, piece->data.data, piece->data.size);
}

struct bytes proofs_find_lists(struct proofs *proofs, const struct content_ref *ref)
{
    for (size_t i = 0; i < PROOFS_LISTS_COUNT; i++)
        if (content_ref_equal(&proofs->lists[i].ref, ref))
            return buffer_view(&proofs->lists[i].text);
    if (!content_ref_matches(ref, buffer_view(&proofs->payload)))
        return (struct bytes){0};
    struct proofs_lists *kept = &proofs->lists[proofs->oldest_lists];
    proofs->oldest_lists = (proofs->oldest_lists + 1) % PROOFS_LISTS_COUNT;
    buffer_deinit(&kept->text);
    *kept = (struct proofs_lists){*ref, proofs->payload};
    proofs->payload = (struct buffer){0};
    return buffer_view(&kept->text);
}
