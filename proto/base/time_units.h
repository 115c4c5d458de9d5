// time_units.h - lengths of time in milliseconds.
#ifndef PROTO_BASE_TIME_UNITS_H
#define PROTO_BASE_TIME_UNITS_H

#define MINUTE_MS (60 * 1000LL)
#define HOUR_MS   (60 * MINUTE_MS)
#define DAY_MS    (24 * HOUR_MS)

#endif
