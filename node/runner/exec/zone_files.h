// zone_files.h - loads time zone files, for the runner's own checks and for the network process.
//
// Only the runner reads zone files, so both processes compute with the same data. "local" is /etc/localtime,
// or else /etc/TZ. A POSIX TZ rule needs no file. Any other name is a file in the zone directory, under that
// name or an alias (zone_source.h), and cannot escape the directory. UTC needs no file, and is the local zone
// of a machine that has none configured. Loaded files are reread every minute, so updated zone data takes
// effect without a restart.
#ifndef NODE_RUNNER_EXEC_ZONE_FILES_H
#define NODE_RUNNER_EXEC_ZONE_FILES_H

#include "node/calendar/time_zone_tzif.h"
#include "proto/local/runner_frame.h"

enum {
    ZONE_FILES_COUNT_MAX = 1024,
    ZONE_FILES_CHECK_MS = 60000,
};

struct zone_file {
    char name[FRAME_NAME_SIZE];
    struct buffer bytes; // owned file contents; empty if the file is missing
    struct zone *zone;   // owned; NULL if the file is missing or invalid
    bool is_wanted;      // the network process requested this zone, so the file is sent again when it changes
    bool has_changed;
};

struct zone_files {
    const char *folder;       // $TZDIR or "/usr/share/zoneinfo"
    const char *local;        // "/etc/localtime"
    const char *local_rule;   // "/etc/TZ"
    struct zone_file **items; // owned
    size_t count, capacity;
    uint64_t checked_ms;
};

void zone_files_init(struct zone_files *files);
void zone_files_deinit(struct zone_files *files); // safe on a zeroed struct

// Returns the cache entry of a time zone, and loads its file on first use. If the file is missing, the
// entry's `bytes` is empty. Returns NULL if the name is invalid. The entry is valid until another name is
// looked up.
struct zone_file *zone_files_get(struct zone_files *files, const char *name);
// Returns the parsed zone, or NULL if it is unknown or unreadable. "UTC" needs no file. Valid until
// zone_files_check, or until another name is looked up.
const struct zone *zone_files_zone(struct zone_files *files, const char *name);

// Rereads all files, at most once a minute. Returns true if any entry has `has_changed` set.
bool zone_files_check(struct zone_files *files, uint64_t now_ms);

#endif
