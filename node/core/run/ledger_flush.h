// ledger_flush.h - signs what was written in this step, one record a kind, and sends it on its way.
//
// To the disk, to the keepers of its jobs (replication/replication.h), and to the jobs that come after them
// (cause/ends.h). That is done at the end of each step, and before anything that has to find it written: a
// question, or the answer to a take.
//
// A queue that is worked off ends its runs one by one, and a signature and a commit for each would cost half
// as much as the run. So while runs wait for their turn, a result that follows another closely waits for
// more. No start waits for that. What ends the holding in coalesce.h ends this too.
#ifndef NODE_CORE_RUN_LEDGER_FLUSH_H
#define NODE_CORE_RUN_LEDGER_FLUSH_H

#include <stdint.h>

struct runs;

enum { LEDGER_FLUSH_GATHER_MS = 25 }; // between two records of results, at most

// Signs and writes what replication/ledger_writer.h gathered. Results are acknowledged to the runner when
// this is durable.
void ledger_flush(struct runs *runs);
void ledger_flush_step(struct runs *runs); // at the end of a step: the same, unless results wait for more
uint64_t ledger_flush_deadline_ms(const struct runs *runs); // monotonic; UINT64_MAX: none waits

#endif
