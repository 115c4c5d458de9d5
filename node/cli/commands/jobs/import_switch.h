// import_switch.h - `import crontab --disable-old` and `--enable-old`: switch crontab lines between cron and
// the fleet.
//
// A line is disabled by prefixing it with CRONTAB_OFF, and only if the fleet has an equivalent job that can
// run. Enabling removes the prefix and needs no agent. All functions return a command_status.
#ifndef NODE_CLI_COMMANDS_JOBS_IMPORT_SWITCH_H
#define NODE_CLI_COMMANDS_JOBS_IMPORT_SWITCH_H

#include "node/cli/command_line_parser.h"
#include "node/cli/import/cron/crontab_import.h"

// Fills result->known with the fleet's jobs that are named after the machine. Does nothing if no agent can be
// asked.
int import_switch_load_known(const struct command_line *line, struct import_result *result);
int import_switch_disable(const struct command_line *line, const struct crontab_import *import);
int import_switch_enable(const struct crontab_import *import);

#endif
