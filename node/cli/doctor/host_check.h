// host_check.h - the `doctor` checks of the local machine, which work without a response from the agent.
#ifndef NODE_CLI_DOCTOR_HOST_CHECK_H
#define NODE_CLI_DOCTOR_HOST_CHECK_H

#include "node/cli/doctor/doctor_context.h"

// Reports that no agent is listening in the node's directory.
void host_check_absent(struct doctor_context *doctor);
// Reports agent processes that were stopped by a signal such as SIGSTOP. Returns true if there are any.
bool host_check_stopped(struct doctor_context *doctor);
// Reports an agent that accepts connections but does not reply, or replies with an error.
void host_check_hung(struct doctor_context *doctor);

void host_check_disk(struct doctor_context *doctor);
void host_check_directory(struct doctor_context *doctor);
void host_check_boot(struct doctor_context *doctor);

// These add a suggested command to the most recent finding: one shows the disk usage, the other installs time
// zone data.
void host_check_advise_disk(struct doctor_context *doctor);
void host_check_advise_zones(struct doctor_context *doctor);

#endif
