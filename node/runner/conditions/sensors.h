// sensors.h - reads power, load, temperature, pressure and network state from the kernel, and evaluates job
// conditions (proto/record/conditions_format.h) against them.
//
//     power        /sys/class/power_supply, ignoring peripherals. Several batteries are weighted by
//                  capacity. A machine without a battery is on mains power.
//     load         the one-minute load average, for all cores together
//     temperature  the maximum of all thermal zones and hwmon inputs, except disks, which may be asleep
//     pressure     the share of the last ten seconds in which some task was stalled (PSI)
//     link         operstate `up`, or `unknown` with a carrier, as for tunnels. A missing interface counts
//                  as down, because modems and tunnels are created when they connect.
//     unmetered    a default route exists, and neither the best IPv4 nor the best IPv6 one uses a mobile
//                  modem or an interface configured as metered. Only the main routing table is read, and
//                  the interface beneath a tunnel is not considered.
//
// Reading calls into drivers and may block; see sensor_cache.h.
#ifndef NODE_RUNNER_CONDITIONS_SENSORS_H
#define NODE_RUNNER_CONDITIONS_SENSORS_H

#include "proto/local/runner_frame.h"
#include "proto/reason/reason.h"
#include "proto/record/conditions_format.h"

enum {
    SENSORS_NOT_NOW = 1,
    SENSORS_MISSING, // this machine has no such sensor
};
enum { SENSORS_METERED_COUNT_MAX = 16 };

struct sensors_machine { // strings are borrowed
    const char *root;    // prefix for /sys and /proc, or NULL
    const char *metered[SENSORS_METERED_COUNT_MAX];
    size_t metered_count;
};

struct sensors_reading {
    const char *missing; // static name of the missing sensor, or NULL
    bool is_met;         // the condition is met without comparing a number: on mains, link up, unmetered
    int64_t centi;       // measured value in hundredths, for conditions with a numeric limit
    struct reason why;   // why the condition is not met, if it has no numeric limit
};

// Reads the sensor for any kind of condition except a command. `link` is used only for CONDITIONS_LINK.
struct sensors_reading sensors_read(const struct sensors_machine *machine, enum conditions_kind kind,
                                    const char *link);
// Returns 0 if the condition holds. Otherwise returns SENSORS_NOT_NOW or SENSORS_MISSING, with a reason that
// includes the reading.
int sensors_evaluate(const struct conditions_item *item, const struct sensors_reading *reading,
                     struct reason *ret_reason) WARN_UNUSED;

#endif
