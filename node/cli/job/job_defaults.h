// job_defaults.h - a job file in which what the jobs have in common is said once, under `defaults:`.
//
// A key goes there when every job has it and more than half of them, two at least, with the same value; the
// others keep theirs. So the jobs are the same as without.
#ifndef NODE_CLI_JOB_JOB_DEFAULTS_H
#define NODE_CLI_JOB_JOB_DEFAULTS_H

#include "proto/bytes.h"

// Appends the whole file. `jobs` is what job_yaml_print appended, with any comments between two jobs.
void job_defaults_print_file(struct bytes jobs, struct buffer *out);

#endif
