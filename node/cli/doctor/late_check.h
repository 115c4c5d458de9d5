// late_check.h - the `doctor` check for late starts and their causes.
//
// Explains the job's most delayed start by the time its run spent queued, or else by the event-log entries
// between its due time and its start.
#ifndef NODE_CLI_DOCTOR_LATE_CHECK_H
#define NODE_CLI_DOCTOR_LATE_CHECK_H

#include "node/cli/doctor/job_facts.h"

void late_check_job(struct doctor_context *doctor, const struct job_facts *facts);

#endif
