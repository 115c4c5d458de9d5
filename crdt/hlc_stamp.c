#include "crdt/hlc_stamp.h"

#include "proto/base/base.h"
#include "proto/base/limits.h"

uint64_t stamp_of_wall_ms(int64_t wall_ms)
{
    return wall_ms <= 0 ? 0 : (uint64_t)wall_ms << 16;
}

int64_t stamp_wall_ms(uint64_t stamp)
{
    return (int64_t)(stamp >> 16);
}

uint64_t stamp_next(struct stamp_clock *clock, int64_t wall_ms)
{
    uint64_t wall = stamp_of_wall_ms(wall_ms);
    bool is_far = clock->last > stamp_of_wall_ms(wall_ms + LIMIT_STAMP_AHEAD_MS);
    clock->last = is_far || wall > clock->last ? wall : clock->last + 1;
    return clock->last;
}

void stamp_seen(struct stamp_clock *clock, uint64_t stamp)
{
    clock->last = MAX_OF(clock->last, stamp);
}
