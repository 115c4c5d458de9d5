// sensor_cache.h - cache of sensor readings that keeps slow sensors from blocking the runner.
//
// A battery's firmware may take seconds to answer, or never answer. Each reading therefore runs on its own
// thread, for which the runner waits once, for SENSOR_CACHE_WAIT_MS. A sensor never has more than one thread.
// A reading is shared by all jobs for SENSOR_CACHE_FRESH_MS.
#ifndef NODE_RUNNER_CONDITIONS_SENSOR_CACHE_H
#define NODE_RUNNER_CONDITIONS_SENSOR_CACHE_H

#include "node/runner/conditions/sensors.h"

enum {
    SENSOR_CACHE_PENDING = SENSORS_MISSING + 1, // the sensor is still being read; try again soon
};
enum {
    SENSOR_CACHE_WAIT_MS = 20,
    SENSOR_CACHE_FRESH_MS = 1000,
    // If reading a sensor takes longer than this, its condition counts as not met (SENSORS_NOT_NOW)
    SENSOR_CACHE_TIMEOUT_MS = 5000,
};

struct sensor_cache; // opaque; stays allocated while any of its threads runs

// Creates the cache. The strings in `machine` must stay valid until the process exits.
struct sensor_cache *sensor_cache_new(const struct sensors_machine *machine);
void sensor_cache_free(struct sensor_cache *cache); // accepts NULL

// Evaluates all conditions except commands. Returns 0 if all hold; otherwise the worst result, in the order
// SENSORS_MISSING, SENSORS_NOT_NOW, SENSOR_CACHE_PENDING.
int sensor_cache_evaluate(struct sensor_cache *cache, const struct conditions *conditions, uint64_t now_ms,
                          struct reason *ret_reason) WARN_UNUSED;

#endif
