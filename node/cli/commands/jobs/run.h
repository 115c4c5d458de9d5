// run.h - run requests, for use by commands other than `run`.
#ifndef NODE_CLI_COMMANDS_JOBS_RUN_H
#define NODE_CLI_COMMANDS_JOBS_RUN_H

#include "node/cli/client/session.h"

struct run_options;

// Returns a request for `job`, a valid "namespace/name", that expires after `within_ms`.
struct run_request run_request_new(enum run_request_action action, const char *job, uint64_t incarnation,
                                   uint64_t within_ms);
// Stamps and signs the request, for the next session_put().
struct record_id run_request_sign(struct session *session, struct run_request *request);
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
// Opens the zeroed session for the job of a `run` command, and builds its request, which borrows from
// `options` and `arena`.
int run_request_open(const struct command_line *line, struct session *session, struct run_options *options,
                     struct arena *arena, struct run_request *ret_request) WARN_UNUSED;
int run_backfill(const struct command_line *line) WARN_UNUSED; // `run --from`

#endif
