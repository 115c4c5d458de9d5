// roundtrip_estimate.h - round-trip time (RTT) estimation and ping timeouts.
//
// Follows RFC 6298 (smoothed mean and deviation), in units of 1/8 ms. Unlike in the RFC, an ack to a repeated
// ping is measured from the first send. Overestimating is harmless here, whereas discarding such samples
// would never adapt to a slow path.
#ifndef GOSSIP_ROUNDTRIP_ESTIMATE_H
#define GOSSIP_ROUNDTRIP_ESTIMATE_H

#include "proto/base/base.h"

struct roundtrip {
    uint32_t mean_eighths;      // smoothed RTT in 1/8 ms
    uint32_t deviation_eighths; // mean deviation in 1/8 ms
    bool known;
};

void roundtrip_add(struct roundtrip *roundtrip, uint64_t sample_ms);
// Returns the mean round-trip time plus four deviations, clamped to [min_ms, max_ms], or max_ms if there are
// no samples.
uint64_t roundtrip_timeout_ms(const struct roundtrip *roundtrip, uint64_t min_ms, uint64_t max_ms);

#endif
