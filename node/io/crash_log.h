// crash_log.h - saves the record on which the network process dies, for core/fleet/state/quarantine.h.
//
// A signal handler writes the core's mark to DIR/net/crashes if the event loop faults or aborts. The runner's
// watchdog sends SIGKILL, which has no handler, so the mark is also written once the loop has spent 0.1 to
// 0.2 s of CPU time on one step, and erased when that step ends. It then blames the record only if that was
// marked all the time, and otherwise just its signer. Outside such a step, a signal from
// outside, a stopped process, a lack of memory or a power cut counts as no crash.
//
// The file is an array of entries. It ends with an empty one, so that a full disk has room for the next
// crash. The checksum of an entry covers the version of katydid, so another version starts with no crashes.
#ifndef NODE_IO_CRASH_LOG_H
#define NODE_IO_CRASH_LOG_H

#include "proto/base/base.h"

struct quarantine;

// Adds the saved crashes to `quarantine`, and watches its mark until crash_log_close(). Call from the thread
// of the event loop. There is one log per process. Returns 0 or -errno; call crash_log_close() in either
// case.
int crash_log_open(int directory, struct quarantine *quarantine) WARN_UNUSED;
// Erases the mark of slow work that has ended after all. Call after each core_step().
void crash_log_on_progress(void);
void crash_log_close(void);

#endif
