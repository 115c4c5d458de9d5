// member_check.h - the machines of the fleet as seen from this one: ports, clocks, versions, zones,
// confinement.
//
// Whether datagrams arrive the agent knows from its pings; whether connections do is tried here, now. The two
// together tell a firewall from an agent that has ended, and that from a machine that is off.
#ifndef NODE_CLI_DOCTOR_MEMBER_CHECK_H
#define NODE_CLI_DOCTOR_MEMBER_CHECK_H

#include "node/cli/doctor/checkup.h"

void member_check_all(struct checkup *checkup); // after checkup_ask_members

#endif
