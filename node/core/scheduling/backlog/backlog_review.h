// backlog_review.h - has a replica see to it that each upstream result in its backlog gets a run or a record.
//
// The upstream job offers a result for only COMPLETIONS_WINDOW_MS, but its run may wait much longer. An owner
// that is new or was offline therefore gets the older ones from the replicas. If a row has no outcome when no
// owner can claim it any more, the replica asks the fleet and records the run as missed.
//
// A former owner does the same for its waiting member changes, which its successor need not have seen.
#ifndef NODE_CORE_SCHEDULING_BACKLOG_BACKLOG_REVIEW_H
#define NODE_CORE_SCHEDULING_BACKLOG_BACKLOG_REVIEW_H

#include "node/core/jobs/causes/backlog.h"

struct schedule;

// Reads the lane's stored rows again if the job has another owner, or one of them is overdue.
void backlog_review_lane(struct schedule *schedule, struct job *job, struct backlog_lane *lane);
// Call for each row that is set aside.
void backlog_review_row(struct schedule *schedule, const struct job *job, struct backlog_lane *lane,
                        const struct backlog_row *row);
// Has the fleet asked about the row's run once it has expired, and a skip record written if it has none
// (reconcile/unrecorded_causes.c). The row need not be in the backlog.
void backlog_review_unclaimed(struct schedule *schedule, const struct job *job,
                              const struct backlog_row *row);
// The same for the whole run of a per-node job in which no node owes a task. The record counts towards the
// pace of the job's key. Returns false, and does nothing, if that is used up; `status` then names the key.
bool backlog_review_unowed(struct schedule *schedule, const struct job *job, const struct backlog_row *task);

#endif
