// unit_command.h - the command lines of a service as the command of a job.
//
// One plain line stays a list of arguments. Several, or what needs the run's environment, become lines for
// the shell, which end at the first that fails. systemd's rules hold, not the shell's: nothing is a pattern,
// `$NAME` alone is cut into words, `${NAME}` never is. Variables of Environment= are put in at once. An
// EnvironmentFile= is read when the job runs and never copied: it often holds secrets, and every member sees
// a definition. Source: systemd.service(5), "Command lines".
#ifndef NODE_CLI_JOB_UNIT_COMMAND_H
#define NODE_CLI_JOB_UNIT_COMMAND_H

#include "node/cli/job/carried.h"
#include "node/cli/job/unit_file.h"

// Sets the command of `job`, whose user and environment are set; it becomes root's where a line asks for
// root's rights. `first`: NULL, or lines for the shell that go before. NULL, or why there can be none.
const char *unit_command_set(struct carried_job *job, struct unit_file *service, const char *first);

#endif
