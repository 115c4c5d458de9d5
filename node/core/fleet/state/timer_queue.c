#include "node/core/fleet/state/timer_queue.h"

#include <assert.h>
#include <stdlib.h>

struct timer_slot {
    struct timeout *timer; // NULL if the slot is unused
    timer_callback *on_expiry;
    void *context;
    uint64_t at_ms, wake_ms;
    uint32_t next_free;
};

void timer_queue_deinit(struct timer_queue *timers)
{
    heap_deinit(&timers->expiries);
    heap_deinit(&timers->wakeups);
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

uint64_t timer_next_second_ms(uint64_t now_ms)
{
    return now_ms - now_ms % 1000 + 1000;
}

bool timer_is_running(const struct timeout *timer)
{
    return timer->slot != 0;
}

uint64_t timer_expiry_ms(const struct timer_queue *timers, const struct timeout *timer)
{
    return timer->slot ? timers->slots[timer->slot - 1].at_ms : UINT64_MAX;
}

static void wake_by(struct timer_queue *timers, const struct timeout *timer, uint64_t wake_ms)
{
    if (!timer->slot || wake_ms >= timers->slots[timer->slot - 1].wake_ms)
        return;
    timers->slots[timer->slot - 1].wake_ms = wake_ms;
    heap_set(&timers->wakeups, timer->slot - 1, (int64_t)wake_ms);
}

void timer_start_lazy(struct timer_queue *timers, struct timeout *timer, uint64_t at_ms,
                      timer_callback *on_expiry, void *context)
{
    at_ms = MAX_OF(at_ms, timers->run_ms); // a time in the past must not overtake the timers that wait
    if (at_ms >= (uint64_t)INT64_MAX - TIMER_SLACK_MS || at_ms >= timer_expiry_ms(timers, timer))
        return;
    if (!timer->slot) {
        timer->slot = acquire_slot(timers);
        timers->slots[timer->slot - 1] =
            (struct timer_slot){timer, on_expiry, context, .wake_ms = UINT64_MAX};
    }
    assert(timers->slots[timer->slot - 1].timer == timer);
    timers->slots[timer->slot - 1].at_ms = at_ms;
    // The rank is the first run that may call the timer.
    heap_put(&timers->expiries, (struct heap_entry){.due_ms = (int64_t)at_ms,
                                                    .index = timer->slot - 1,
                                                    .rank = timers->run_count + (timer == timers->current)});
    wake_by(timers, timer, at_ms + TIMER_SLACK_MS);
}

void timer_start(struct timer_queue *timers, struct timeout *timer, uint64_t at_ms, timer_callback *on_expiry,
                 void *context)
{
    timer_start_lazy(timers, timer, at_ms, on_expiry, context);
    wake_by(timers, timer, at_ms);
}

void timer_hasten(struct timer_queue *timers, struct timeout *timer)
{
    if (timer->slot)
        timer_start(timers, timer, timers->run_ms, NULL, NULL);
}

void timer_stop(struct timer_queue *timers, struct timeout *timer)
{
    if (!timer->slot)
        return;
    assert(timers->slots[timer->slot - 1].timer == timer);
    heap_remove(&timers->expiries, timer->slot - 1);
    heap_remove(&timers->wakeups, timer->slot - 1);
    timers->slots[timer->slot - 1] = (struct timer_slot){.next_free = timers->free_slot};
    timers->free_slot = timer->slot;
    timer->slot = 0;
}

bool timer_queue_run(struct timer_queue *timers, uint64_t now_ms)
{
    struct heap_entry first;
    timers->run_ms = now_ms;
    timers->run_count++;
    for (int count = 0; heap_first(&timers->expiries, &first) && (uint64_t)first.due_ms <= now_ms; count++) {
        if (count == TIMER_STEP_COUNT || first.rank == timers->run_count + 1)
            return true;
        const struct timer_slot slot = timers->slots[first.index];
        assert(slot.timer->slot == first.index + 1);
        timer_stop(timers, slot.timer);
        timers->current = slot.timer;
        if (slot.on_expiry)
            slot.on_expiry(slot.context, slot.timer);
        timers->current = NULL;
    }
    return false;
}

uint64_t timer_queue_deadline_ms(const struct timer_queue *timers)
{
    struct heap_entry first;
    return heap_first(&timers->wakeups, &first) ? (uint64_t)first.due_ms : UINT64_MAX;
}
