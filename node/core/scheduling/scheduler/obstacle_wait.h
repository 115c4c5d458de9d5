// obstacle_wait.h - lets an attempt wait while its node lacks a secret, space, an env file or an account.
//
// The runner declines such a start (REASON_CLASS_OBSTACLE) before it records it. The attempt keeps its number
// and its place in the job's order, gives its slot back, and asks again after 1 to 16 s. Once it may wait no
// longer, a START without `may_decline` has the runner deny or fail it.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_OBSTACLE_WAIT_H
#define NODE_CORE_SCHEDULING_SCHEDULER_OBSTACLE_WAIT_H

#include "proto/reason/reason.h"

struct job;
struct run;
struct schedule;

// Handles a start that the runner has declined for the packed reason `cause`. Returns true if the attempt has
// gone back to waiting or to another node; the caller then discards the run.
bool obstacle_hold(struct schedule *schedule, struct job *job, struct run *run, const char *cause);
void obstacle_clear(struct job *job); // call when a run of the job has started
// Finds what holds up the job's attempts on this node, as REASON_WAITS_FOR_REPAIR. Returns the Unix time in
// ms since which it has done so, or 0.
int64_t obstacle_find(const struct schedule *schedule, const struct job *job, struct reason *ret);
// The same as a problem of the job (REASON_RUNS_HELD).
int64_t obstacle_find_problem(const struct schedule *schedule, const struct job *job, struct reason *ret);

#endif
