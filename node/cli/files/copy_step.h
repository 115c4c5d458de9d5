// copy_step.h - the built-in command that `cp` runs on each node. Signed jobs contain its words:
//
//     put DEST [--mode=MODE] [--owner=OWNER] [--dry-run] [--json] [--issued=TIME]
//                    installs the attached files
//     find GLOB...   fails unless each has a match
//
// Functions return a command_status and print errors to stderr.
#ifndef NODE_CLI_FILES_COPY_STEP_H
#define NODE_CLI_FILES_COPY_STEP_H

#include "node/cli/files/file_install.h"

#define COPY_STEP_ARGUMENT "--copy-step" // precedes those words
#define COPY_STEP_ISSUED   "--issued="   // when the command was given (request_order.h)

// These read the options of `cp`, and accept NULL. Names are those of this machine.
int copy_step_read_mode(const char *text, struct install_options *options) WARN_UNUSED;
int copy_step_read_owner(const char *text, struct install_options *options) WARN_UNUSED;

int copy_step_main(int argc, char **argv);

#endif
