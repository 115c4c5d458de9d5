// timer.h - wakes the core at its two deadlines, one on the monotonic clock and one on the wall clock.
//
// It uses timerfds, because libuv's timers use a cached clock and can fire early. Setting the system clock
// cancels the wall timer and also wakes the core, so a clock step is noticed immediately.
#ifndef NODE_IO_TIMER_H
#define NODE_IO_TIMER_H

#include <uv.h>

#include "node/io/event_feed.h"

struct timer_clock { // the timerfd of one clock
    struct timer *timer;
    uv_poll_t poll;
    int descriptor;
};

struct timer {
    struct feed *feed;
    struct timer_clock monotonic, wall;
    uint64_t now_ms; // the currently armed deadlines
    int64_t wall_ms;
    bool is_open;
};

// Creates the timers. Returns 0 or -errno.
int timer_open(struct timer *timer, uv_loop_t *loop, struct feed *feed) WARN_UNUSED;
// Sets both deadlines; UINT64_MAX and INT64_MAX mean never. Each deadline produces one EVENT_DEADLINE.
void timer_set(struct timer *timer, uint64_t now_ms, int64_t wall_ms);
// Closes the timers. The struct must stay valid for one more loop iteration.
void timer_close(struct timer *timer);

#endif
