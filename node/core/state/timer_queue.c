#include "node/core/state/timer_queue.h"

#include <assert.h>
#include <stdlib.h>

struct timer_slot {
    struct timeout *timer; // NULL if the slot is unused
    timer_callback *on_expiry;
    void *context;
    uint64_t at_ms;
    uint32_t next_free;
};

void timer_queue_deinit(struct timer_queue *timers)
{
    heap_deinit(&timers->heap);
    free(timers->slots);
    *timers = (struct timer_queue){0};
}

static uint32_t acquire_slot(struct timer_queue *timers)
{
    const uint32_t slot = timers->free_slot;
    if (slot) {
        timers->free_slot = timers->slots[slot - 1].next_free;
        return slot;
    }
    GROW(timers->slots, timers->slot_count + 1, timers->slot_capacity);
    return (uint32_t)++timers->slot_count;
}

void timer_start(struct timer_queue *timers, struct timeout *timer, uint64_t at_ms, timer_callback *on_expiry,
                 void *context)
{
    if (at_ms >= (timer->slot ? timers->slots[timer->slot - 1].at_ms : (uint64_t)INT64_MAX))
        return;
    if (!timer->slot)
        timer->slot = acquire_slot(timers);
    timers->slots[timer->slot - 1] = (struct timer_slot){timer, on_expiry, context, at_ms, 0};
    heap_set(&timers->heap, timer->slot - 1, (int64_t)at_ms);
}

void timer_stop(struct timer_queue *timers, struct timeout *timer)
{
    if (!timer->slot)
        return;
    assert(timers->slots[timer->slot - 1].timer == timer);
    heap_remove(&timers->heap, timer->slot - 1);
    timers->slots[timer->slot - 1] = (struct timer_slot){.next_free = timers->free_slot};
    timers->free_slot = timer->slot;
    timer->slot = 0;
}

bool timer_queue_run(struct timer_queue *timers, uint64_t now_ms)
{
    struct heap_entry first;
    for (int count = 0; heap_first(&timers->heap, &first) && (uint64_t)first.due_ms <= now_ms; count++) {
        if (count == TIMER_STEP_COUNT)
            return true;
        const struct timer_slot slot = timers->slots[first.index];
        timer_stop(timers, slot.timer);
        slot.on_expiry(slot.context, slot.timer);
    }
    return false;
}

uint64_t timer_queue_deadline_ms(const struct timer_queue *timers)
{
    struct heap_entry first;
    return heap_first(&timers->heap, &first) ? (uint64_t)first.due_ms : UINT64_MAX;
}
