// job_check.h - selects the jobs that `doctor` examines and runs the per-job checks.
//
// Four queries screen a fleet of any size: jobs, queues, newest runs and newest unsuccessful runs. Then at
// most JOB_CHECK_COUNT_MAX jobs are examined with a few queries each, starting with those that need
// attention. The remaining jobs are only counted.
#ifndef NODE_CLI_DOCTOR_JOB_CHECK_H
#define NODE_CLI_DOCTOR_JOB_CHECK_H

#include "node/cli/doctor/doctor_context.h"

enum { JOB_CHECK_COUNT_MAX = 10 };

// Checks doctor->job, or all jobs if that is NULL. Returns a command_status and prints errors to stderr.
int job_check_all(struct doctor_context *doctor, const struct command_line *line) WARN_UNUSED;

#endif
