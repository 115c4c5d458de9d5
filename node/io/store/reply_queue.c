#include "node/io/store/reply_queue.h"

#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

struct reply_queue_entry {
    struct reply_queue_entry *next;
    struct event event;
    struct decoded_record *record; // counted reference, or NULL
    struct buffer memory;          // copy of the row's data, if `record` is NULL
    size_t size_bytes;
};

static void entry_free(struct reply_queue_entry *entry)
{
    if (!entry)
        return;
    decoded_record_release(entry->record);
    buffer_deinit(&entry->memory);
    free(entry);
}

void reply_queue_init(struct reply_queue *queue)
{
    *queue = (struct reply_queue){.descriptor = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
    if (queue->descriptor < 0 || uv_mutex_init(&queue->lock) || uv_cond_init(&queue->has_space))
        abort();
}

void reply_queue_deinit(struct reply_queue *queue)
{
    while (queue->first) {
        struct reply_queue_entry *next = queue->first->next;
        entry_free(queue->first);
        queue->first = next;
    }
    entry_free(queue->out);
    uv_cond_destroy(&queue->has_space);
    uv_mutex_destroy(&queue->lock);
    close(queue->descriptor);
}

// Appends an entry. Rows wake the reader only in batches; the end of their query always follows.
static void append(struct reply_queue *queue, struct reply_queue_entry *entry)
{
    const uint64_t one = 1;
    if (queue->last)
        queue->last->next = entry;
    else
        queue->first = entry;
    queue->last = entry;
    queue->count++;
    queue->bytes += entry->size_bytes;
    const bool may_wait = (entry->event.kind == EVENT_ROW || queue->is_corked) &&
                          queue->count < REPLY_QUEUE_COUNT_MAX && queue->bytes < REPLY_QUEUE_BYTES_MAX;
    if (queue->is_signalled || may_wait)
        return;
    queue->is_signalled = true;
    if (write(queue->descriptor, &one, sizeof one) != (ssize_t)sizeof one)
        abort();
}

void reply_queue_add(struct reply_queue *queue, const struct event *event)
{
    struct reply_queue_entry *entry = base_alloc(1, sizeof *entry);
    entry->event = *event;
    uv_mutex_lock(&queue->lock);
    append(queue, entry);
    uv_mutex_unlock(&queue->lock);
}

// Copies the row's data into the entry. Pointers are taken last, because the buffer may move as it grows.
static void copy_row(struct reply_queue_entry *entry)
{
    struct event_row *row = &entry->event.is.row.row;
    struct buffer *memory = &entry->memory;
    switch (row->kind) {
    case EVENT_ROW_RECORD:
        buffer_add(memory, row->envelope.data, row->envelope.size);
        row->envelope = buffer_view(memory);
        break;
    case EVENT_ROW_META:
        buffer_add(memory, row->is.meta.key, strlen(row->is.meta.key) + 1);
        size_t key_size = memory->size;
        buffer_add(memory, row->is.meta.value.data, row->is.meta.value.size);
        row->is.meta.key = (const char *)memory->data;
        row->is.meta.value = bytes_of(memory->data + key_size, memory->size - key_size);
        break;
    case EVENT_ROW_LOG_ENTRY:
        buffer_add(memory, row->is.log_entry.what, strlen(row->is.log_entry.what) + 1);
        row->is.log_entry.what = (const char *)memory->data;
        break;
    case EVENT_ROW_LIST:
        buffer_add(memory, row->is.list.data, row->is.list.size);
        row->is.list = buffer_view(memory);
        break;
    case EVENT_ROW_CLAIM:
    case EVENT_ROW_RESULT:
    case EVENT_ROW_SKIP:
    case EVENT_ROW_CURSOR:
    case EVENT_ROW_SEGMENT:
        assert(false && "ledger rows must have a decoded record");
    }
}

bool reply_queue_add_row(struct reply_queue *queue, uint64_t query, const struct event_row *row,
                         struct decoded_record *record)
{
    struct reply_queue_entry *entry = base_alloc(1, sizeof *entry);
    entry->event.kind = EVENT_ROW;
    entry->event.is.row.query = query;
    entry->event.is.row.row = *row;
    if (record)
        entry->record = decoded_record_hold(record);
    else
        copy_row(entry);
    entry->size_bytes = sizeof *entry + (record ? row->envelope.size : entry->memory.size);
    if (record && row->kind == EVENT_ROW_SEGMENT)
        entry->size_bytes += record->arena.used; // the decompressed output
    uv_mutex_lock(&queue->lock);
    while (!queue->closing &&
           (queue->count >= REPLY_QUEUE_COUNT_MAX || queue->bytes >= REPLY_QUEUE_BYTES_MAX))
        uv_cond_wait(&queue->has_space, &queue->lock);
    bool is_open = !queue->closing;
    if (is_open)
        append(queue, entry);
    uv_mutex_unlock(&queue->lock);
    if (!is_open)
        entry_free(entry);
    return is_open;
}

bool reply_queue_next(struct reply_queue *queue, struct event *ret_event)
{
    uint64_t counted;
    entry_free(queue->out);
    uv_mutex_lock(&queue->lock);
    struct reply_queue_entry *entry = queue->out = queue->first;
    if (entry) {
        queue->first = entry->next;
        queue->count--;
        queue->bytes -= entry->size_bytes;
        if (!queue->first) {
            queue->last = NULL;
            if (queue->is_signalled &&
                read(queue->descriptor, &counted, sizeof counted) != (ssize_t)sizeof counted)
                abort();
            queue->is_signalled = false;
        }
        // Wake the producer only when the queue is half empty, to avoid a wake-up per row.
        if (queue->count <= REPLY_QUEUE_COUNT_MAX / 2 && queue->bytes <= REPLY_QUEUE_BYTES_MAX / 2)
            uv_cond_signal(&queue->has_space);
    }
    uv_mutex_unlock(&queue->lock);
    if (entry)
        *ret_event = entry->event;
    return entry;
}

void reply_queue_close(struct reply_queue *queue)
{
    uv_mutex_lock(&queue->lock);
    queue->closing = true;
    uv_cond_signal(&queue->has_space);
    uv_mutex_unlock(&queue->lock);
}
