#include "node/core/fleet/state/clock_trust.h"

#include "node/core/fleet/state/self.h"
#include "proto/base/limits.h"

#include <stdlib.h>
#include <string.h>

void clock_load(struct self *self, const char *key, struct bytes value)
{
    struct reader reader = reader_of(value);
    int64_t value_ms = (int64_t)reader_u64(&reader);
    if (!reader_is_done(&reader) || value_ms < 0 || value_ms > LIMIT_WALL_MS_MAX)
        return;
    if (strcmp(key, CLOCK_STORED_KEY) == 0)
        self->clock.stored_ms = value_ms;
    else if (strcmp(key, CLOCK_VOUCHED_KEY) == 0)
        self->clock.vouched_ms = value_ms;
    else if (strcmp(key, CLOCK_AGING_KEY) == 0)
        self->clock.aging_ms = self->clock.aging_stored_ms = value_ms;
}

bool clock_is_trusted(const struct self *self)
{
    return !self->clock.is_distrusted;
}

bool clock_is_in_doubt(const struct self *self)
{
    return self->clock.query_until_ms > 0 && !self->clock.is_seconded;
}

bool clock_is_disputed(const struct self *self)
{
    return clock_is_trusted(self) && llabs(self->clock.apart_ms) > CLOCK_FAR_MS;
}

uint32_t clock_error_ms(const struct self *self)
{
    return self->clock.error_ms;
}

int64_t clock_aging_ms(const struct self *self)
{
    return MIN_OF(self->clock.aging_ms, self->wall_ms);
}

int64_t clock_horizon_ms(const struct self *self)
{
    const struct clock *clock = &self->clock;
    int64_t wall_ms = self->wall_ms;
    if (!self->is_ready && clock->system_ms < clock->built_ms)
        return INT64_MAX;
    // Our clock is unchecked during startup and may be behind, so also consider the last stored time
    if (!self->is_ready)
        wall_ms = MAX_OF(wall_ms, clock->stored_ms + CLOCK_STORE_MS);
    return wall_ms + CLOCK_HORIZON_MS;
}

bool clock_is_checked(const struct self *self)
{
    return self->clock.was_checked && !self->clock.query_until_ms;
}

bool clock_is_known(const struct self *self)
{
    return clock_is_checked(self) && (clock_is_trusted(self) || self->clock.follows_peers);
}

bool clock_is_sure(const struct self *self)
{
    return clock_is_known(self) && !clock_is_disputed(self);
}
