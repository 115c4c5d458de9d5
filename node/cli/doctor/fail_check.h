// fail_check.h - did a job fail: how, since when, where, since which version, and with which last words?
//
// A run does not tell which version it was of. A change is named where it lies between the last run that
// went well and the first that did not.
#ifndef NODE_CLI_DOCTOR_FAIL_CHECK_H
#define NODE_CLI_DOCTOR_FAIL_CHECK_H

#include "node/cli/doctor/chart.h"

void fail_check_job(struct checkup *checkup, const struct chart *chart);

#endif
