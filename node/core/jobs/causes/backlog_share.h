// backlog_share.h - the disk space that the waiting runs of a key with limits take (crdt/fair_share.h).
//
// One event, member change or upstream result makes a row for each job that listens, so the shares of the
// causes do not bound the rows. Rows of the other kinds are bounded where they arise, and do not count.
//
// The history that cannot be pruned has a share too (pinned_share.h), which holds a job back in the same
// ways.
//
// Others can cause the runs of a job, so a full share holds back only the jobs that take at least an equal
// part of it. A key without limits has such a share too, for the foreign lanes of its jobs alone.
#ifndef NODE_CORE_JOBS_CAUSES_BACKLOG_SHARE_H
#define NODE_CORE_JOBS_CAUSES_BACKLOG_SHARE_H

#include "node/core/jobs/causes/backlog.h"

enum backlog_share_level {      // the value is the key's budget, in sixteenths of `--store-size`
    BACKLOG_SHARE_USED_UP = 1,  // its `emit` for the job is refused, and `status` names the job
    BACKLOG_SHARE_EXCEEDED = 2, // the job's oldest runs are recorded as missed, at its pace
    BACKLOG_SHARE_CEILING = 4,  // further rows are refused, which the event log reports
};

// Returns true if the lane has the results of a job that another key with limits has signed, or that is gone
// from another namespace.
bool backlog_share_is_foreign(const struct backlogs *backlogs, const struct job *job,
                              struct backlog_lane *lane);
bool backlog_share_reaches(const struct backlogs *backlogs, const struct job *job,
                           enum backlog_share_level level); // true if the job is held back
// Returns true if `job_bytes` are at least an equal part of an account that has used up its budget.
bool backlog_share_fills(const struct share_accounts *accounts, const struct node_id *key, uint64_t job_bytes,
                         uint64_t budget_bytes);
bool backlog_share_has_limits(const struct backlogs *backlogs, const struct node_id *key);
// Returns true if the lane's first `row` must make way. Its last one does only if it holds too much history.
bool backlog_share_sheds(struct backlogs *backlogs, struct job *job, struct backlog_lane *lane,
                         const struct backlog_row *row);
// Returns true, and reports it, if the row must not be added.
bool backlog_share_refuses(struct backlogs *backlogs, struct job *job, const struct backlog_row *row);
// Charges the job's present rows to its key, in place of the earlier ones. The job must have a backlog.
void backlog_share_charge(struct backlogs *backlogs, struct job *job);
// Has the store count the rows that were set aside, if that is due. It deletes them without notice.
void backlog_share_recount(struct backlogs *backlogs, struct job *job, struct backlog_lane *lane);

#endif
