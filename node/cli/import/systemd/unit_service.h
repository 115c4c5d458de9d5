// unit_service.h - converts the systemd service that a timer starts to a job's command and settings.
//
// There are two modes. A translated job runs the service's commands itself, with the same user, environment,
// directory, priorities and limits. A delegating job starts the service through systemd, waits for it and
// prints its journal, which preserves sandboxing, dependencies and other settings that jobs lack. Source:
// systemd.service(5), systemd.exec(5), systemd.resource-control(5).
#ifndef NODE_CLI_IMPORT_SYSTEMD_UNIT_SERVICE_H
#define NODE_CLI_IMPORT_SYSTEMD_UNIT_SERVICE_H

#include "node/cli/import/import_result.h"
#include "node/cli/import/systemd/unit_file.h"

// Makes the job run the service's commands directly, and notes each unsupported setting as dropped. Returns
// NULL, or the reason why this is impossible.
const char *unit_service_translate(struct import_result_job *job, struct unit_file *service);
// Makes the job start the service with systemctl.
void unit_service_delegate(struct import_result_job *job, struct unit_file *service);

// Adds one note to the job that lists the unit's settings that were not imported. Settings that have no
// effect are not listed.
void unit_service_report_unused(struct import_result_job *job, struct unit_file *unit);

#endif
