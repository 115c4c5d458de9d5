#include "node/io/store/request_copy.h"

#include <stdlib.h>
#include <string.h>

static size_t text_size(const char *text)
{
    return text ? strlen(text) + 1 : 0;
}

// Copies `data` into `memory` and returns the copy, or NULL if `size` is 0. The buffer must be preallocated
// so that earlier copies do not move.
static const void *copy_into(struct buffer *memory, const void *data, size_t size)
{
    assert(size <= memory->capacity - memory->size);
    buffer_add(memory, data, size);
    return size ? memory->data + memory->size - size : NULL;
}

struct request *request_new_write(const struct effect_write *write)
{
    struct request *request = base_alloc(1, sizeof *request);
    struct effect_write *copy = &request->write;
    struct buffer *memory = &request->memory;
    size_t key_size = text_size(write->key), job_size = text_size(write->job);
    size_t what_size = text_size(write->log_entry.what);
    GROW(memory->data, write->envelope.size + write->value.size + key_size + job_size + what_size,
         memory->capacity);
    *copy = *write;
    copy->envelope.data = copy_into(memory, write->envelope.data, write->envelope.size);
    copy->value.data = copy_into(memory, write->value.data, write->value.size);
    copy->key = copy_into(memory, write->key, key_size);
    copy->job = copy_into(memory, write->job, job_size);
    copy->log_entry.what = copy_into(memory, write->log_entry.what, what_size);
    request->size_bytes = sizeof *request + memory->size;
    return request;
}

struct request *request_new_query(const struct effect_query *query)
{
    struct request *request = base_alloc(1, sizeof *request);
    struct buffer *memory = &request->memory;
    const char *job = query->job ? query->job : "";
    GROW(memory->data, query->ids.size + text_size(job), memory->capacity);
    request->is_query = true;
    request->query = *query;
    request->query.ids.data = copy_into(memory, query->ids.data, query->ids.size);
    request->query.job = copy_into(memory, job, text_size(job));
    return request;
}

void request_free(struct request *request)
{
    if (!request)
        return;
    buffer_deinit(&request->memory);
    free(request);
}

void request_add(struct request_list *list, struct request *request)
{
    request->next = NULL;
    request_move(&(struct request_list){request, request}, list);
}

struct request *request_pop(struct request_list *list)
{
    struct request *request = list->first;
    if (!request)
        return NULL;
    list->first = request->next;
    if (!list->first)
        list->last = NULL;
    return request;
}

void request_move(struct request_list *from, struct request_list *to)
{
    if (!from->first)
        return;
    if (to->last)
        to->last->next = from->first;
    else
        to->first = from->first;
    to->last = from->last;
    *from = (struct request_list){0};
}

void request_drop_all(struct request_list *list)
{
    while (list->first)
        request_free(request_pop(list));
}
