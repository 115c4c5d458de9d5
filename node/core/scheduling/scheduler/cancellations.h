// cancellations.h - finds the cancellation of a run without reading all of its job's.
//
// A key can sign thousands for one job, and callers ask about each of its tasks in turn. So each job keeps
// them in a sorted index, until the job table changes.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_CANCELLATIONS_H
#define NODE_CORE_SCHEDULING_SCHEDULER_CANCELLATIONS_H

#include <stdint.h>

struct attempts_row;
struct job;
struct schedule;

// Returns true if a cancellation for this node names the chain run of `due`, or has a stamp from `since` on
// and names the whole job or one of the attempts.
bool cancellations_cover(const struct schedule *schedule, const struct job *job,
                         const struct attempts_row *due, uint64_t since);

#endif
