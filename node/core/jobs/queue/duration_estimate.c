#include "node/core/jobs/queue/duration_estimate.h"

#include <stdlib.h>

void estimate_add(struct estimate *estimate, uint64_t took_ms, int64_t ended_ms)
{
    int64_t sample_ms = (int64_t)MIN_OF(took_ms, (uint64_t)UINT32_MAX), mean_ms = estimate->mean_ms;
    if (ended_ms <= estimate->ended_ms)
        return;
    if (estimate->ended_ms) {
        estimate->deviation_ms =
            (uint32_t)((3 * (int64_t)estimate->deviation_ms + llabs(sample_ms - mean_ms)) / 4);
        sample_ms = (3 * mean_ms + sample_ms + 2) / 4;
    }
    estimate->mean_ms = (uint32_t)sample_ms;
    estimate->ended_ms = ended_ms;
}
