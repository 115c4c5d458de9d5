// estimate.h - how long the runs of a job take, learnt from those that ended well.
//
// An exponentially weighted mean, and the same of the distances from it, as TCP has them for round trips
// (Jacobson 1988). The newest run counts a quarter.
#ifndef NODE_CORE_QUEUE_ESTIMATE_H
#define NODE_CORE_QUEUE_ESTIMATE_H

#include "proto/base.h"

struct estimate {     // zeroed: nothing is known
    int64_t ended_ms; // wall: of the newest run in it
    uint32_t mean_ms, spread_ms;
};

// A result is heard more than once, and old ones come late: only one that ended after all before it counts.
void estimate_learn(struct estimate *estimate, uint64_t took_ms, int64_t ended_ms);

#endif
