// clock_jump.h - decides whether to trust this machine's clock, and recovers from clock jumps.
//
// state/clock_trust.h describes the evidence used and the effect on jobs and records, and holds the resulting
// state.
#ifndef NODE_CORE_REQUESTS_CLOCK_CLOCK_JUMP_H
#define NODE_CORE_REQUESTS_CLOCK_CLOCK_JUMP_H

#include <stdint.h>

struct event_clock;
struct ingest;

// At startup, finds the latest time in the stored records, to check the clock against
void clock_begin(struct ingest *ingest);
// Sets the wall time for the next event from the system clock reading `system_ms`, and detects clock steps.
void clock_advance(struct ingest *ingest, int64_t system_ms);
void clock_kernel(struct ingest *ingest, const struct event_clock *kernel);
// Decides whether the clock can be trusted; called each second and on new evidence
void clock_evaluate(struct ingest *ingest);
// The check of each second. Without `is_thorough`, a trusted clock is not compared with those of all peers.
void clock_check(struct ingest *ingest, bool is_thorough);
// Ends the wait for peers' clock readings once enough have arrived or the wait has timed out. Called after
// every event.
void clock_tick(struct ingest *ingest);
// Reacts to a jump of the wall clock by rescheduling the jobs, or by marking this process for a restart if
// time went far back. Must be called before any run is started.
void clock_handle_jump(struct ingest *ingest);
// After a large backward jump, deletes future-dated records and restarts this process
void clock_end(struct ingest *ingest);
// Records that an operator confirmed the clock with `katydid clock trust`, or withdrew the confirmation.
// Returns the sequence number (ticket) of the disk write, so that the caller can wait for it.
uint64_t clock_vouch(struct ingest *ingest, bool is_right);

#endif
