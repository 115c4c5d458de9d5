// quiet_jobs.h - finds the jobs that `katydid status` and the alert checks may pass over.
//
// A job is quiet if it is healthy, has nothing in progress, and cannot become unhealthy before its next due
// time without a call of jobs_wake(). Housekeeping stores that time in the job when it lets the job rest. A
// job whose health depends on other jobs, nodes or secrets is never quiet. Each input of health_check_job()
// must be tested here; the simulator compares the two after every step.
#ifndef NODE_CORE_SCHEDULING_ALERTS_QUIET_JOBS_H
#define NODE_CORE_SCHEDULING_ALERTS_QUIET_JOBS_H

#include <stdint.h>

struct job;
struct jobs;

// Returns the wall time until which the job is quiet, which is at most its next due time. Returns INT64_MAX
// if it is quiet and never due, and 0 if it is not quiet.
int64_t quiet_until_ms(const struct jobs *jobs, const struct job *job);

#endif
