// key_check.h - the checks of `doctor` on the fleet's keys.
#ifndef NODE_CLI_DOCTOR_KEY_CHECK_H
#define NODE_CLI_DOCTOR_KEY_CHECK_H

#include "node/cli/client/trust_verification.h"
#include "node/cli/doctor/doctor_context.h"

// Reports a revocation of the caller's that the node lacks, nodes that a revoked key has changed, root keys
// that are not ranked, and a recovery key in the caller's key directory on a node.
void key_check_all(struct doctor_context *doctor, const struct command_line *line, const struct trust *trust);

#endif
