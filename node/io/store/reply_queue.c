#include "node/io/store/reply_queue.h"

#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

struct reply_queue {
    struct reply_queue *next;
    struct event event;
    struct decoded_record *packet; // counted reference, or NULL
    struct buffer memory;          // copied data of a row that has no packet
    size_t size_bytes;
};

static void delivery_free(struct reply_queue *delivery)
{
    if (!delivery)
        return;
    decoded_record_release(delivery->packet);
    buffer_deinit(&delivery->memory);
    free(delivery);
}

void reply_queue_init(struct reply_queue_queue *queue)
{
    *queue = (struct reply_queue_queue){.descriptor = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
    if (queue->descriptor < 0 || uv_mutex_init(&queue->lock) || uv_cond_init(&queue->taken))
        abort();
}

void reply_queue_deinit(struct reply_queue_queue *queue)
{
    while (queue->first) {
        struct reply_queue *next = queue->first->next;
        delivery_free(queue->first);
        queue->first = next;
    }
    delivery_free(queue->out);
    uv_cond_destroy(&queue->taken);
    uv_mutex_destroy(&queue->lock);
    close(queue->descriptor);
}

// Appends an entry. The eventfd counter is nonzero exactly while the queue is not empty.
static void append(struct reply_queue_queue *queue, struct reply_queue *delivery)
{
    const uint64_t one = 1;
    if (queue->last)
        queue->last->next = delivery;
    else
        queue->first = delivery;
    queue->last = delivery;
    queue->count++;
    queue->bytes += delivery->size_bytes;
    if (queue->count == 1 && write(queue->descriptor, &one, sizeof one) != (ssize_t)sizeof one)
        abort();
}

void reply_queue_add(struct reply_queue_queue *queue, const struct event *event)
{
    struct reply_queue *delivery = base_alloc(1, sizeof *delivery);
    delivery->event = *event;
    uv_mutex_lock(&queue->lock);
    append(queue, delivery);
    uv_mutex_unlock(&queue->lock);
}

static void copy_text(struct buffer *memory, const char *text)
{
    buffer_add(memory, text, strlen(text) + 1);
}

// Copies the row's data into the entry. Pointers are taken last, because the buffer may move as it grows.
static void copy_row(struct reply_queue *delivery)
{
    struct event_row *row = &delivery->event.is.row.row;
    struct buffer *memory = &delivery->memory;
    switch (row->kind) {
    case EVENT_ROW_RECORD:
        buffer_add(memory, row->envelope.data, row->envelope.size);
        row->envelope = buffer_view(memory);
        break;
    case EVENT_ROW_META:
        copy_text(memory, row->is.meta.key);
        size_t key_size = memory->size;
        buffer_add(memory, row->is.meta.value.data, row->is.meta.value.size);
        row->is.meta.key = (const char *)memory->data;
        row->is.meta.value = bytes_of(memory->data + key_size, memory->size - key_size);
        break;
    case EVENT_ROW_LOG_ENTRY:
        copy_text(memory, row->is.story.what);
        row->is.story.what = (const char *)memory->data;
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
        assert(false && "ledger rows must have a packet");
    }
}

bool reply_queue_add_row(struct reply_queue_queue *queue, uint64_t query, const struct event_row *row,
                         struct decoded_record *packet)
{
    struct reply_queue *delivery = base_alloc(1, sizeof *delivery);
    delivery->event.kind = EVENT_ROW;
    delivery->event.is.row.query = query;
    delivery->event.is.row.row = *row;
    if (packet)
        delivery->packet = decoded_record_hold(packet);
    else
        copy_row(delivery);
    delivery->size_bytes = sizeof *delivery + (packet ? row->envelope.size : delivery->memory.size);
    uv_mutex_lock(&queue->lock);
    while (!queue->closing &&
           (queue->count >= REPLY_QUEUE_COUNT_MAX || queue->bytes >= REPLY_QUEUE_BYTES_MAX))
        uv_cond_wait(&queue->taken, &queue->lock);
    bool is_open = !queue->closing;
    if (is_open)
        append(queue, delivery);
    uv_mutex_unlock(&queue->lock);
    if (!is_open)
        delivery_free(delivery);
    return is_open;
}

bool reply_queue_next(struct reply_queue_queue *queue, struct event *ret_event)
{
    uint64_t counted;
    delivery_free(queue->out);
    uv_mutex_lock(&queue->lock);
    struct reply_queue *delivery = queue->out = queue->first;
    if (delivery) {
        queue->first = delivery->next;
        queue->count--;
        queue->bytes -= delivery->size_bytes;
        if (!queue->first) {
            queue->last = NULL;
            if (read(queue->descriptor, &counted, sizeof counted) != (ssize_t)sizeof counted)
                abort();
        }
        // Wake the producer only when the queue is half empty, to avoid a wake-up per row.
        if (queue->count <= REPLY_QUEUE_COUNT_MAX / 2 && queue->bytes <= REPLY_QUEUE_BYTES_MAX / 2)
            uv_cond_signal(&queue->taken);
    }
    uv_mutex_unlock(&queue->lock);
    if (delivery)
        *ret_event = delivery->event;
    return delivery;
}

void reply_queue_close(struct reply_queue_queue *queue)
{
    uv_mutex_lock(&queue->lock);
    queue->closing = true;
    uv_cond_signal(&queue->taken);
    uv_mutex_unlock(&queue->lock);
}
