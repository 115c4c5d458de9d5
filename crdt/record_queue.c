#include "crdt/record_queue.h"

#include <stdlib.h>

void record_queue_deinit(struct record_queue *queue)
{
    free(queue->ids);
    *queue = (struct record_queue){0};
}

void record_queue_add(struct record_queue *queue, const struct record_id *id)
{
    *APPEND(queue->ids, queue->count, queue->capacity) = *id;
}

bool record_queue_pop(struct record_queue *queue, struct record_id *ret_id)
{
    if (queue->next == queue->count) {
        queue->next = queue->count = 0;
        return false;
    }
    *ret_id = queue->ids[queue->next++];
    return true;
}
