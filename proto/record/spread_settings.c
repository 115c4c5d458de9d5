#include "proto/record/spread_settings.h"

#include <string.h>

#include "proto/base/limits.h"

bool spread_is_valid(const struct spread *spread)
{
    bool has_rolling = spread->canary_count || spread->batch_count || spread->batch_percent ||
                       spread->wait_ms || spread->failed_percent;
    if (spread->kind == SPREAD_ROLLING)
        return !spread->count && !(spread->batch_count && spread->batch_percent);
    if (spread->kind == SPREAD_TASKS)
        return !has_rolling && spread->count;
    return !has_rolling && (spread->kind == SPREAD_NONE ? !spread->count : spread->count >= 2);
}

// A numbered task, such as a shard, is encoded as a pseudo node id: zeroes, the task count, then the task
// number. These are the offsets of the two numbers. No real node id has this form, and such ids sort by task
// number.
enum { COUNT_AT = NODE_ID_SIZE - 4, NUMBER_AT = NODE_ID_SIZE - 2 };

struct node_id spread_target(struct spread_task task)
{
    struct node_id target = {{0}};
    if (!task.number)
        return target;
    target.b[COUNT_AT] = (uint8_t)(task.count >> 8);
    target.b[COUNT_AT + 1] = (uint8_t)task.count;
    target.b[NUMBER_AT] = (uint8_t)(task.number >> 8);
    target.b[NUMBER_AT + 1] = (uint8_t)task.number;
    return target;
}

struct spread_task spread_task_of(const struct node_id *target)
{
    static const struct node_id zero;
    const struct spread_task task = {.number =
                                         (uint16_t)(target->b[NUMBER_AT] << 8 | target->b[NUMBER_AT + 1]),
                                     .count = (uint16_t)(target->b[COUNT_AT] << 8 | target->b[COUNT_AT + 1])};
    bool is_task = memcmp(target, &zero, COUNT_AT) == 0 && task.number && task.number <= task.count &&
                   task.count <= LIMIT_ITEM_COUNT_MAX;
    return is_task ? task : (struct spread_task){0};
}
