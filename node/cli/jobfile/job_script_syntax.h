// job_script_syntax.h - the keys `script` and `args`, and the option --script.
//
// The value of `script` is the script itself, or a path relative to the job file. YAML that has no file of
// its own, such as that from the web page, cannot name a path, so that its author cannot read local files.
#ifndef NODE_CLI_JOBFILE_JOB_SCRIPT_SYNTAX_H
#define NODE_CLI_JOBFILE_JOB_SCRIPT_SYNTAX_H

#include "node/cli/jobfile/job_reading_state.h"

enum { JOB_SCRIPT_SIZE_MAX = 30 * 1024 }; // leaves room in a definition for the other settings

// Reads and checks the script at `path`, and copies it into `arena`. Returns NULL, or an error message.
const char *job_script_load(const char *path, struct arena *arena, const char **ret_script);

// The `read` and `print` functions of the keys (job_keys.h).
bool job_script_read(struct job_reading *reading, const struct job_file_node *node);
bool job_script_read_arguments(struct job_reading *reading, const struct job_file_node *node);
void job_script_print(struct buffer *out, const void *record);
void job_script_print_arguments(struct buffer *out, const void *record);

#endif
