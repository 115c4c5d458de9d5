// hlc_stamp.h - hybrid logical clock (HLC): timestamps that follow wall time and preserve causal order.
//
// A stamp is Unix milliseconds << 16 | counter. The caller passes in the wall time.
// Source: Kulkarni et al., "Logical Physical Clocks", 2014, packed into 64 bits. Unlike in the paper, stamps
// are bounded on submission (a CLI may be LIMIT_STAMP_AHEAD_MS ahead), never on merge. The clock ignores
// stamps that are further ahead, or one wrong clock would skew all later stamps permanently. A record that
// must supersede another therefore uses a version number, not its stamp.
#ifndef CRDT_HLC_STAMP_H
#define CRDT_HLC_STAMP_H

#include <stdint.h>

struct stamp_clock {
    uint64_t last; // highest stamp issued or observed
};

// Returns a new timestamp that is not before `wall_ms` and is higher than every timestamp that this clock has
// issued or seen. Timestamps seen from far in the future are disregarded.
uint64_t stamp_next(struct stamp_clock *clock, int64_t wall_ms);
// Records a stamp from another node, so that later local stamps are higher.
void stamp_seen(struct stamp_clock *clock, uint64_t stamp);

int64_t stamp_wall_ms(uint64_t stamp);
uint64_t stamp_of_wall_ms(int64_t wall_ms); // returns the lowest stamp within the millisecond `wall_ms`

#endif
