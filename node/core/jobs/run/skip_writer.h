// skip_writer.h - records a run that did not happen. Every skip record that this node signs passes through
// here, and so reaches the job's state, the metrics, live updates and the ledger alike.
#ifndef NODE_CORE_JOBS_RUN_SKIP_WRITER_H
#define NODE_CORE_JOBS_RUN_SKIP_WRITER_H

#include "proto/record/ledger_records.h"

struct job;
struct runs;

struct skip_options {
    // If the record replaces a shorter one of the same range: the count of that one, which the metrics have
    // already
    uint64_t replaced_count;
    // If not 0, the record may wait to be merged with those of due times this far apart (coalesce_results.h)
    uint64_t step_ms;
    bool is_inferred; // the run still starts if its cause turns up, so the record stays out of the attempt
                      // table
};

// Dates and writes `skip`, whose texts are copied. `job` is NULL if this node does not track the occurrence.
void skip_write(struct runs *runs, struct job *job, struct ledger_skip skip, struct skip_options options);

#endif
