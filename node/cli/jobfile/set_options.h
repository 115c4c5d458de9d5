// set_options.h - applies the options of `set` to an existing job.
//
// The job and the options are both converted to job-file trees (job_yaml_export.h, add_options.h) and merged,
// so `set` supports every option of `add`. Maps are merged key by key; all other values are replaced. A new
// time trigger replaces all time triggers, and a new command replaces the old one.
#ifndef NODE_CLI_JOBFILE_SET_OPTIONS_H
#define NODE_CLI_JOBFILE_SET_OPTIONS_H

#include "node/cli/command_line_parser.h"
#include "node/cli/jobfile/job_schema_parser.h"

// Builds the changed job in `arena`. Returns a command_status and prints errors to stderr.
int set_options_read(const struct command_line *line, const struct definition *before, struct arena *arena,
                     struct job_schema_job *ret_job) WARN_UNUSED;

#endif
