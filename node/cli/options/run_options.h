// run_options.h - parses the options of `run` that go into a run request: replacement arguments, --env,
// --data, and the node of --on.
#ifndef NODE_CLI_OPTIONS_RUN_OPTIONS_H
#define NODE_CLI_OPTIONS_RUN_OPTIONS_H

#include "node/cli/client/session.h"
#include "proto/record/change_records.h"

struct run_options { // storage that the run request points into, in addition to argv
    const char *variables[RUN_REQUEST_VARIABLE_COUNT_MAX];
    struct node_id target;
};

// Applies the options to a run request for the job loaded by session_open_job(), and checks that the signer
// is allowed to use them. Returns a command_status and prints errors to stderr.
int run_options_read(const struct command_line *line, struct session *session, struct run_options *storage,
                     struct run_request *request) WARN_UNUSED;

// Returns true if a shell command mentions its arguments, as in $1 or "$@".
bool run_options_uses_arguments(const char *shell);

#endif
