// join.h - the parts of the `join` command that enrolment uses (enrolment.h).
//
// The functions print errors to stderr and return a command_status.
#ifndef NODE_CLI_COMMANDS_FLEET_JOIN_H
#define NODE_CLI_COMMANDS_FLEET_JOIN_H

#include "proto/peer/invite_token.h"

// Reads a token from the file `argument`, or from standard input for "-".
int join_read_token(const char *argument, struct token *ret_token) WARN_UNUSED;
// Makes one attempt to join, under a name made from `pattern` (node/cli/setup/device_name.h).
int join_unattended(const char *directory, const struct token *token, const char *pattern) WARN_UNUSED;

#endif
