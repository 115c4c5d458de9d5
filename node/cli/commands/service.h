// service.h - what `init --service`, `join --service` and `leave` need of `service`.
//
// An int is a command_status, said on stderr; then nothing is done where the line has no --service.
#ifndef NODE_CLI_COMMANDS_SERVICE_H
#define NODE_CLI_COMMANDS_SERVICE_H

#include "node/cli/command_line.h"
#include "proto/base.h"

// Before a node is made and a token is used up: refuses where no service can be had, and makes its user.
int service_prepare(const struct command_line *line) WARN_UNUSED;
// The node is made, and its lock let go of. With --json nothing is printed.
int service_finish(const struct command_line *line) WARN_UNUSED;

// The node has left its fleet: its service, if it has one, is stopped.
void service_retire(const char *directory);

// What a person types to have the agent of a new node run. free() it. NULL with --service.
char *service_advice(const struct command_line *line, const char *directory);

#endif
