// readings.h - sensors as the runner may ask them: often, and without being held up.
//
// A battery behind its firmware may take seconds to answer, or never do. So each reading is taken by a thread
// of its own, which the runner waits for READINGS_WAIT_MS, once. There is never a second thread for a sensor
// whose first is not back. What was read serves all jobs for READINGS_FRESH_MS.
#ifndef NODE_IO_RUNNER_WHEN_READINGS_H
#define NODE_IO_RUNNER_WHEN_READINGS_H

#include "node/io/runner/when/sensors.h"

enum {
    READINGS_LOOKING = SENSORS_MISSING + 1, // not known yet: ask again soon
};
enum {
    READINGS_WAIT_MS = 20,
    READINGS_FRESH_MS = 1000,
    READINGS_SILENT_MS = 5000, // a sensor that takes longer is SENSORS_NOT_NOW
};

struct readings; // lives as long as its threads

// The texts of `machine` must last as long as the process.
struct readings *readings_new(const struct sensors_machine *machine);
void readings_free(struct readings *readings); // NULL is fine

// All conditions but a command. 0: they hold; else SENSORS_MISSING, SENSORS_NOT_NOW or READINGS_LOOKING, the
// first of these that is true of any.
int readings_judge(struct readings *readings, const struct conditions *conditions, uint64_t now_ms,
                   struct reason *ret_reason) WARN_UNUSED;

#endif
