// backoff.h - truncated binary exponential backoff (Metcalfe and Boggs, "Ethernet", 1976), without jitter.
#ifndef PROTO_BASE_BACKOFF_H
#define PROTO_BASE_BACKOFF_H

#include <stdint.h>

struct backoff {
    uint64_t first_ms, max_ms; // 0 < first_ms <= max_ms
};

// Returns the delay that follows the delay `last_ms`, or the first one if that is 0.
uint64_t backoff_next_ms(const struct backoff *backoff, uint64_t last_ms);
// Returns the delay that follows `count` earlier delays. Any count is valid.
uint64_t backoff_after_ms(const struct backoff *backoff, uint64_t count);

#endif
