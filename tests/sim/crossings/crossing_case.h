// crossing_case.h - the combinations of features ("crossings") that the simulator tests, one per seed.
//
// A case has one value in each dimension. Seeds come in blocks of CROSSING_BLOCK_SEEDS: 1 to 50, 51 to 100
// and so on. Every block is a different covering array: each pair of values that `katydid add` accepts occurs
// in at least one of its cases. Source: Cohen et al., "The AETG System" (1997).
#ifndef TESTS_SIM_CROSSINGS_CROSSING_CASE_H
#define TESTS_SIM_CROSSINGS_CROSSING_CASE_H

#include "proto/base/base.h"

enum crossing_dimension {
    CROSSING_TRIGGER,
    CROSSING_PLACEMENT,
    CROSSING_SHAPE,
    CROSSING_BUSY,
    CROSSING_RETRY,
    CROSSING_CATCH_UP,
    CROSSING_DISTURBANCE,
    CROSSING_COMMAND,
    CROSSING_DIMENSION_COUNT
};

enum crossing_trigger { ON_CRON, ON_INTERVAL, ON_ONE_TIME, ON_EVENT, ON_REQUEST, ON_FILE, ON_UPSTREAM };
enum crossing_placement { PLACE_ANY, PLACE_PINNED, PLACE_LABELS, PLACE_ALL, PLACE_SHARDS, PLACE_ROLLING };
enum crossing_shape { SHAPE_NONE, SHAPE_CHAIN, SHAPE_DIAMOND, SHAPE_WINDOW };
enum crossing_busy { WHEN_BUSY_QUEUE, WHEN_BUSY_SKIP, WHEN_BUSY_REPLACE, WHEN_BUSY_ALLOW };
enum crossing_retry { RETRIES_NONE, RETRIES_ANYWHERE, RETRIES_ELSEWHERE };
enum crossing_catch_up { CATCHES_UP_LAST, CATCHES_UP_NONE, CATCHES_UP_ALL };
enum crossing_disturbance {
    DISTURB_NONE,
    DISTURB_EDIT,
    DISTURB_PAUSE,
    DISTURB_RESTART,  // a reboot, a killed agent or a killed network process; the node is back within seconds
    DISTURB_FAILOVER, // the job's owner loses power
    DISTURB_OFFLINE,  // a node that the job may run on is shut down for minutes
};
// What the command does in one task of one run. Without these, the busy and retry policies would never apply.
enum crossing_command {
    COMMAND_SUCCEEDS,
    COMMAND_OVERRUNS, // is still running at the next firing
    COMMAND_HANGS,    // runs for longer than the grace
    COMMAND_FAILS_ONCE,
    COMMAND_FAILS,
};

enum { CROSSING_VALUE_COUNT_MAX = 6, CROSSING_BLOCK_SEEDS = 50 };

struct crossing_case {
    uint8_t values[CROSSING_DIMENSION_COUNT];
};

size_t crossing_value_count(enum crossing_dimension dimension);
const char *crossing_value_name(enum crossing_dimension dimension, size_t value);
bool crossing_case_is_valid(const struct crossing_case *crossing); // false if `katydid add` refuses the job
struct crossing_case crossing_case_of(uint64_t seed);
void crossing_case_text(const struct crossing_case *crossing, char *out, size_t size);

#endif
