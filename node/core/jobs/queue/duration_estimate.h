// duration_estimate.h - estimates a job's run time from its successful runs.
//
// Keeps exponentially weighted moving averages (EWMA) of the duration and its deviation, as TCP does for
// round-trip times (Jacobson 1988). The newest run has weight 1/4.
#ifndef NODE_CORE_JOBS_QUEUE_DURATION_ESTIMATE_H
#define NODE_CORE_JOBS_QUEUE_DURATION_ESTIMATE_H

#include "proto/base/base.h"

struct estimate {     // a zeroed struct has no samples
    int64_t ended_ms; // wall time at which the newest sampled run ended
    uint32_t mean_ms, deviation_ms;
};

// Adds a sample. Results can arrive twice or late, so a run that did not end after the previous sample is
// ignored.
void estimate_add(struct estimate *estimate, uint64_t took_ms, int64_t ended_ms);

#endif
