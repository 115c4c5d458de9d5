// upgrade_step.h - the command that `katydid upgrade` runs on each node, as the agent's user and from the
// agent's program.
//
// The step downloads the node's binary, rehearses its start, and has the runner try it
// (runner/upgrade/trial.h). Being a job, it outlives both programs and reports the outcome. Its arguments are
// the hash and size of the attachment, and then NAME OFFSET SIZE for each binary in it, and optionally
// UPGRADE_STEP_DOWNGRADE. They and the rehearsal's answer pass between versions, and must stay as they are.
#ifndef NODE_CLI_COMMANDS_FLEET_UPGRADE_STEP_H
#define NODE_CLI_COMMANDS_FLEET_UPGRADE_STEP_H

#include "proto/base/bytes.h"
#include "proto/record/definition.h"
#include "proto/record/features.h"

enum { UPGRADE_STEP_SIZE_MAX = 512 << 20 }; // of all binaries together

#define UPGRADE_STEP_DOWNGRADE "allow-downgrade"
// Variables of the step. That of 1.1 ignores them, but passes them on to the new program, which runs the
// check.
#define UPGRADE_STEP_SUMS     "UPGRADE_SHA256" // of each binary, in hex
#define UPGRADE_STEP_TIME     "UPGRADE_TIME"   // of the operator's command (files/request_order.h)
#define UPGRADE_STEP_CHECK    DEFINITION_UPGRADE_CHECK
#define UPGRADE_STEP_CHECK_MS "UPGRADE_CHECK_MS"
#define UPGRADE_STEP_UNDO     "UPGRADE_UNDO" // the time of an upgrade: go back if that has switched this node

// Fails with a message about `name` unless `binary` looks like a katydid program that can take over an agent.
// This catches a wrong file before it is executed; it does not show who built the program.
int upgrade_step_check_binary(const char *name, struct bytes binary);
// Returns the name that tools/package gives the platform's binary, or "".
const char *upgrade_step_binary(enum features_platform platform);
// Returns why a node without a binary is left alone.
const char *upgrade_step_excuse(enum features_platform platform);
int upgrade_step_main(int argc, char **argv);
// Call when `katydid agent` has accepted its options. In a rehearsal, prints the answer and returns true.
bool upgrade_step_answer_rehearsal(void);

#endif
