// enrolment.h - joining a fleet at the first boot of an image.
//
// `service install --join` stores a token and creates no keys. The agent then tries to join until it
// succeeds, and erases the token once the node is on disk. A power cut at any point is safe, because a
// repeated join has the same keys and takes no further use. Only the peer's clock matters.
// `agent --join` stores no token: each attempt reads the user's file, which may appear or change meanwhile.
//
// AGENT_DIR_ENROLMENT has three lines: the token, the pattern of the name and the value of --at. The last two
// may be empty. AGENT_DIR_WAITING holds the latest error, which commands show while there is no agent.
#ifndef NODE_CLI_COMMANDS_FLEET_ENROLMENT_H
#define NODE_CLI_COMMANDS_FLEET_ENROLMENT_H

#include "node/cli/command_line_parser.h"
#include "proto/base/base.h"

// Validates --name and --at. Prints errors and returns a command_status.
int enrolment_check_options(const struct command_line *line) WARN_UNUSED;
// Stores --join, --name and --at in the data directory. Prints errors and returns a command_status.
int enrolment_save(const struct command_line *line, const char *directory) WARN_UNUSED;
// With --join or a stored token, returns only after the machine has joined or the stored token was removed.
void enrolment_complete(const struct command_line *line, const char *directory);
// Overwrites and removes the token, if there is one.
void enrolment_erase(const char *directory);

#endif
