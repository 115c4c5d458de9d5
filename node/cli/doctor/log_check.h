// log_check.h - the `doctor` check for incomplete job logs.
//
// Reads one log and compares its size with the number of bytes that the run wrote. It picks the newest run
// that was lost or exceeded the output limit, or else the newest run with any output.
#ifndef NODE_CLI_DOCTOR_LOG_CHECK_H
#define NODE_CLI_DOCTOR_LOG_CHECK_H

#include "node/cli/doctor/job_facts.h"

void log_check_job(struct doctor_context *doctor, const struct job_facts *facts);

#endif
