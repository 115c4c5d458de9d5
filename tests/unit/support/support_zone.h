// support_zone.h - loads time zones from the host's zoneinfo database for tests.
#ifndef TESTS_UNIT_SUPPORT_SUPPORT_ZONE_H
#define TESTS_UNIT_SUPPORT_SUPPORT_ZONE_H

#include "node/calendar/time_zone_tzif.h"

// Appends the contents of /usr/share/zoneinfo/NAME to `out`. Returns false if the file cannot be read.
bool support_zone_read(const char *name, struct buffer *out) WARN_UNUSED;
// Reads and decodes a zone. Returns NULL on failure. Free the result with zone_free().
struct zone *support_zone(const char *name);

#endif
