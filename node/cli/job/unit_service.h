// unit_service.h - what a timer starts, as the command of a job and the keys around it.
//
// A job can do the work itself: the service's command lines, user, environment, folder, priorities and
// limits. Or it has systemd do it, waits, and shows what the journal got: then the sandbox, the dependencies
// and whatever else a job has no key for stay as they are. Source: systemd.service(5), systemd.exec(5),
// systemd.resource-control(5).
#ifndef NODE_CLI_JOB_UNIT_SERVICE_H
#define NODE_CLI_JOB_UNIT_SERVICE_H

#include "node/cli/job/carried.h"
#include "node/cli/job/unit_file.h"

// The job does it itself; each setting that it cannot keep is noted as lost. NULL, or why it cannot at all.
const char *unit_service_translate(struct carried_job *job, struct unit_file *service);
// The job has systemd do it.
void unit_service_delegate(struct carried_job *job, struct unit_file *service);

// Notes as lost, in one line, the settings of a unit that nobody has looked at and that change anything.
void unit_service_lose_rest(struct carried_job *job, struct unit_file *unit);

#endif
