// fire_check.h - did a job not fire, and why? What holds it now, and what became of due times without a run.
#ifndef NODE_CLI_DOCTOR_FIRE_CHECK_H
#define NODE_CLI_DOCTOR_FIRE_CHECK_H

#include "node/cli/doctor/chart.h"

void fire_check_job(struct checkup *checkup, const struct trust *trust, const struct chart *chart);
bool fire_check_is_stuck(const struct chart *chart); // until a person does something; a pause is none such

#endif
