// zone_file.h - the time zones of the machine somebody types on.
//
// Due times of a running job are computed from the bytes the runner reads; this is for what is typed
// and shown here: `next EXPR`, "the day after tomorrow 02:30", and the zone that `add` writes in. A command
// reads each file once and keeps it: a file of jobs may name one zone 10,000 times.
#ifndef NODE_CLI_JOB_ZONE_FILE_H
#define NODE_CLI_JOB_ZONE_FILE_H

#include "node/core/calendar/zone.h"

enum {
    ZONE_FILE_NAME_ROOM = 64,
    ZONE_FILE_WHY_ROOM = 160,
};

struct zone_file {
    char name[ZONE_FILE_NAME_ROOM]; // "Europe/Berlin"
    const struct zone *zone;        // lives as long as the command
};

// "UTC" and rules like "TZ=JST-9" are always known. False: there is none of this name here, or it cannot be
// used; ret_why says which, in a part of a sentence.
bool zone_file_open(const char *name, struct zone_file *ret_zone,
                    char ret_why[ZONE_FILE_WHY_ROOM]) WARN_UNUSED;
// The same, but NULL and "local" mean this machine's own.
bool zone_file_open_typed(const char *name, struct zone_file *ret_zone,
                          char ret_why[ZONE_FILE_WHY_ROOM]) WARN_UNUSED;
// This machine's own: `variable`, which is $TZ or NULL, else /etc/localtime, else OpenWrt's /etc/TZ, else
// UTC. A copy has the name of its original; where that is not here it is called "local". False: it cannot be
// read.
bool zone_file_find_own(const char *variable, struct zone_file *ret_zone,
                        char ret_why[ZONE_FILE_WHY_ROOM]) WARN_UNUSED;
// The same with $TZ. Cannot fail: what cannot be read is UTC.
struct zone_file zone_file_local(void);

// "Berlin" of "Europe/Berlin".
const char *zone_file_city(const struct zone_file *zone);

#endif
