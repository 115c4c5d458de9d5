// upstream_warnings.h - warns before signing if a dependent job cannot keep up with its upstream jobs, or use
// their values.
#ifndef NODE_CLI_VALIDATE_UPSTREAM_WARNINGS_H
#define NODE_CLI_VALIDATE_UPSTREAM_WARNINGS_H

#include "node/cli/client/session.h"
#include "node/cli/jobfile/job_schema_parser.h"

// Warns of a rate that is too low, of inputs that can have no value, and of a success that starts nothing.
// Upstream jobs are looked up in `jobs`, then in the fleet. Returns a command_status and prints errors to
// stderr.
int upstream_warnings_print(struct job_schema_job *jobs, size_t count, struct session *session) WARN_UNUSED;

#endif
