// chain_edits.h - finds out whether an edit may have split a dependent run of a per-node job.
//
// The cause of a dependent task includes the position of every trigger on its way. If an edit moves one of
// them while some nodes have passed that job and others have not, the tasks further down get two causes.
// They still share their root and lineage, by which ledger/history_node_runs.h makes one run of them.
#ifndef NODE_CORE_JOB_CHAIN_EDITS_H
#define NODE_CORE_JOB_CHAIN_EDITS_H

#include <stdbool.h>

struct history_item;
struct jobs;

// Returns true if tasks with the root and lineage of `row` belong to its run, whatever their cause. That
// holds if the triggers of its job, or of a per-node job that leads to it, were edited at most a day before
// the chain began or at any time since. It does not hold if one upstream run can fire two triggers of a job
// on the way, because separate runs then share a lineage.
bool chain_edits_may_split(const struct jobs *jobs, const struct history_item *row);

#endif
