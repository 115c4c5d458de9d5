// log_check.h - is the log of a job incomplete, and where is the rest?
//
// One log is read and counted against what its run is known to have written: that of the newest run that
// was lost or wrote too much, else that of the newest that wrote anything.
#ifndef NODE_CLI_DOCTOR_LOG_CHECK_H
#define NODE_CLI_DOCTOR_LOG_CHECK_H

#include "node/cli/doctor/chart.h"

void log_check_job(struct checkup *checkup, const struct chart *chart);

#endif
