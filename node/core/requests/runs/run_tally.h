// run_tally.h - groups a history into runs, and says which tasks each has and how long they are awaited.
#ifndef NODE_CORE_REQUESTS_RUNS_RUN_TALLY_H
#define NODE_CORE_REQUESTS_RUNS_RUN_TALLY_H

#include "node/ledger/history_rows.h"
#include "node/ledger/run_outcome.h"

struct answer;
struct ingest;

// Splits overlapping ranges of due times, so that each due time appears once.
void tally_split(const struct ingest *ingest, struct history *history);
// api_run_rows.c
// Returns the compiled trigger that produced the due time, or NULL if it no longer exists.
const struct due *tally_find_trigger(const void *ingest, const struct history_item *due);
// Like tally_split(), but also drops entries whose due time is outside (`after_ms`, `until_ms`].
void tally_clip(const struct ingest *ingest, struct history *history, int64_t after_ms, int64_t until_ms);
// Groups the rows of per-node jobs into runs (ledger/history_node_runs.h) and sorts the history.
void tally_group(const struct ingest *ingest, const struct answer *answer, struct history *history,
                 const struct history_item *wanted);
// Returns the nodes that owe a task in a run on every node, unless a throttle or a quiet period excuses them.
// `starter` is any node that has one, or NULL. The caller frees the array.
struct node_id *tally_find_expected(const struct ingest *ingest, const struct history_item *run,
                                    const struct node_id *starter, size_t *ret_count);
// Returns true if the task's node has no part in the run after all, so that the task does not count.
bool tally_is_unowed(const struct ingest *ingest, const struct history_item *task);
// Fold the attempts of one row, and the tasks of one run, of a sorted history.
struct run_task tally_task(const struct ingest *ingest, const struct history_item *row);
struct run_outcome tally_outcome(const struct ingest *ingest, const struct history_item *run);
// Returns the wall time after which a node that has not started its task of a per-node run never will.
int64_t tally_deadline_ms(const struct ingest *ingest, const struct history_item *run);
// Returns true if an edit or a label has removed the task's node from the job, at least TASK_NODES_GRACE_MS
// ago, or if the node has left the fleet without a record of the task. The run then waits for that task only
// while it is in progress on an online node.
bool tally_is_removed(const struct ingest *ingest, const struct history_item *task);
// Returns true if the run has offline nodes that the jobs after it wait for. They do so until the deadline, a
// cancellation or the removal of those nodes.
bool tally_awaits_offline(const struct ingest *ingest, const struct history_item *run);
// Returns true if each node throttles or debounces the event of the run by itself.
bool tally_is_paced(const struct ingest *ingest, const struct history_item *run);
// Returns the outcome that a task without any row has after its deadline.
enum ledger_status tally_absent_status(const struct ingest *ingest, const struct history_item *task);

#endif
