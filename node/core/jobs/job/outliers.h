// outliers.h - outlier detection: learns from a job's results which nodes keep failing it.
//
//             3 failures in a row            the exclusion ends
//     SOUND -----------------------> EXCLUDED <==================> PROBE_DUE     any success: SOUND
//                                            one run is placed there
//
// Each failed probe lengthens the exclusion. For a batch it is a time. For a job it is a number of successes
// on other nodes, which suits any schedule. The first probe follows the first such success, and tells a
// broken node from an outage that would have hit every node. Work whose nodes recover from failures is flaky,
// and needs a longer row. A short run of a service counts as a failure.
//
// The chunks of a batch share one record, and an edit discards that of a job. Replicas apply the same
// results, so a new owner continues. executor_placement.h acts on the state. Sources: Envoy's outlier
// detection, Spark's excludeOnFailure.
#ifndef NODE_CORE_JOBS_JOB_OUTLIERS_H
#define NODE_CORE_JOBS_JOB_OUTLIERS_H

#include "proto/reason/reason.h"
#include "proto/record/ledger_records.h"

struct job;
struct jobs;

struct outliers {
    struct outlier_record *items; // owned; sorted by job or batch; only for those that have had a failure
    size_t count, capacity;
};

void outliers_deinit(struct outliers *outliers);
void outliers_forget(struct jobs *jobs, const struct job *job); // call before the job is freed
// Counts a result that `node` signed, unless a later one of that node has been counted.
void outliers_add_result(struct jobs *jobs, const struct job *job, const struct ledger_result *result,
                         const struct node_id *node);
// Notes that an attempt was placed on the node. If a probe was due, this is it, and the exclusion begins
// again.
void outliers_on_placed(struct jobs *jobs, const struct job *job, const struct node_id *node);

// Returns the wall time of the node's last failure if it is excluded, otherwise 0. Unless `may_probe`, a node
// whose probe is due counts as excluded.
int64_t outliers_excluded_ms(const struct jobs *jobs, const struct job *job, const struct node_id *node,
                             bool may_probe);
// Names the first excluded nodes other than `chosen`, for the event log. The reason is empty if there are
// none.
struct reason outliers_explain(const struct jobs *jobs, const struct job *job, const struct node_id *chosen);
// Returns the finding for `katydid status` about nodes that fail what succeeds elsewhere. It is empty unless
// this node owns the job, and for all but one chunk of a batch.
struct reason outliers_finding(const struct jobs *jobs, const struct job *job);
bool outliers_is_finding(const char *reason); // `reason` is packed, or NULL

#endif
