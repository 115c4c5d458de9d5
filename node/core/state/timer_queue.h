// timer_queue.h - the core's timer heap: calls a function at a monotonic time.
//
// One step of the core runs at most TIMER_STEP_COUNT timers, so that a node with much to do still answers
// its peers.
#ifndef NODE_CORE_STATE_TIMER_QUEUE_H
#define NODE_CORE_STATE_TIMER_QUEUE_H

#include "proto/base/base.h"
#include "proto/base/timer_heap.h"

enum { TIMER_STEP_COUNT = BOUND(1024, 2) };

struct timeout {   // zeroed when stopped. While it runs, it must neither move nor be freed.
    uint32_t slot; // its index in `timers.slots` plus 1, or 0
};

// CONTAINER_OF() leads from `timer` to its owner. The timer is stopped, and may be started again.
typedef void timer_callback(void *context, struct timeout *timer);

struct timer_queue { // a zeroed struct has no timers
    struct heap heap;
    struct timer_slot *slots; // owned
    size_t slot_count, slot_capacity;
    uint32_t free_slot; // head of the list of unused slots, as in `timer.slot`
};

void timer_queue_deinit(struct timer_queue *timers);
// Makes the timer expire at `at_ms`, unless it already runs and expires earlier. UINT64_MAX stands for never.
void timer_start(struct timer_queue *timers, struct timeout *timer, uint64_t at_ms, timer_callback *on_expiry,
                 void *context);
void timer_stop(struct timer_queue *timers, struct timeout *timer); // does nothing if it is stopped
// Calls the timers that have expired by `now_ms`, earliest first. Returns true if some are left for the next
// step.
bool timer_queue_run(struct timer_queue *timers, uint64_t now_ms);
uint64_t timer_queue_deadline_ms(const struct timer_queue *timers); // UINT64_MAX if no timer runs

#endif
