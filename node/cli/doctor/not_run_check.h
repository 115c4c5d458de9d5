// not_run_check.h - the `doctor` check for jobs that did not run: what blocks the job now, and why past due
// times had no run.
#ifndef NODE_CLI_DOCTOR_NOT_RUN_CHECK_H
#define NODE_CLI_DOCTOR_NOT_RUN_CHECK_H

#include "node/cli/doctor/job_facts.h"

void fire_check_job(struct checkup *checkup, const struct trust *trust, const struct chart *chart);
// Returns true if the job cannot run until a user intervenes. A deliberate pause does not count.
bool fire_check_is_stuck(const struct chart *chart);

#endif
