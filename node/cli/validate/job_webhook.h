// job_webhook.h - keeps a job's webhook working when the job is signed again.
//
// A webhook is part of the signed definition but not of the job file, because applying an old file would
// otherwise break the URL or bring back a leaked token. The functions return a command_status and print
// errors.
#ifndef NODE_CLI_VALIDATE_JOB_WEBHOOK_H
#define NODE_CLI_VALIDATE_JOB_WEBHOOK_H

#include "node/cli/client/session.h"

// Adds an event trigger with the job's name, unless the job has one. The new list of triggers is in `arena`.
int job_webhook_add_trigger(struct job_schema_job *job, struct arena *arena) WARN_UNUSED;
// Copies the webhook of the job's present version, if any. One that a revoked key signed is dropped with a
// notice.
int job_webhook_keep(struct job_schema_job *job, const struct job_view *present,
                     struct arena *arena) WARN_UNUSED;
// Checks that the job and its signer may use the webhook's gateways. Prints a notice if none is in the fleet.
int job_webhook_check(struct session *session, const struct definition *definition) WARN_UNUSED;

// Refuses to add or remove `--spread all` while requests or lines wait, because their runs cannot change
// between one for the fleet and one for each node.
int job_webhook_check_spread(struct session *session, const struct definition *before,
                             const struct definition *after) WARN_UNUSED;

#endif
