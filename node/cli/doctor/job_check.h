// job_check.h - which jobs `doctor` looks into, and in which order.
//
// Four questions screen the fleet, however large: its jobs, its queues, its newest runs, and its newest runs
// that did not end well. Then at most JOB_CHECK_COUNT_MAX jobs are looked into, with a few questions each,
// first those that need a person. The others are counted.
#ifndef NODE_CLI_DOCTOR_JOB_CHECK_H
#define NODE_CLI_DOCTOR_JOB_CHECK_H

#include "node/cli/doctor/checkup.h"

enum { JOB_CHECK_COUNT_MAX = 10 };

// Of the checkup's job, or of all. A command_status, said on stderr.
int job_check_all(struct checkup *checkup, const struct command_line *line) WARN_UNUSED;

#endif
