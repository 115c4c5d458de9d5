// retried_task.h - links the task of a `katydid retry` to the unsuccessful task that it repeats.
//
// A per-node job that waits for the success of another one follows that job's task on each node. A retry is a
// run of its own, on the failed nodes only. The downstream task that it triggers takes the cause of the
// repeated task, and so completes the downstream run that the other nodes have already taken part in. A node
// that runs only the downstream job does the same with the summaries of the two runs. If the repeated record
// has left the history, the retry starts a downstream run of its own (targeted_chain.h).
#ifndef NODE_CORE_JOBS_CAUSES_RETRIED_TASK_H
#define NODE_CORE_JOBS_CAUSES_RETRIED_TASK_H

#include "node/core/jobs/causes/job_completions.h"

// Returns the first unsuccessful task or summary with the job and root of the retry at `index` of the view.
// Returns NULL if that item is not a retry's, if none is stored, or if an earlier retry has made up for it.
const struct completions_item *retried_task_find(const struct completions_view *view, size_t index);
// Returns the item whose occurrence id is the cause of the run that the item at `index` triggers, or would
// have triggered by succeeding. The trigger must not be a join.
const struct completions_item *retried_task_origin(const struct upstream_trigger *of,
                                                   const struct completions_view *view, size_t index);
// Returns true if `item` is a retry's task or summary that has already started `job`, under any cause. The
// cause cannot be computed again once the repeated task is no longer stored.
bool retried_task_has_triggered(const struct job *job, uint16_t trigger, const struct completions_item *item);

// Returns true if the tasks that the known retries repeat are in memory. Otherwise reads them from disk.
bool retried_task_recall(struct trigger_sources *sources);
// Returns true if a row of that query belongs to the retry's chain.
bool retried_task_wants(const struct trigger_sources *sources, const struct event_row *row);
void retried_task_rows_done(struct trigger_sources *sources);

#endif
