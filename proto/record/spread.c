#include "proto/record/spread.h"

#include <string.h>

bool spread_are_valid(const struct spread *parts)
{
    bool has_rolling = parts->canary_count || parts->batch_count || parts->batch_percent || parts->wait_ms ||
                       parts->failed_percent;
    if (parts->kind == SPREAD_ROLLING)
        return !parts->count && !(parts->batch_count && parts->batch_percent);
    return !has_rolling && (parts->kind == SPREAD_NONE ? !parts->count : parts->count >= 2);
}

// A task's target id is zeroes, the count, then the number. No real node id has this form, and targets sort
// by task number.
enum { COUNT_AT = NODE_ID_SIZE - 4, NUMBER_AT = NODE_ID_SIZE - 2 };

struct node_id spread_target(struct spread_place place)
{
    struct node_id target = {{0}};
    if (!place.number)
        return target;
    target.b[COUNT_AT] = (uint8_t)(place.count >> 8);
    target.b[COUNT_AT + 1] = (uint8_t)place.count;
    target.b[NUMBER_AT] = (uint8_t)(place.number >> 8);
    target.b[NUMBER_AT + 1] = (uint8_t)place.number;
    return target;
}

struct spread_place spread_place_of(const struct node_id *target)
{
    static const struct node_id zero;
    const struct spread_place place = {
        .number = (uint16_t)(target->b[NUMBER_AT] << 8 | target->b[NUMBER_AT + 1]),
        .count = (uint16_t)(target->b[COUNT_AT] << 8 | target->b[COUNT_AT + 1])};
    bool is_task = memcmp(target, &zero, COUNT_AT) == 0 && place.number && place.number <= place.count &&
                   place.count <= SPREAD_COUNT_MAX;
    return is_task ? place : (struct spread_place){0};
}
