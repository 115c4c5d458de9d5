// order_options.h - what `run` adds to an order: other arguments, --env and --on.
#ifndef NODE_CLI_AGENT_ORDER_OPTIONS_H
#define NODE_CLI_AGENT_ORDER_OPTIONS_H

#include "node/cli/agent/session.h"
#include "proto/change.h"

struct order_options { // what the order points into, beside the command line
    const char *variables[ORDER_VARIABLE_COUNT_MAX];
    struct node_id target;
};

// For the job of session_open_job; sees to it that the signer may. A command_status, said on stderr.
int order_options_read(const struct command_line *line, struct session *session, struct order_options *room,
                       struct order *order) WARN_UNUSED;

#endif
