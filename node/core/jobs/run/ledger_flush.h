// ledger_flush.h - signs the ledger items collected in this step, one record per kind, and distributes them.
//
// Records go to disk, to their jobs' replicas (replication/replication.h) and to downstream jobs
// (causes/job_completions.h). This happens at the end of each step, and before a query or takeover reply
// that must see them. The records are in an order in which any prefix is safe to store alone.
//
// When a long queue drains, a signature and a commit per result would cost half as much as the run itself. So
// while runs are queued, results in quick succession are batched (group commit). This never delays a start.
// Anything that flushes coalesce_results.h also flushes the batch.
#ifndef NODE_CORE_JOBS_RUN_LEDGER_FLUSH_H
#define NODE_CORE_JOBS_RUN_LEDGER_FLUSH_H

#include <stdint.h>

struct runs;

enum { LEDGER_FLUSH_BATCH_MS = 25 }; // maximum time for which results are batched

// Signs and writes the items collected by replication/ledger_writer.h. Results are acknowledged to the runner
// once the write is durable.
void ledger_flush(struct runs *runs);
// Calls ledger_flush() after an event has been handled, unless results are being collected for a group
// commit.
void ledger_flush_step(struct runs *runs);

#endif
