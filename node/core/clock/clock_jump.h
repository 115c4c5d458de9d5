// clock_jump.h - decides whether to trust this machine's clock, and recovers from clock jumps.
//
// clock/clock_trust.h describes the evidence used and the effect on jobs and records, and holds the resulting
// state.
#ifndef NODE_CORE_CLOCK_CLOCK_JUMP_H
#define NODE_CORE_CLOCK_CLOCK_JUMP_H

#include <stdbool.h>
#include <stdint.h>

struct event_clock;
struct ingest;

void clock_begin(struct ingest *ingest); // after loading, finds the latest time that the disk mentions
// Sets the wall time for the next event from the system clock reading `system_ms`, and detects clock steps.
void clock_advance(struct ingest *ingest, int64_t system_ms);
void clock_kernel(struct ingest *ingest, const struct event_clock *kernel);
void clock_evaluate(struct ingest *ingest); // re-evaluates trust; called each second and on new evidence
void clock_tick(struct ingest *ingest);     // ends the wait for peers' clocks; called after every event
// Reacts to a time jump before any run starts: reschedules the jobs, or marks this process for a restart.
void clock_handle_jump(struct ingest *ingest);
void clock_end(struct ingest *ingest); // if a restart is needed, deletes future records and restarts
// Records that an operator confirmed the clock (`clock trust`) or withdrew that. Returns the write ticket.
uint64_t clock_vouch(struct ingest *ingest, bool is_right);

#endif
