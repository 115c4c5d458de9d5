// housekeeping.h - periodic maintenance of all modules and all jobs.
#ifndef NODE_CORE_HANDLERS_HOUSEKEEPING_H
#define NODE_CORE_HANDLERS_HOUSEKEEPING_H

struct core;

// Called in every step. Starts a round of maintenance once per second and prunes the job table once per
// minute. Between rounds it continues, in bounded batches, the work that did not fit into earlier steps.
void housekeeping_tick(struct core *core);

#endif
