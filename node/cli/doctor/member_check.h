// member_check.h - the `doctor` checks of the fleet's nodes: ports, clocks, versions, time zones and
// confinement.
//
// The agent's pings show whether a node is reachable over UDP, and this module tests TCP directly. The two
// results together distinguish a firewall, a stopped agent and a machine that is down.
#ifndef NODE_CLI_DOCTOR_MEMBER_CHECK_H
#define NODE_CLI_DOCTOR_MEMBER_CHECK_H

#include "node/cli/doctor/doctor_context.h"

// Runs all node checks. Call doctor_fetch_members() first.
void member_check_all(struct doctor_context *doctor);

#endif
