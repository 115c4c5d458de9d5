// sensors.h - what the kernel tells of power, load, heat, pressure and links, and what that means for a
// condition (proto/conditions.h).
//
//   power        /sys/class/power_supply, without what powers a mouse or the like. Several batteries count by
//                their size. A machine that lists no battery is on mains.
//   load         the mean of the last minute, for all cores together
//   temperature  the hottest of all thermal zones and hwmon inputs, but for those of disks that may sleep
//   pressure     the share of the last ten seconds in which some task stood waiting
//   link         operstate `up`, or `unknown` with a carrier, as tunnels have it. One that does not exist is
//                down and no missing sensor: modems and tunnels are made when they connect.
//   unmetered    there is a default route, and neither the best for IPv4 nor for IPv6 leads through a mobile
//                modem or what the machine's owner calls metered. Only the main table is seen, and not what a
//                tunnel itself goes through.
//
// Reading asks drivers, which may take their time: see readings.h.
#ifndef NODE_IO_RUNNER_WHEN_SENSORS_H
#define NODE_IO_RUNNER_WHEN_SENSORS_H

#include "proto/conditions.h"
#include "proto/frame.h"
#include "proto/reason.h"

enum {
    SENSORS_NOT_NOW = 1,
    SENSORS_MISSING, // this machine cannot tell
};
enum { SENSORS_METERED_COUNT_MAX = 16 };

struct sensors_machine { // texts are borrowed
    const char *root;    // before /sys and /proc; NULL: nothing
    const char *metered[SENSORS_METERED_COUNT_MAX];
    size_t metered_count;
};

struct sensors_reading {
    const char *missing; // static: what the machine lacks; NULL: nothing
    bool is_met;         // whatever the limit: on mains, up, unmetered
    int64_t centi;       // of a kind that has a limit
    struct reason why;   // of a kind that has none, when it is not met
};

// Of any kind but a command. `link` counts for CONDITIONS_LINK alone.
struct sensors_reading sensors_read(const struct sensors_machine *machine, enum conditions_kind kind,
                                    const char *link);
// 0: it holds. Else SENSORS_NOT_NOW or SENSORS_MISSING, and a reason for people that has the reading.
int sensors_judge(const struct conditions_item *item, const struct sensors_reading *reading,
                  struct reason *ret_reason) WARN_UNUSED;

#endif
