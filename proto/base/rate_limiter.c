#include "proto/base/rate_limiter.h"

#include "proto/base/base.h"

bool rate_limiter_allows(const struct rate_limiter *limiter, uint64_t now_ms, struct rate rate)
{
    return MAX_OF(limiter->paid_us, now_ms * 1000) + rate.cost_us <= now_ms * 1000 + rate.burst_us;
}

void rate_limiter_charge(struct rate_limiter *limiter, uint64_t now_ms, uint64_t cost_us)
{
    limiter->paid_us = MAX_OF(limiter->paid_us, now_ms * 1000) + cost_us;
}

bool rate_limiter_consume(struct rate_limiter *limiter, uint64_t now_ms, struct rate rate)
{
    if (!rate_limiter_allows(limiter, now_ms, rate))
        return false;
    rate_limiter_charge(limiter, now_ms, rate.cost_us);
    return true;
}

void rate_limiter_refund(struct rate_limiter *limiter, uint64_t cost_us)
{
    limiter->paid_us -= MIN_OF(limiter->paid_us, cost_us);
}
