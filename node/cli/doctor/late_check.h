// late_check.h - was a job late, and by what?
//
// The worst of its starts is explained: by what the run noted of its own waiting, else by the story that
// nodes wrote between its due time and its start. Those lines are known by their words, as `why` knows them.
#ifndef NODE_CLI_DOCTOR_LATE_CHECK_H
#define NODE_CLI_DOCTOR_LATE_CHECK_H

#include "node/cli/doctor/chart.h"

void late_check_job(struct checkup *checkup, const struct chart *chart);

#endif
