// housekeeping.h - periodic maintenance of all modules and all jobs.
#ifndef NODE_CORE_HANDLERS_HOUSEKEEPING_H
#define NODE_CORE_HANDLERS_HOUSEKEEPING_H

struct core;

// Runs periodic maintenance; called in every step of the event loop. Starts a round of maintenance once per
// second and prunes the job table once per minute. A round that is too large for one step is continued in
// batches in the following steps.
void housekeeping_tick(struct core *core);

#endif
