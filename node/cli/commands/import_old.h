// import_old.h - `import crontab --disable-old` and `--enable-old`: who runs a line, cron or the fleet.
//
// A line is switched off by a mark in front of it (CRONTAB_OFF), and only when the fleet has a job that does
// the same and can run. The way back takes the marks away, and needs no agent. Both give a command_status.
#ifndef NODE_CLI_COMMANDS_IMPORT_OLD_H
#define NODE_CLI_COMMANDS_IMPORT_OLD_H

#include "node/cli/command_line.h"
#include "node/cli/job/crontab_import.h"

int import_old_disable(const struct command_line *line, const struct crontab_import *import);
int import_old_enable(const struct crontab_import *import);

#endif
