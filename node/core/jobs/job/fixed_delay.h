// fixed_delay.h - fixed-delay scheduling: intervals measured from the end of the previous run.
//
// These due times cannot be computed from the definition alone. The owner sets the next one to one period
// after the job's last run ended, on any node and with any outcome; a skipped due time counts as an end. The
// first run is due one period after the schedule starts. Nothing is due while a run is in progress or awaits
// a retry. A new owner learns the results from the replicas, so the interval survives a takeover. A due time
// that passed while the job had no owner or was paused starts as soon as possible.
#ifndef NODE_CORE_JOBS_JOB_FIXED_DELAY_H
#define NODE_CORE_JOBS_JOB_FIXED_DELAY_H

#include <stdint.h>

struct job;
struct jobs;
struct trigger_state;

// Returns true if the trigger is a fixed-delay trigger.
bool fixed_delay_is(const struct trigger_state *state);
// Computes the next due time in Unix ms. Returns false if a run is unfinished or the schedule has ended.
bool fixed_delay_due_ms(const struct jobs *jobs, const struct job *job, const struct trigger_state *state,
                        int64_t *ret_due_ms);

#endif
