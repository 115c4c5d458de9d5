// tcp_pacing.h - slows a TCP stream that fills a buffer on its path, so that probes do not wait there.
//
// Output goes to replicas, in catch-up and to readers, in records that take 0.4 s each at 1 Mbit/s. A window
// of records would be too coarse, so the kernel spaces the packets. Linux before 4.13 does that only with the
// fq scheduler.
#ifndef NODE_IO_TCP_PACING_H
#define NODE_IO_TCP_PACING_H

#include <stdint.h>

enum { TCP_PACING_MS = 50 };

struct tcp_pacing {     // zero for a new socket
    uint32_t limit;     // in bytes per second; 0 for none
    uint32_t futile_ms; // how long the lowest limit has failed to shorten the queue
};

// Adapts the socket's rate. Returns true while data is on its way; then call again after TCP_PACING_MS.
bool tcp_pacing_step(struct tcp_pacing *pacing, int descriptor);

#endif
