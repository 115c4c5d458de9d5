// job_spread_syntax.h - parses, prints and explains the keys `spread` and `rolling`, which distribute a run
// over several nodes.
//
// The keys accept these forms:
//
//   spread: one | all | 3 | shards 8
//   rolling: 2 | 25% | {canary: 1, batch: 25%, wait: 30s, max_failures: 10%}
//
// `spread: 1` and `shards 1` are the same as `one`. A rolling job runs on all nodes even without `spread:
// all`, but a single node schedules it (proto/record/spread_settings.h).
#ifndef NODE_CLI_JOBFILE_JOB_SPREAD_SYNTAX_H
#define NODE_CLI_JOBFILE_JOB_SPREAD_SYNTAX_H

#include "node/cli/jobfile/job_reading_state.h"
#include "node/cli/output/print.h"

// Functions that the table of job-file keys (job_keys.h) calls to read, check and print `spread` and
// `rolling`. Their `record` argument is a struct definition.
job_reading_key job_spread_read, job_spread_read_batch, job_spread_check_rolling;
void job_spread_print(struct buffer *out, const void *record);
void job_spread_print_batch(struct buffer *out, const void *record);

enum { JOB_SPREAD_TEXT_SIZE = 256 };

// Describes in plain words how a run is distributed over nodes. The text is empty for a job that runs on one
// node.
void job_spread_explain(const struct definition *definition, char ret_text[JOB_SPREAD_TEXT_SIZE]);

#endif
