// unit_import.h - timers of systemd, with their services, become jobs.
//
// A job does the service's work itself where it can do all that the service says. Where it cannot (a sandbox,
// capabilities, other units that it needs), it has systemd start the service, so that nothing is lost and no
// command gets more rights than it had. That takes a service which is installed on the node of the job; of
// all others, and with `is_direct`, the job keeps what it can and the rest is listed.
#ifndef NODE_CLI_JOB_UNIT_IMPORT_H
#define NODE_CLI_JOB_UNIT_IMPORT_H

#include "node/cli/job/carried.h"

struct unit_import {
    const char *user; // whose own systemd is meant; NULL: the system's. Jobs are this user's alone
    bool is_direct;
};

// `what`: NULL for all timers that are enabled, the name of one, a file, or a folder of them. NULL, or why
// nothing was read.
const char *unit_import_timers(struct carried *carried, const struct unit_import *import, const char *what);

#endif
