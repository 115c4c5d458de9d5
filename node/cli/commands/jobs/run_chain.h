// run_chain.h - `run --wait --chain`: follows the runs that a manual run triggers, to the end of the chain.
#ifndef NODE_CLI_COMMANDS_JOBS_RUN_CHAIN_H
#define NODE_CLI_COMMANDS_JOBS_RUN_CHAIN_H

#include "node/cli/client/session.h"

// Waits for the runs that follow from `first`, the finished manual run of the session's job. Each has
// as long as its `request` had to appear in the history. Prints one line per job or, with --json, appends it
// to the array `steps`. Returns COMMAND_DONE if all that were triggered succeeded.
int run_chain_follow(struct session *session, const struct control_run *first,
                     const struct run_request *request, json_t *steps) WARN_UNUSED;

#endif
