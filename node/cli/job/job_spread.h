// job_spread.h - over how many nodes a due time goes: the keys `spread` and `rolling`, read, printed and
// told.
//
//   spread: one | all | 3 | shards 8
//   rolling: 2 | 25% | {canary: 1, batch: 25%, wait: 30s, max_failures: 10%}
//
// One node and one shard are `one`. What rolls goes over all nodes whether or not `spread: all` is written,
// and has one owner all the same (proto/parts.h).
#ifndef NODE_CLI_JOB_JOB_SPREAD_H
#define NODE_CLI_JOB_JOB_SPREAD_H

#include "node/cli/job/job_reading.h"
#include "node/cli/output/print.h"

// For the rows of job_keys.h. `record` is a struct definition.
job_reading_key job_spread_read, job_spread_read_batch, job_spread_check_rolling;
void job_spread_print(struct buffer *out, const void *record);
void job_spread_print_batch(struct buffer *out, const void *record);

// What else in the job does not go with them, or with `retry_on`; NULL: nothing.
const char *job_spread_find_fault(const struct definition *definition);

enum { JOB_SPREAD_TEXT_ROOM = 256 };

// In plain words; "": it has no parts.
void job_spread_explain(const struct parts *parts, char ret_text[JOB_SPREAD_TEXT_ROOM]);

#endif
