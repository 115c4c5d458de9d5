// job_outcomes.h - folds a job's results and skip records into the facts from which its health is computed.
//
// A failure is an outcome of failed, timed out, lost, denied, missed or blocked with no retry to follow.
// Outcomes are ordered by due time (or start time if there is none), so their order of arrival does not
// matter, and adding a record twice is harmless. A job that stays blocked keeps its first failure time.
#ifndef NODE_CORE_JOB_JOB_OUTCOMES_H
#define NODE_CORE_JOB_JOB_OUTCOMES_H

#include "proto/reason/reason.h"
#include "proto/record/ledger_records.h"

struct event_row;
struct job;
struct job_node_outcomes;
struct jobs;

void outcomes_add_result(const struct jobs *jobs, struct job *job, const struct ledger_result *result);
void outcomes_add_skip(const struct jobs *jobs, struct job *job, const struct ledger_skip *skip);
// Adds the final outcome of the run that was due at `due_ms`. `reason` is packed (proto/reason/reason.h).
void outcomes_add(struct job *job, enum ledger_status status, int64_t due_ms, const char *reason);
// Notes that a run will get no summary (triggers/sources/pending_summaries.h).
void outcomes_add_unsummarized(const struct jobs *jobs, struct job *job, enum reason_code why);
// Forgets all outcomes. Called when a job is deleted and created again under the same name.
void outcomes_reset(struct job *job);
// Returns true if the reason says that a run did not happen because a node was offline or suspended.
bool outcomes_is_outage(const char *reason);

// Adds a result or skip record if it is about its signer's task of a job that runs, or ran, on every node.
// Replicas keep these outcomes to report a node's failure while that node is offline, and after an edit has
// removed `--spread all`. The signer must be in the directory.
void outcomes_add_node_row(const struct jobs *jobs, const struct event_row *row);
// Forgets this node's last success, which says nothing about the other nodes' tasks. Called when an edit
// removes
// `--spread all`.
void outcomes_end_per_node(struct job *job);
// Returns the outcomes of a node's tasks, or NULL if none is known.
const struct job_node_outcomes *outcomes_find_node(const struct job *job, const struct node_id *node);
// Notes that the node's latest outcomes were requested from disk.
void outcomes_set_recalled(struct job *job, const struct node_id *node);

#endif
