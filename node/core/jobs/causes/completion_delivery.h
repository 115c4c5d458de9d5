// completion_delivery.h - sends upstream results to the nodes that start the downstream runs.
//
// Those are the owner and replicas of each downstream job and, for a job on every node, all nodes that run
// it. The replication module repeats an offer until it is acknowledged.
#ifndef NODE_CORE_JOBS_CAUSES_COMPLETION_DELIVERY_H
#define NODE_CORE_JOBS_CAUSES_COMPLETION_DELIVERY_H

#include "proto/base/bytes.h"
#include "proto/base/ids.h"

struct event_row;
struct job;
struct jobs;
struct trigger_sources;

// Offers a result or skip record written by this node to the owners and replicas of the jobs that depend on
// it. Does nothing if this node has already offered it to the same processes.
void completions_offer(struct trigger_sources *sources, const struct hash *record, struct bytes envelope);
// Offers the job's recent results to the jobs that depend on it. Called on the job's new owner after a
// takeover, in case the old owner died before delivering them.
void completions_offer_again(struct trigger_sources *sources, const struct job *job);
// Returns for how long a result of `upstream` can start the task of `node` in a job on every node, or 0 if no
// such job depends on it.
int64_t completions_resend_window_ms(struct trigger_sources *sources, const char *upstream,
                                     const struct node_id *node);
// Offers the outcome of a whole run, from the disk, to those of the `nodes` on which it bears on a task.
void completions_resend(struct trigger_sources *sources, const struct event_row *row,
                        const struct node_id *nodes, size_t count);
// Offers the result in `proof` (completions_save()), if any, to the owner and replicas of `job`. Returns a
// fingerprint of those nodes.
uint64_t completions_hand_over(struct trigger_sources *sources, const struct job *job, struct bytes proof);

// Returns false if `node` is a worker and the job's signer lacks permission: that job brings it no upstream
// results.
bool completions_may_go_to(const struct jobs *jobs, const struct job *job, const struct node_id *node);
// Returns true if the row, which has come from the node `from`, is an outcome that a worker brings to the
// peers for the first time, and false if in doubt. Call before the row is applied.
bool completions_is_first_upload(const struct trigger_sources *sources, const struct event_row *row,
                                 const struct node_id *from);
// Marks the items that were stored after the one numbered `serial` as such uploads.
void completions_mark_first_upload(struct trigger_sources *sources, uint64_t serial);

#endif
