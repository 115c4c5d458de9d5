// unit_import.h - imports systemd timers and their services as jobs.
//
// If a job can reproduce all of the service's settings, it runs the commands directly. Otherwise (sandboxing,
// capabilities, dependencies on other units) the job starts the service through systemd, so that nothing is
// lost and no command gains privileges. This requires the service to be installed on the job's node. If it is
// not, or with `is_direct`, the job keeps the settings it can and the rest is reported.
#ifndef NODE_CLI_IMPORT_SYSTEMD_UNIT_IMPORT_H
#define NODE_CLI_IMPORT_SYSTEMD_UNIT_IMPORT_H

#include "node/cli/import/import_result.h"

struct unit_import {
    const char *user; // user whose systemd instance is imported and who runs the jobs; NULL for the system
    bool is_direct;
};

// Imports the timers selected by `what`: a timer name, a file, a directory, or NULL for all enabled timers.
// Returns NULL, or an error message if nothing could be read.
const char *unit_import_timers(struct import_result *imported, const struct unit_import *import,
                               const char *what);

#endif
