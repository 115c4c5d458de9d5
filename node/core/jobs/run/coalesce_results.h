// coalesce_results.h - coalesces the results of high-frequency jobs, buffering them briefly to write them as
// ranges.
//
//                                              after 10 s, when full, or on demand
//   result or ---------> buffered with others ------------------------------------> one ledger item
//   skip record          of the same job                                            per range
//
// For a trigger with a period below COALESCE_PERIOD_MS, uneventful results (`ok`, no output, first attempt)
// and skip records are not written individually. They wait for at most COALESCE_MS; then adjacent ones are
// merged and all jobs are written together. Any other result, and any that a downstream job waits for, is
// written at once and flushes its job's buffer. A query, a takeover or a loss of ownership also flushes
// first, so buffering never delays a reader.
//
// A crash loses nothing. A result is acknowledged to the runner only once it is durable, so the runner
// repeats it to the next process, and a due time with a buffered skip record is still claimed. If the machine
// dies, the replicas have provisional copies (replication/provisional_results.h).
#ifndef NODE_CORE_JOBS_RUN_COALESCE_RESULTS_H
#define NODE_CORE_JOBS_RUN_COALESCE_RESULTS_H

#include "node/core/fleet/state/timer_queue.h"
#include "proto/record/ledger_records.h"

struct job;
struct attempts_key;
struct runs;

enum {
    COALESCE_MS = 10 * 1000,
    // A trigger whose period is shorter than this is high-frequency: its consecutive due times share one
    // claim, and their results are merged.
    COALESCE_PERIOD_MS = 10 * 1000,
    // For a high-frequency trigger, one claim record covers all due times within this span.
    COALESCE_BLOCK_MS = LEDGER_SPAN_MS,
    COALESCE_RESULTS_MAX = BOUND(4096, 2), // buffer limit across all jobs; reaching it flushes everything
    COALESCE_SKIP_COUNT_MAX = BOUND(512, 2),
};

struct coalesce_result {
    struct ledger_result result; // the result for a single due time; its reason is always ""
    uint64_t step_ms;
};

struct coalesce_skip {
    struct ledger_skip skip; // its reason is an owned copy
    uint64_t step_ms;
};

struct coalesce {
    struct timeout timer;            // runs from when the oldest item was buffered
    struct coalesce_result *results; // owned
    size_t result_count, result_capacity;
    struct coalesce_skip *skips; // owned; one entry per range
    size_t skip_count, skip_capacity;
};

void coalesce_deinit(struct coalesce *held);

// Returns the interval between the due times of the occurrence's trigger if it fires so often that its
// results are merged into one record. Otherwise returns 0.
uint64_t coalesce_step_ms(const struct job *job, const struct attempts_key *key);
// Buffers the result of a run, to merge it with those of adjacent due times. This node must both own the job
// and have executed the run. If the result cannot be merged, writes the job's buffered results and returns
// false; the caller must then write this one.
bool coalesce_result(struct runs *runs, struct job *job, const struct ledger_result *result);
// Buffers a skip record for one due time, to merge it with those of adjacent due times, which are `step_ms`
// apart. If `step_ms` is 0, writes the record immediately.
void coalesce_skip(struct runs *runs, const struct ledger_skip *skip, uint64_t step_ms);

// These three functions write out what is buffered: everything for one job, only one job's skip records, or
// everything for all jobs. The items are signed at the end of the step.
void coalesce_write_job(struct runs *runs, const char *job);
void coalesce_write_skips(struct runs *runs, const char *job);
void coalesce_write_all(struct runs *runs);

#endif
