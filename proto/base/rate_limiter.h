// rate_limiter.h - limits a long-term rate and allows bursts: the generic cell rate algorithm (ITU-T I.371),
// which behaves like a token bucket.
//
// An action costs the time that it would take at the permitted rate. `now_ms` is a monotonic time.
#ifndef PROTO_BASE_RATE_LIMITER_H
#define PROTO_BASE_RATE_LIMITER_H

#include <stdint.h>

struct rate_limiter { // allows a full burst when zeroed
    uint64_t paid_us; // monotonic time up to which the actions so far have used up the rate
};

struct rate {
    uint64_t cost_us;  // of this action
    uint64_t burst_us; // total cost of the actions that may happen at once, including this one
};

bool rate_limiter_allows(const struct rate_limiter *limiter, uint64_t now_ms, struct rate rate);
// Counts an action, whether or not the limit allows it.
void rate_limiter_charge(struct rate_limiter *limiter, uint64_t now_ms, uint64_t cost_us);
// Counts an action and returns true if the limit allows it.
bool rate_limiter_consume(struct rate_limiter *limiter, uint64_t now_ms, struct rate rate);
void rate_limiter_refund(struct rate_limiter *limiter, uint64_t cost_us); // for an action that did not happen

#endif
