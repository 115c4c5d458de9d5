// job_input_syntax.h - the job-file keys whose variables get their values when a run starts: `input`,
// `each`, `secrets` and `secret_files`.
#ifndef NODE_CLI_JOBFILE_JOB_INPUT_SYNTAX_H
#define NODE_CLI_JOBFILE_JOB_INPUT_SYNTAX_H

#include "node/cli/jobfile/job_reading_state.h"

job_reading_key job_input_read; // call after the `after` triggers were read
void job_input_print(struct buffer *out, const void *record);
job_reading_key job_input_read_each; // call after all triggers, `spread` and `rolling` were read
void job_input_print_each(struct buffer *out, const void *record);

// `secrets` and `secret_files` are each a map from variables to names of secrets, or a list of items "NAME"
// or "VARIABLE=NAME". A plain NAME sets the variable NAME under `secrets`, and NAME_FILE under
// `secret_files`, so that a program never mistakes the path for the value.

// Converts one item or a list of items to the map form, in `arena`. Returns NULL if an item is not text.
struct job_file_node *job_input_expand_secrets(const struct job_file_node *items, bool is_file,
                                               struct arena *arena);
// Adds the secrets in `node` to the definition, whose `environment` and `inputs` must have been read.
bool job_input_read_secrets(struct job_reading *reading, const struct job_file_node *node,
                            bool is_file) WARN_UNUSED;
void job_input_print_secrets(struct buffer *out, const struct definition *definition, bool is_file);

#endif
