// run.h - run requests, for use by commands other than `run`.
#ifndef NODE_CLI_COMMANDS_JOBS_RUN_H
#define NODE_CLI_COMMANDS_JOBS_RUN_H

#include "node/cli/client/session.h"

// Requests a manual run of the session's job, to start within `within_ms`. Prints errors to stderr and
// returns a command_status.
int run_request_now(struct session *session, uint64_t within_ms, struct record_id *ret_id) WARN_UNUSED;
// Starts a request to run the session's job, with the deadline of --within. Fails if the job is paused.
int run_request_prepare(const struct command_line *line, struct session *session,
                        struct run_request *ret_request) WARN_UNUSED;
// Signs and submits the request, waits as --wait and --chain say, and prints the outcome.
int run_request_submit(const struct command_line *line, struct session *session,
                       struct run_request *request) WARN_UNUSED;
// The same for `count` requests for different nodes, which are all submitted before the wait. JSON lists them
// under "runs".
int run_request_submit_parts(const struct command_line *line, struct session *session,
                             struct run_request *parts, size_t count) WARN_UNUSED;

#endif
