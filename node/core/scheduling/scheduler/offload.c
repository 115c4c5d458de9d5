// offload.c - offers a busy owner's queued attempts to nodes with a free slot.
#include "node/core/scheduling/scheduler/remote_dispatch.h"

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/executor_placement.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/scheduling/scheduler/schedule.h"

#include <string.h>

static bool is_offered(const struct remote_dispatch *remote, const struct job *job,
                       const struct attempts_key *key)
{
    for (size_t i = 0; i < remote->count; i++) {
        const struct remote_dispatch_item *item = &remote->items[i];
        const struct attempts_key item_key = remote_dispatch_key_of(item);
        if (item->state == REMOTE_DISPATCH_OFFERED && !item->tries &&
            attempts_key_compare(&item_key, key) == 0 && strcmp(item->claim.occurrence.job, job->name) == 0)
            return true;
    }
    return false;
}

// Offers a queued attempt to a node with a free slot. Jobs with start conditions are never offered, because
// this node cannot tell whether the conditions are met on another node. The tasks of batches are moved by
// task_backlog.c.
static void offer_attempt(struct schedule *schedule, struct job *job, const struct jobs_pending *pending)
{
    const struct placement_request request = {.key = &pending->key, .is_offload = true};
    struct node_id node;
    if (job->spec.is_per_node || job->spec.fanout_kind == SPREAD_TASKS ||
        !schedule_can_claim(schedule, job) || jobs_definition(schedule->jobs, job)->when.count ||
        is_offered(&schedule->remote, job, &pending->key) ||
        !remote_dispatch_choose_executor(schedule, job, request, &node))
        return;
    const struct ledger_claim claim = remote_dispatch_new_claim(schedule, job, pending, &node);
    struct remote_dispatch_item *item =
        remote_dispatch_add_item(schedule, REMOTE_DISPATCH_OFFERED, &claim, pending->start_ms);
    item->next_ms = schedule->self->now_ms + REMOTE_DISPATCH_RESEND_MS;
    remote_dispatch_send_message(schedule, job, item, MESSAGE_DISPATCH_OFFER);
}

static void offer_entry(struct schedule *schedule, const struct queue_entry *entry)
{
    if (!entry || entry->state != QUEUE_WAITING ||
        queue_entry_spent_ms(entry, QUEUE_WAITING, schedule->self->now_ms) < REMOTE_DISPATCH_WAITED_MS)
        return;
    struct job *job = entry->owner;
    for (size_t k = 0; k < job->pending.count; k++)
        if (job->pending.items[k].entry == entry)
            offer_attempt(schedule, job, &job->pending.items[k]);
}

static void offer_queued(void *context, struct timeout *timer)
{
    struct schedule *schedule = context;
    (void)timer;
    const struct queue *queue = &schedule->jobs->queue;
    const struct queue_entry *entry = NULL;
    if (fleet_is_alone(schedule->fleet))
        return;
    for (int i = 0; i < REMOTE_DISPATCH_OFFER_COUNT && (entry = queue_find_after(queue, entry)); i++)
        offer_entry(schedule, entry);
    // One key's runs may fill that window, so the first of each lane gets a turn too.
    const size_t first = schedule->self->now_ms / 1000 * REMOTE_DISPATCH_OFFER_COUNT;
    for (size_t i = 0; entry && i < queue->lane_count && i < REMOTE_DISPATCH_OFFER_COUNT; i++)
        offer_entry(schedule, tree_find_first(&queue->lanes[(first + i) % queue->lane_count]->waiting));
}

void remote_dispatch_offer(struct schedule *schedule)
{
    if (schedule->jobs->queue.waiting_count)
        timer_start_lazy(&schedule->self->timers, &schedule->remote.offer_timer,
                         timer_next_second_ms(schedule->self->now_ms), offer_queued, schedule);
}
