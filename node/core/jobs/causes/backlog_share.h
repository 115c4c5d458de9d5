// backlog_share.h - the disk space that the waiting runs of a key with limits take (crdt/fair_share.h).
//
// One event, member change or upstream result makes a row for each job that listens, so the shares of the
// causes do not bound the rows. Rows of the other kinds are bounded where they arise, and do not count.
//
// Some history cannot be pruned: a run whose event or request has not expired, and what follows a waiting run
// or retry (io/store/pinned_items.h). Once the history no longer fits, these pinned records have a share too,
// with four times the budget.
//
// Others can cause the runs of a job, so a full share holds back only the jobs that take at least an equal
// part of it. A key without limits has such shares too, but they hold back only what keys with limits cause:
// the foreign lanes of its jobs, and run requests.
#ifndef NODE_CORE_JOBS_CAUSES_BACKLOG_SHARE_H
#define NODE_CORE_JOBS_CAUSES_BACKLOG_SHARE_H

#include "node/core/jobs/causes/backlog.h"

enum backlog_share_level {      // the value is the key's budget, in sixteenths of `--store-size`
    BACKLOG_SHARE_USED_UP = 1,  // `emit` and `run` are refused, and `status` names the job
    BACKLOG_SHARE_EXCEEDED = 2, // the job's oldest runs are recorded as missed, at its pace
    BACKLOG_SHARE_CEILING = 4,  // further rows are refused, which the event log reports
};

// Returns true if the lane has the results of a job that another key with limits has signed, or that is gone
// from another namespace.
bool backlog_share_is_foreign(const struct backlogs *backlogs, const struct job *job,
                              struct backlog_lane *lane);
// Returns true if the job fills one of its signer's two shares, which `status` reports.
bool backlog_share_job_is_full(const struct backlogs *backlogs, const struct job *job);
// Returns true if the pinned records of its removed and one-off jobs fill the share of `key`. All its events
// and run requests must then be refused.
bool backlog_share_key_is_full(const struct backlogs *backlogs, const struct node_id *key);
// Return true if an event or a run request that `key` has signed must be refused because of this job.
bool backlog_share_refuses_event(const struct backlogs *backlogs, const struct node_id *key,
                                 const struct job *listener);
bool backlog_share_refuses_request(const struct backlogs *backlogs, const struct node_id *key,
                                   const struct job *job);
// Returns true if the job's pinned records have reached the ceiling. Whatever its triggers, it must then
// start nothing.
bool backlog_share_suspends(const struct backlogs *backlogs, const struct job *job);
// Returns true if the lane's first row must make way. Its last one never does.
bool backlog_share_sheds(struct backlogs *backlogs, struct job *job, struct backlog_lane *lane);
// Returns true, and reports it, if the row must not be added.
bool backlog_share_refuses(struct backlogs *backlogs, struct job *job, const struct backlog_row *row);
// Charges the job's present rows to its key, in place of the earlier ones. The job must have a backlog.
void backlog_share_charge(struct backlogs *backlogs, struct job *job);
void backlog_share_on_store_space(struct backlogs *backlogs); // call after EVENT_STORE_SPACE
// Has the store count the rows that were set aside, if that is due. It deletes them without notice.
void backlog_share_recount(struct backlogs *backlogs, struct job *job, struct backlog_lane *lane);

#endif
