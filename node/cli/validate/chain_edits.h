// chain_edits.h - refuses the two edits after which a chain run in progress cannot clean up properly.
//
// A run with several tasks has no common end once its job is gone. And a new trigger takes only later
// results, so it cannot follow steps that have all ended. core/requests/chains/cut_off_steps.c handles all
// other edits.
#ifndef NODE_CLI_VALIDATE_CHAIN_EDITS_H
#define NODE_CLI_VALIDATE_CHAIN_EDITS_H

#include "node/cli/client/session.h"

// Checks the change of `job` to `next`, which is NULL for a deletion. Passes with --force, or if the agent
// cannot tell. Returns a command_status and prints errors.
int chain_edits_check(const struct session *session, const struct job_view *job,
                      const struct definition *next) WARN_UNUSED;

#endif
