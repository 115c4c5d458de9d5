// clock_offset.h - estimates the offset of a peer's wall clock, with an error bound (Cristian's algorithm,
// 1989).
//
// A ping and its ack give one sample, accurate to half the round-trip time. The most accurate sample is kept,
// and its uncertainty grows with age at an assumed combined drift of 200 ppm. A sample that contradicts the
// stored one replaces it, because one of the clocks must have been set.
#ifndef GOSSIP_CLOCK_OFFSET_H
#define GOSSIP_CLOCK_OFFSET_H

#include "proto/base/base.h"

struct clock_offset {
    int64_t offset_ms; // the peer's clock minus ours
    uint64_t uncertainty_ms;
    uint64_t at_ms; // monotonic time of the measurement
    bool known;
};

struct clock_offset_sample {
    uint64_t sent_ms, received_ms; // local monotonic times of the ping and the ack
    int64_t sent_wall_ms;          // local wall time when the ping was sent
    int64_t received_wall_ms;      // local wall time when the ack arrived
    int64_t peer_wall_ms;          // the peer's wall time, from the ack
};

// Adds a sample. The sample is ignored if the local clock was set during the round trip.
void clock_offset_add(struct clock_offset *offset, const struct clock_offset_sample *sample);
// Returns the error bound (plus or minus) of the offset at now_ms.
uint64_t clock_offset_uncertainty_ms(const struct clock_offset *offset, uint64_t now_ms);

// Returns the median of the known offsets, or 0 if none is known. For an even count, picks the middle value
// closer to `near_ms`.
int64_t clock_offset_median_ms(const struct clock_offset *const *offsets, size_t count, int64_t near_ms);

#endif
