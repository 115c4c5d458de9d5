// cronjob.h - the CronJobs of Kubernetes become jobs, as far as a command goes.
//
// The schedule is kept whole: zone, concurrency, deadlines, retries. Of the pod there is one container's
// `command` and `args`, its plain variables, its folder and its limits; they run on the machine itself. The
// image, volumes, secrets and all else are listed. A CronJob whose command is its image's, or that is
// suspended, is left. Source: the API reference of batch/v1.
#ifndef NODE_CLI_JOB_CRONJOB_H
#define NODE_CLI_JOB_CRONJOB_H

#include "node/cli/job/carried.h"

// YAML or JSON: one document, several, or a List as kubectl prints it; other kinds are passed over. `user`:
// with whose rights the commands run. NULL, or why nothing was read.
const char *cronjob_import(struct carried *carried, const char *path, const char *user);

#endif
