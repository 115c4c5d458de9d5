// zone_file.h - loads time zones on the machine where the CLI runs.
//
// The agent computes due times from zone data that the runner reads. This module serves only CLI input and
// output: `next EXPR`, "the day after tomorrow 02:30", and the zone that `add` stores. Zones are cached,
// because a job file may name the same one 10,000 times.
#ifndef NODE_CLI_JOBFILE_ZONE_FILE_H
#define NODE_CLI_JOBFILE_ZONE_FILE_H

#include "node/calendar/time_zone_tzif.h"

enum {
    ZONE_FILE_NAME_SIZE = 64,
    ZONE_FILE_WHY_SIZE = 160,
};

struct zone_file {
    char name[ZONE_FILE_NAME_SIZE]; // zone name, like "Europe/Berlin"
    const struct zone *zone;        // valid until the process exits
};

// Loads the zone `name`. "UTC" and POSIX rules such as "TZ=JST-9" always work. Returns false with the reason
// in ret_why if the zone is missing or invalid.
bool zone_file_open(const char *name, struct zone_file *ret_zone,
                    char ret_why[ZONE_FILE_WHY_SIZE]) WARN_UNUSED;
// Like zone_file_open, but NULL and "local" mean this machine's zone.
bool zone_file_open_typed(const char *name, struct zone_file *ret_zone,
                          char ret_why[ZONE_FILE_WHY_SIZE]) WARN_UNUSED;
// Finds this machine's time zone. Tries `variable` (the value of $TZ, or NULL), /etc/localtime and OpenWrt's
// /etc/TZ in that order, and falls back to UTC. If /etc/localtime is a copy rather than a symlink, the zone
// is named after the identical installed zone, or "local" if there is none. Returns false if the zone cannot
// be read.
bool zone_file_find_own(const char *variable, struct zone_file *ret_zone,
                        char ret_why[ZONE_FILE_WHY_SIZE]) WARN_UNUSED;
// Returns this machine's zone, honoring $TZ. Falls back to UTC on any error.
struct zone_file zone_file_local(void);

// Returns the city of a zone name: "Berlin" for "Europe/Berlin".
const char *zone_file_city(const struct zone_file *zone);

#endif
