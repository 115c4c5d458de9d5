#include "node/os/sleep_gap.h"

uint64_t gap_until_ms(const uv_timer_t *heartbeat)
{
    return uv_timer_get_due_in(heartbeat);
}

void gap_sleep(struct gap *gap, uint64_t wake_ns)
{
    gap->wake_ns = wake_ns;
    gap->is_set = true;
}

// Returns how many ms late the event loop is. The time between two events of one loop iteration counts too,
// because the process can also be stopped there.
uint64_t gap_wake(struct gap *gap, uint64_t boottime_ns)
{
    uint64_t late_ns = gap->is_set && boottime_ns > gap->wake_ns ? boottime_ns - gap->wake_ns : 0;
    gap->wake_ns = boottime_ns;
    gap->is_set = true;
    return late_ns / 1000000;
}

void gap_work(struct gap *gap, uint64_t cpu_ns)
{
    gap->wake_ns += cpu_ns;
}

uint64_t gap_suspended_ms(struct gap *gap, uint64_t now_ms, uint64_t boottime_ns)
{
    const uint64_t boottime_ms = boottime_ns / 1000000;
    const uint64_t expected_ms = gap->boottime_ms ? gap->boottime_ms + (now_ms - gap->now_ms) : boottime_ms;
    gap->now_ms = now_ms;
    gap->boottime_ms = boottime_ms;
    return boottime_ms > expected_ms ? boottime_ms - expected_ms : 0;
}
