// service.h - system service helpers for `init --service`, `join --service` and `leave`.
//
// Functions that return int print errors to stderr and return a command_status. They do nothing without
// --service.
#ifndef NODE_CLI_COMMANDS_FLEET_SERVICE_H
#define NODE_CLI_COMMANDS_FLEET_SERVICE_H

#include "node/cli/command_line_parser.h"
#include "proto/base/base.h"

// Checks that a service can be installed and creates its system user. Call before creating the node or using
// up a token.
int service_prepare(const struct command_line *line) WARN_UNUSED;
// Installs and starts the service. Call after the node is created and its lock released.
int service_finish(const struct command_line *line) WARN_UNUSED;

// Stops the service, if any, of a node that has left its fleet.
void service_retire(const char *directory);

// Returns the command that starts a new node's agent, or NULL with --service. The caller frees it.
char *service_advice(const struct command_line *line, const char *directory);

#endif
