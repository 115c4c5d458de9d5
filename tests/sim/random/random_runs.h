// random_runs.h - executes random simulator runs in parallel, one process per seed.
//
// A run that crashes or hangs is therefore reported as a failure, with its seed.
#ifndef TESTS_SIM_RANDOM_RANDOM_RUNS_H
#define TESTS_SIM_RANDOM_RANDOM_RUNS_H

#include "tests/sim/random/sim_world.h"

struct seed_batch {
    uint64_t first, count;                         // range of seeds
    double seconds;                                // no run starts after this time, except the first
    size_t parallel;                               // maximum number of concurrent runs
    size_t node_count;                             // size of each fleet, or 0 if the seed decides
    bool keep_going;                               // continue after a failure
    enum sim_campaign campaign;                    // what the seeds generate
    bool (*accepts)(uint64_t seed);                // selects seeds from the range; NULL for all
    struct sim_world_result (*run)(uint64_t seed); // replaces the campaign, unless NULL
};

// Callback for each finished run. Runs finish in any order.
typedef void random_runs_done_fn(void *context, uint64_t seed, const struct sim_world_result *result);

// Runs the seeds. Returns the number of finished runs and stores the number of failures in *ret_failed_count.
uint64_t seed_batch_run(const struct seed_batch *batch, random_runs_done_fn *ended, void *context,
                        uint64_t *ret_failed_count);

double monotonic_seconds(void); // monotonic time

#endif
