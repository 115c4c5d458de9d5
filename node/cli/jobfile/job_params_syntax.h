// job_params_syntax.h - the job-file key `params`, and its options.
//
// Each entry is `NAME: DEFAULT` or `NAME: {default: TEXT, description: TEXT, values: LIST or any}`.
#ifndef NODE_CLI_JOBFILE_JOB_PARAMS_SYNTAX_H
#define NODE_CLI_JOBFILE_JOB_PARAMS_SYNTAX_H

#include "node/cli/jobfile/job_reading_state.h"

struct command_line;

job_reading_key job_params_read; // call after the job's other variables were read
void job_params_print(struct buffer *out, const void *record);
// Adds `params` to `map` if an option declares one. What the options leave out is taken from the job
// `before`, which may be NULL. Returns a command_status and prints errors.
int job_params_read_options(const struct command_line *line, const struct job_file_node *before,
                            struct arena *arena, struct job_file_node *map) WARN_UNUSED;

#endif
