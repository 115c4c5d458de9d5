// import_others.h - `import` of what is no crontab: systemd, anacron, kubernetes.
#ifndef NODE_CLI_COMMANDS_IMPORT_OTHERS_H
#define NODE_CLI_COMMANDS_IMPORT_OTHERS_H

#include "node/cli/command_line.h"
#include "node/cli/job/carried.h"

// A command_status: COMMAND_PARTIAL where anything is not carried over.
int import_others(const struct command_line *line, struct carried_machine machine);

#endif
