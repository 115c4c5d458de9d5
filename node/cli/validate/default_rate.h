// default_rate.h - gives a dependent job a `rate` that keeps up with its upstream jobs, before it is signed.
//
// The rate is written into the definition, so that editing one job never changes what another may do. It
// covers twice the upstream job's schedule plus the runs that it may catch up at once. A job that needs no
// more than DEFINITION_RATE_DEFAULT gets none. Upstream jobs that only a pattern
// matches do not count, because there the limit keeps one noisy job from flooding a hook such as `after:
// "*"`.
#ifndef NODE_CLI_VALIDATE_DEFAULT_RATE_H
#define NODE_CLI_VALIDATE_DEFAULT_RATE_H

#include "node/cli/client/session.h"
#include "node/cli/jobfile/job_schema_parser.h"

// Sets the rate of each of `jobs` that has none, and warns of one that is too low and of inputs that can have
// no value. Upstream jobs are looked up in `jobs`, then in the fleet. Returns a command_status and prints
// errors to stderr.
int default_rate_choose(struct job_schema_job *jobs, size_t count, struct session *session) WARN_UNUSED;

#endif
