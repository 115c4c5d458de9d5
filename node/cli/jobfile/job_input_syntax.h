// job_input_syntax.h - reads and prints the `input` key, a map from variable names to JOB.KEY[:raw].
#ifndef NODE_CLI_JOBFILE_JOB_INPUT_SYNTAX_H
#define NODE_CLI_JOBFILE_JOB_INPUT_SYNTAX_H

#include "node/cli/jobfile/job_reading_state.h"

job_reading_key job_input_read; // call after the `after` triggers were read
void job_input_print(struct buffer *out, const void *record);

#endif
