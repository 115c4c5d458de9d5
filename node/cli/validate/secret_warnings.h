// secret_warnings.h - warns if a job's secret does not exist, or is not sealed to a node that the job
// selects.
//
// The job is never rejected, because the secret may be set later. Until then its runs are denied.
#ifndef NODE_CLI_VALIDATE_SECRET_WARNINGS_H
#define NODE_CLI_VALIDATE_SECRET_WARNINGS_H

#include "node/cli/client/verified_secrets.h"

// Prints one warning to stderr for each such secret, and returns their number. Loads `secrets` on first use.
size_t secret_warnings_check(struct session *session, struct verified_secrets *secrets,
                             const struct definition *job);

#endif
