// unit_command.h - converts the Exec...= lines of a systemd service to the command of a job.
//
// A single plain line becomes an argument list. Several lines, or lines that need run-time variables, become
// a shell script that stops at the first failure. The script keeps systemd's rules: no globbing, a lone
// `$NAME` is split into words, and `${NAME}` is not. Variables from Environment= are substituted at import.
// An EnvironmentFile= is read at run time (environment_file.h). Source: systemd.service(5), "Command lines".
#ifndef NODE_CLI_IMPORT_SYSTEMD_UNIT_COMMAND_H
#define NODE_CLI_IMPORT_SYSTEMD_UNIT_COMMAND_H

#include "node/cli/import/import_result.h"
#include "node/cli/import/systemd/unit_file.h"

// Sets the command of `job`, whose user and environment must already be set. The job's user becomes root if a
// line requires root privileges. `first` is shell code to run before the command, or NULL. Returns NULL, or
// an error message.
const char *unit_command_set(struct import_result_job *job, struct unit_file *service, const char *first);

#endif
