#include "node/core/jobs/queue/queue_limits.h"

// A run may exceed a quota that was lowered after its arrival, but only alone.
static bool exceeds_quota(const struct queue_lane *lane)
{
    return lane->quota.slots && lane->quota_used &&
           lane->quota_used + lane->demand.of[QUEUE_SLOTS] > lane->quota.slots;
}

static bool leaves_last_slot(const struct queue *queue, const struct queue_lane *lane)
{
    const int64_t *free = queue->free.of, *demand = lane->demand.of;
    if (!lane->quota.webhook || !lane->started_count)
        return false;
    return demand[QUEUE_SLOTS] >= free[QUEUE_SLOTS] ||
           (lane->quota.is_limited && demand[QUEUE_SLOTS] >= free[QUEUE_LIMITED_SLOTS]);
}

bool queue_leaves_last_slot(const struct queue *queue, const struct queue_entry *entry)
{
    return entry->state == QUEUE_WAITING && leaves_last_slot(queue, entry->lane);
}

bool queue_awaits_quota(const struct queue_entry *entry)
{
    return entry->state == QUEUE_WAITING && exceeds_quota(entry->lane);
}

bool queue_awaits_limited_slots(const struct queue *queue, const struct queue_entry *entry)
{
    const int64_t slots = entry->lane->demand.of[QUEUE_LIMITED_SLOTS];
    return entry->state == QUEUE_WAITING && slots && slots > queue->free.of[QUEUE_LIMITED_SLOTS] &&
           queue->capacity.of[QUEUE_SLOTS] > 1;
}

bool queue_is_barred(const struct queue *queue, const struct queue_lane *lane,
                     const struct queue_amounts *free)
{
    return leaves_last_slot(queue, lane) || lane->quota_wanted > lane->quota.slots + QUEUE_PASS_COUNT_MAX ||
           exceeds_quota(lane) ||
           (lane->demand.of[QUEUE_LIMITED_SLOTS] && free->of[QUEUE_LIMITED_SLOTS] <= 0);
}

int64_t queue_equal_share(const struct queue *queue)
{
    struct node_id keys[64];
    int64_t count = 0;
    for (size_t i = 0; i < queue->lane_count && count < (int64_t)COUNT_OF(keys); i++) {
        const struct queue_quota *quota = &queue->lanes[i]->quota;
        int64_t at = 0;
        while (at < count && !node_id_equal(&keys[at], &quota->signer))
            at++;
        if (at == count && quota->is_limited)
            keys[count++] = quota->signer;
    }
    return count > 1 ? MAX_OF(queue->capacity.of[QUEUE_LIMITED_SLOTS] / count, 1) : 0;
}
