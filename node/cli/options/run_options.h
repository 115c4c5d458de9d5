// run_options.h - parses the options of `run` that go into a run request: replacement arguments, --env,
// --param, --data, and the node of --on.
#ifndef NODE_CLI_OPTIONS_RUN_OPTIONS_H
#define NODE_CLI_OPTIONS_RUN_OPTIONS_H

#include "node/cli/client/session.h"
#include "proto/record/change_records.h"

struct run_options { // storage that the run request points into, in addition to argv
    const char *variables[RUN_REQUEST_VARIABLE_COUNT_MAX];
    struct node_id target;
};

// Applies the options to a run request for the job loaded by session_open_job(). These functions return a
// command_status and print errors to stderr.
int run_options_read(const struct command_line *line, struct session *session, struct run_options *storage,
                     struct run_request *request) WARN_UNUSED;
// Reads only --param and --env, and checks them together with the request's arguments.
int run_options_read_variables(const struct command_line *line, struct run_options *storage,
                               struct run_request *request) WARN_UNUSED;
// If the request changes the command, names the job's user in it and checks that the signer may do that.
int run_options_name_user(const struct command_line *line, const struct session *session,
                          struct run_request *request) WARN_UNUSED;

// Returns true if a shell command mentions its arguments, as in $1 or "$@".
bool run_options_uses_arguments(const char *shell);

#endif
