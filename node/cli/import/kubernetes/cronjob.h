// cronjob.h - imports Kubernetes CronJobs as jobs that run a plain command.
//
// The schedule is fully preserved: time zone, concurrency policy, deadlines and retries. From the pod, the
// importer uses the single container's `command`, `args`, literal environment variables, working directory
// and resource limits. The command runs directly on the host. The image, volumes and everything else
// are reported as dropped. Without a `command`, podman or docker runs the image. A CronJob that is suspended
// or takes a variable from the cluster is skipped. Source: the batch/v1 API reference.
#ifndef NODE_CLI_IMPORT_KUBERNETES_CRONJOB_H
#define NODE_CLI_IMPORT_KUBERNETES_CRONJOB_H

#include "node/cli/import/import_result.h"

// Imports the CronJobs in a YAML or JSON file: one document, several, or a List as printed by kubectl. Other
// kinds of object are ignored. The commands run as `user`. Returns NULL, or an error message if the file
// cannot be read.
const char *cronjob_import(struct import_result *imported, const char *path, const char *user);

#endif
