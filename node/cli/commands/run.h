// run.h - ordering a run, for other commands than `run`.
#ifndef NODE_CLI_COMMANDS_RUN_H
#define NODE_CLI_COMMANDS_RUN_H

#include "node/cli/agent/session.h"

// Of the job in the session's view, to start within so long. A command_status, said on stderr.
int run_order(struct session *session, uint64_t within_ms, struct record_id *ret_id) WARN_UNUSED;

#endif
