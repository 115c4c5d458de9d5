// pinned_share.h - the share of a key with limits in the history that pruning must spare
// (io/store/pinned_items.h).
//
// The store counts those records once the history no longer fits. They are pinned in three ways:
// - Requested: the run's request has not expired, and a key with limits has signed it. A full share refuses
//   that key's further requests.
// - Caused: likewise for an event or another request, but charged to the key that defined the job. A full
//   share refuses further causes (backlog_share.h).
// - Held: the record follows an unfinished run or a waiting retry of its job, or is an upstream result that
//   such a run needs. If that run's key has no limits, the upstream job is charged. Due times add to this
//   without any cause. So first the waiting results of other keys are given up, then new runs are skipped,
//   and at last the job is suspended.
//
// Keys that share a namespace can fill each other's shares there, which must not reach their other
// namespaces.
//
// Each budget is four times that of the waiting runs.
#ifndef NODE_CORE_JOBS_CAUSES_PINNED_SHARE_H
#define NODE_CORE_JOBS_CAUSES_PINNED_SHARE_H

#include "node/core/jobs/causes/backlog_share.h"

// Returns true if what `key` has caused holds back `job`, a full name. The records of removed and one-off
// jobs count for all jobs of their namespace, and alone for "NAMESPACE/".
bool pinned_share_reaches(const struct backlogs *backlogs, const struct node_id *key, const char *job,
                          enum backlog_share_level level);
bool pinned_share_refuses_request(const struct backlogs *backlogs, const struct node_id *key,
                                  const char *job); // likewise for its requests
// Returns true if `status` must name the key, because its requests or its former jobs fill a share.
bool pinned_share_names_key(const struct backlogs *backlogs, const struct node_id *key);
// Returns why a run of `job` must not start if `cause` is a request whose signer is at the ceiling, or else
// an empty reason. Many requests can be accepted before their runs are counted.
struct reason pinned_share_explain_request(const struct backlogs *backlogs, const struct job *job,
                                           const struct hash *cause);
// Returns true if the waiting `row` must be given up, because it holds too much history. The job's key may
// have no limits.
bool pinned_share_sheds(const struct backlogs *backlogs, const struct job *job,
                        const struct backlog_row *row);
// Returns true if the job's held records have reached the ceiling. It then begins no new run, and finishes
// the others.
bool pinned_share_skips(const struct backlogs *backlogs, const struct job *job);
// Returns true at twice the ceiling. The job must then start nothing, not even a retry.
bool pinned_share_suspends(const struct backlogs *backlogs, const struct job *job);

void pinned_share_on_store_space(struct backlogs *backlogs); // call after EVENT_STORE_SPACE
void pinned_count_deinit(struct pinned_count *count);        // leaves it zeroed

#endif
