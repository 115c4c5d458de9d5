// sleep_gap.h - detects that the process was stopped or the machine suspended, by measuring how late the
// event loop wakes up.
//
// Before the loop sleeps, it records its planned wake-up time on CLOCK_BOOTTIME, which advances during
// suspend. After waking it compares that with the actual time. Normal lag is a few milliseconds.
#ifndef NODE_OS_SLEEP_GAP_H
#define NODE_OS_SLEEP_GAP_H

#include <stdint.h>

#include <uv.h>

struct gap {
    uint64_t wake_ns; // planned wake-up time, on CLOCK_BOOTTIME
    bool is_set;
    uint64_t now_ms, boottime_ms; // both clocks at the last call of gap_suspended_ms, or 0
};

// Returns the time until the heartbeat timer fires, which is the longest that the event loop can sleep.
// uv_backend_timeout cannot be used for this: since libuv 1.43 it returns 0 if polling of a descriptor was
// started or stopped since the last sleep.
uint64_t gap_until_ms(const uv_timer_t *heartbeat);
// Records that the loop is about to sleep until `wake_ns` at the latest.
void gap_sleep(struct gap *gap, uint64_t wake_ns);
// Returns how many ms late the loop is, relative to the planned wake-up or, if it has not slept since, to the
// previous call. Call before handling each event.
uint64_t gap_wake(struct gap *gap, uint64_t boottime_ns);
// Postpones the planned wake-up by `cpu_ns` of CPU time, so that slow processing is not mistaken for a
// suspend.
void gap_work(struct gap *gap, uint64_t cpu_ns);
// Returns for how long the machine was suspended since the last call, during which the monotonic clock
// stood still. Unlike gap_wake, this also sees a suspend that ended before the planned wake-up.
uint64_t gap_suspended_ms(struct gap *gap, uint64_t now_ms, uint64_t boottime_ns);

#endif
