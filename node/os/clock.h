// clock.h - system clocks and entropy. No other module reads either directly.
//
// now_ms and boottime_ns are monotonic; boottime also advances while the machine is suspended. wall_ms is the
// time of day and may jump. In KATYDID_TESTING builds, $KATYDID_CLOCK_OFFSET_MS shifts wall_ms. Its value is
// a number, or the path of a file whose first eight bytes hold an offset that may change at run time.
#ifndef NODE_OS_CLOCK_H
#define NODE_OS_CLOCK_H

#include <stddef.h>
#include <stdint.h>

uint64_t clock_now_ms(void);      // CLOCK_MONOTONIC
uint64_t clock_boottime_ns(void); // CLOCK_BOOTTIME
uint64_t clock_cpu_ns(void);      // CPU time used by the calling thread
int64_t clock_wall_ms(void);      // CLOCK_REALTIME, unix milliseconds
int64_t clock_offset_ms(void);    // offset that clock_wall_ms adds in tests; 0 in production
// Returns true if the kernel reports the wall clock as synchronised (by NTP, for example). `*ret_error_ms` is
// then the maximum error, otherwise 0.
bool clock_synchronised(uint32_t *ret_error_ms);
void clock_entropy(void *out, size_t size); // fills `out` with cryptographically secure random bytes

#endif
