// not_run_check.h - the `doctor` check for jobs that did not run: what blocks the job now, and why past due
// times had no run.
#ifndef NODE_CLI_DOCTOR_NOT_RUN_CHECK_H
#define NODE_CLI_DOCTOR_NOT_RUN_CHECK_H

#include "node/cli/doctor/job_facts.h"

void not_run_check_job(struct doctor_context *doctor, const struct trust *trust,
                       const struct job_facts *facts);
// Returns true if the job cannot run until a user intervenes. A deliberate pause does not count.
bool not_run_check_is_stuck(const struct job_facts *facts);

#endif
