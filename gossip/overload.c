#include "gossip/overload.h"

#include "gossip/failure_detector.h"
#include "gossip/state.h"

static bool is_large(const struct gossip *gossip)
{
    return MAX_OF(gossip->members.count, gossip->admitted_count) + gossip->roster.enrolled_count >
           DETECTOR_LARGE_COUNT;
}

void overload_on_lag(struct gossip *gossip, uint64_t lag_ms)
{
    struct overload *state = &gossip->overload;
    const uint64_t current_ms = overload_backoff_ms(gossip);
    const uint64_t wanted_ms = MIN_OF(OVERLOAD_LAG_FACTOR * lag_ms, (uint64_t)OVERLOAD_BACKOFF_MS_MAX);
    state->total_ms += current_ms ? gossip->now_ms - state->updated_ms : 0;
    state->updated_ms = gossip->now_ms;
    if (lag_ms < OVERLOAD_LAG_MS_MIN || wanted_ms < current_ms || !is_large(gossip))
        return;
    state->peak_backoff_ms = wanted_ms;
    state->peak_ms = gossip->now_ms;
}

uint64_t overload_backoff_ms(const struct gossip *gossip)
{
    const struct overload *state = &gossip->overload;
    const uint64_t halvings = MIN_OF((gossip->now_ms - state->peak_ms) / OVERLOAD_HALF_LIFE_MS, UINT64_C(63));
    const uint64_t backoff_ms = state->peak_backoff_ms >> halvings;
    return backoff_ms < OVERLOAD_BACKOFF_MS_MIN ? 0 : backoff_ms;
}

uint64_t overload_interval_ms(const struct gossip *gossip, uint64_t interval_ms)
{
    return interval_ms +
           (OVERLOAD_SLOWDOWN - 1) * interval_ms * overload_backoff_ms(gossip) / OVERLOAD_BACKOFF_MS_MAX;
}

bool overload_postpones(struct gossip *gossip)
{
    return overload_backoff_ms(gossip) >= OVERLOAD_SEVERE_MS &&
           random_below(&gossip->random, OVERLOAD_SLOWDOWN) > 0;
}

uint64_t overload_gap_ms(const struct gossip *gossip)
{
    return is_large(gossip) ? suspicion_minimum_ms(members_live_count(&gossip->members)) - GOSSIP_GAP_MS
                            : GOSSIP_GAP_MS;
}
