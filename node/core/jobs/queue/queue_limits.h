// queue_limits.h - how many slots of a run queue a key with limits, or a webhook, may take.
#ifndef NODE_CORE_JOBS_QUEUE_QUEUE_LIMITS_H
#define NODE_CORE_JOBS_QUEUE_QUEUE_LIMITS_H

#include "node/core/jobs/queue/run_queue.h"

// These return true if a waiting entry cannot start because of its key's own slot limit, or because keys with
// limits hold all the slots that they may use.
bool queue_awaits_quota(const struct queue_entry *entry);
bool queue_awaits_limited_slots(const struct queue *queue, const struct queue_entry *entry);
bool queue_leaves_last_slot(const struct queue *queue, const struct queue_entry *entry); // as a webhook
// Returns true if one of those keeps the lane's waiting entries from starting or reserving any of `free`.
bool queue_is_barred(const struct queue *queue, const struct queue_lane *lane,
                     const struct queue_amounts *free);
// Returns an equal part of the limited slots for each key with limits that has entries, or 0 without a second
// one.
int64_t queue_equal_share(const struct queue *queue);

#endif
