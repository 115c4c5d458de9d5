// upgrade_wanted.h - keeps the version of a successful upgrade as the wanted one, for nodes that return or
// join.
//
// That is one job with `ensure` and the same step. It has no stages, so that 1.1 runs it. It is signed only
// after the rolling run, so it never names a rejected version.
#ifndef NODE_CLI_COMMANDS_FLEET_UPGRADE_WANTED_H
#define NODE_CLI_COMMANDS_FLEET_UPGRADE_WANTED_H

#include "node/cli/commands/exec/exec.h"
#include "node/ledger/rollout_plan.h"

// Returns where the rollout `run` stands after these outcomes.
enum plan_step upgrade_wanted_judge(const struct definition *run, const struct exec_nodes *nodes);
// Signs the job if `run` has succeeded, and otherwise says why not. Returns a command_status.
int upgrade_wanted_update(const struct exec_upgrade *upgrade, struct session *session,
                          const struct definition *run, const struct exec_nodes *nodes);

#endif
