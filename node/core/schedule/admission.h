// admission.h - from a due time to its entry in the run queue, and what is told of its time there.
//
// What is admitted stays in waiting (job.pending), claimed and not started: so a pause, a takeover or a death
// treats it like any other claim. It holds its entry until its turn (dispatch.h), and its run holds it then.
// The entry of a job in a group stands in no line until it has a permit (group/permits.h).
#ifndef NODE_CORE_SCHEDULE_ADMISSION_H
#define NODE_CORE_SCHEDULE_ADMISSION_H

#include "proto/frame.h"
#include "proto/reason.h"

struct job;
struct jobs_pending;
struct run;
struct schedule;

enum {
    ADMISSION_UNKNOWN_MS = 1000, // a length that nobody knows: short, so that it is soon learnt
};

void admission_enter(struct schedule *schedule, struct job *job, struct jobs_pending *pending);
// A run of the network process before this one takes its room.
void admission_adopt(struct schedule *schedule, struct job *job, struct run *run);

// Wall time after which it waits no longer, for its turn or for a run of its job; INT64_MAX: no limit.
int64_t admission_limit_ms(const struct schedule *schedule, const struct job *job,
                           const struct jobs_pending *pending);
void admission_give_up(struct schedule *schedule, struct job *job,
                       const struct jobs_pending *pending); // then

// Returns how long a finished run waited and was frozen; the empty reason if that is not worth reporting.
struct reason admission_explain(const struct job *job, const struct run *run);
struct ledger_usage admission_usage(const struct schedule *schedule, const struct run *run);

#endif
