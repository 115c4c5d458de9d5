// zone_link.h - time zone aliases, such as US/Eastern for America/New_York.
//
// Not every system has every name: Debian 13 moved old names to tzdata-legacy, and old data lacks new names.
// If a zone's file is missing, an alias with the same future offsets may be installed.
// Source: the links of the tz database 2026f, as listed by `grep ^L /usr/share/zoneinfo/tzdata.zi`.
#ifndef NODE_CALENDAR_ZONE_LINK_H
#define NODE_CALENDAR_ZONE_LINK_H

#include <stddef.h>

// Returns alias number `index` of a zone, canonical name first, or NULL if there are no more.
const char *zone_link_other(const char *name, size_t index);
// Returns true if `name` is an alias of UTC or GMT, which need no zone file.
bool zone_link_is_utc(const char *name);

#endif
