// fail_check.h - the `doctor` check for failed runs: how, where and since when a job fails, and its last
// output.
//
// Runs do not record the version of their definition. A change to the job is therefore mentioned only if it
// was made between the last successful run and the first failed one.
#ifndef NODE_CLI_DOCTOR_FAIL_CHECK_H
#define NODE_CLI_DOCTOR_FAIL_CHECK_H

#include "node/cli/doctor/job_facts.h"

void fail_check_job(struct doctor_context *doctor, const struct job_facts *facts);

#endif
