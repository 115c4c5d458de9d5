// zone_source.h - finds and reads the file of a time zone, under any of its names (zone_link.h).
#ifndef NODE_OS_ZONE_SOURCE_H
#define NODE_OS_ZONE_SOURCE_H

#include "proto/base/bytes.h"

#define ZONE_SOURCE_DEFAULT_FOLDER "/usr/share/zoneinfo"
#define ZONE_SOURCE_LOCAL_FILE     "/etc/localtime"

// Returns the value of $TZDIR if that is an absolute path, or else NULL.
const char *zone_source_chosen_folder(void);
// Returns the directory of the zone files: $TZDIR, as in the C library, or else the default.
const char *zone_source_folder(void);
// Returns true if `name` is a relative path without dots, which cannot escape the zone directory.
bool zone_source_is_name(const char *name);
// Loads the TZif data of a zone into the empty buffer `out`. `name` is a POSIX rule ("TZ=JST-9") or a file in
// `folder`, which is also searched under the zone's aliases. The aliases of UTC need no file. Returns 0,
// -EINVAL for an invalid name or rule, or an error of zone_source_read.
int zone_source_load(const char *folder, const char *name, struct buffer *out);
// Reads a regular file into the empty buffer `out`, without blocking on a pipe. Returns 0 or -errno: -EISDIR
// for other file types, -EFBIG above LIMIT_ZONE_FILE_SIZE_MAX. On error `out` is empty.
int zone_source_read(const char *path, struct buffer *out);
// Copies the zone name from the target of the symbolic link `path` (".../zoneinfo/NAME") to `out`, which
// holds `size` bytes. Returns 0, -ENOENT if `path` does not exist, or another -errno.
int zone_source_read_link(const char *path, char *out, size_t size);
// OpenWrt stores its time zone as a POSIX TZ rule in the first line of this file.
#define ZONE_SOURCE_RULE_FILE "/etc/TZ"
// Returns the first line of `path`, or "" if it is unreadable. The string is stored in `text`, which the
// caller must deinit.
const char *zone_source_load_rule(const char *path, struct buffer *text);

#endif
