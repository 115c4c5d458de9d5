// host_check.h - what can be seen on this machine without a word of its agent.
#ifndef NODE_CLI_DOCTOR_HOST_CHECK_H
#define NODE_CLI_DOCTOR_HOST_CHECK_H

#include "node/cli/doctor/checkup.h"

// Nobody listens at the node's directory.
void host_check_absent(struct checkup *checkup);
// True: a process of the agent that listens there was stopped by a signal, which is reported.
bool host_check_stopped(struct checkup *checkup);
// It listens, and has not answered.
void host_check_mute(struct checkup *checkup);

void host_check_disk(struct checkup *checkup);
void host_check_boot(struct checkup *checkup);

// The command for the finding that was added last: one that shows the disk, one that installs time zones.
void host_check_advise_disk(struct checkup *checkup);
void host_check_advise_zones(struct checkup *checkup);

#endif
