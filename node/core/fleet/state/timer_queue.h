// timer_queue.h - the core's timer heap: calls a function at a monotonic time.
//
// One step of the core runs at most TIMER_STEP_COUNT timers, so that a node with much to do still answers
// its peers. A timer that its own callback starts again waits for the next step.
//
// A lazy timer saves wake-ups: it runs in the first step after its time, whatever caused that step. That is
// within a second, except on an idle metered node (handlers/housekeeping.h). Source: timer slack in Linux.
#ifndef NODE_CORE_FLEET_STATE_TIMER_QUEUE_H
#define NODE_CORE_FLEET_STATE_TIMER_QUEUE_H

#include "proto/base/base.h"
#include "proto/base/timer_heap.h"

enum {
    TIMER_STEP_COUNT = BOUND(1024, 2),
    TIMER_SLACK_MS = 11 * 1000, // a lazy timer that is this late wakes the process itself
};

struct timeout {   // zeroed when stopped. While it runs, it must neither move nor be freed.
    uint32_t slot; // its index in `timers.slots` plus 1, or 0
};

// CONTAINER_OF() leads from `timer` to its owner. The timer is stopped, and may be started again.
typedef void timer_callback(void *context, struct timeout *timer);

struct timer_queue {               // a zeroed struct has no timers
    struct heap expiries, wakeups; // the same slots, by the earliest and by the latest time to run
    uint64_t run_ms;               // time of the latest timer_queue_run()
    uint32_t run_count;
    const struct timeout *current; // the timer whose callback is running, or NULL
    struct timer_slot *slots;      // owned
    size_t slot_count, slot_capacity;
    uint32_t free_slot; // head of the list of unused slots, as in `timer.slot`
};

void timer_queue_deinit(struct timer_queue *timers);
// Makes the timer expire at `at_ms`, unless it already runs and expires earlier. UINT64_MAX stands for never.
// A running timer keeps its callback and context. Without a callback, it only causes a step of the core.
void timer_start(struct timer_queue *timers, struct timeout *timer, uint64_t at_ms, timer_callback *on_expiry,
                 void *context);
// Like timer_start(), for a lazy timer. A timer that was started both ways expires once, at the earlier time.
void timer_start_lazy(struct timer_queue *timers, struct timeout *timer, uint64_t at_ms,
                      timer_callback *on_expiry, void *context);
// Makes a running timer expire at once, and leaves a stopped one alone. For modules that do not know its
// callback.
void timer_hasten(struct timer_queue *timers, struct timeout *timer);
// Returns the next whole second. Timers for it share a step, and run at most once per second.
uint64_t timer_next_second_ms(uint64_t now_ms);
bool timer_is_running(const struct timeout *timer);
// Returns when the timer expires, or UINT64_MAX if it is stopped.
uint64_t timer_expiry_ms(const struct timer_queue *timers, const struct timeout *timer);
void timer_stop(struct timer_queue *timers, struct timeout *timer); // does nothing if it is stopped
// Calls the timers that have expired by `now_ms`, earliest first. Returns true if some are left for the next
// step.
bool timer_queue_run(struct timer_queue *timers, uint64_t now_ms);
// Returns when the process must wake up for a timer, or UINT64_MAX if none runs.
uint64_t timer_queue_deadline_ms(const struct timer_queue *timers);

#endif
