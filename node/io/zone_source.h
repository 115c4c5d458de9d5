// zone_source.h - finds and reads the file of a time zone, under any of its names (zone_link.h).
#ifndef NODE_IO_ZONE_SOURCE_H
#define NODE_IO_ZONE_SOURCE_H

#include "proto/bytes.h"

// To be closed; or -errno: -ENOENT where `folder` has none of the zone's names. `name` may not lead out of
// it.
int zone_source_open(const char *folder, const char *name);
// All of it, or nothing and -errno; -EFBIG above LIMIT_ZONE_FILE_SIZE_MAX.
int zone_source_read(int file, struct buffer *out);
// Where OpenWrt keeps its time zone: a rule of POSIX, in the first line.
#define ZONE_SOURCE_RULE_FILE "/etc/TZ"
// That line, in `text`, which is the caller's to deinit; "" where there is none.
const char *zone_source_load_rule(const char *path, struct buffer *text);

#endif
