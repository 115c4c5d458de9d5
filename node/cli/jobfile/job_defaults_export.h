// job_defaults_export.h - prints a job file with the values that most jobs share moved under `defaults:`.
//
// A key is moved if every job has it and more than half of the jobs (at least two) have the same value. The
// other jobs keep their own value, so no job changes. Keys that decide what runs are never moved.
#ifndef NODE_CLI_JOBFILE_JOB_DEFAULTS_EXPORT_H
#define NODE_CLI_JOBFILE_JOB_DEFAULTS_EXPORT_H

#include "proto/base/bytes.h"

// Appends a complete job file to `out`. `jobs` is the output of job_yaml_print, optionally with comments
// between jobs.
void job_defaults_print_file(struct bytes jobs, struct buffer *out);

#endif
