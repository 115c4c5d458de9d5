// set_options.h - a job as it is, and the options of `set`, become the job as it is to be.
//
// Both are trees of a job file (job_yaml.h, add_options.h), laid over each other, so that `set` knows
// whatever `add` does. A map takes the keys that are named and keeps its others; all else is replaced. Times
// stand in place of all times, a command in place of the command.
#ifndef NODE_CLI_JOB_SET_OPTIONS_H
#define NODE_CLI_JOB_SET_OPTIONS_H

#include "node/cli/command_line.h"
#include "node/cli/job/job_schema.h"

// What comes out lives in the arena. A command_status, said on stderr.
int set_options_read(const struct command_line *line, const struct definition *before, struct arena *arena,
                     struct job_schema_job *ret_job) WARN_UNUSED;

#endif
