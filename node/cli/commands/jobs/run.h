// run.h - run requests, for use by commands other than `run`.
#ifndef NODE_CLI_COMMANDS_JOBS_RUN_H
#define NODE_CLI_COMMANDS_JOBS_RUN_H

#include "node/cli/client/session.h"

// Requests a manual run of the session's job, to start within `within_ms`. Prints errors to stderr and
// returns a command_status.
int run_request_now(struct session *session, uint64_t within_ms, struct record_id *ret_id) WARN_UNUSED;

#endif
