// lost_requests.h - the events, webhook requests, stream lines and files that a job has dropped, for
// `status`.
//
// A request is dropped if its run ended without a completed command, and no policy or cancellation asked for
// that. Unlike a missed due time, it is not made up for by a later run. It is reported until it is retried or
// dismissed, and at most for LIMIT_EVENT_MS_MAX, which is how long a cancellation is kept.
//
// The same goes for an upstream result that no node of a per-node job owes a task for (task_nodes.h).
//
// Each replica derives the list from the ledger, and stores it, because the records may be pruned sooner.
#ifndef NODE_CORE_JOBS_JOB_LOST_REQUESTS_H
#define NODE_CORE_JOBS_JOB_LOST_REQUESTS_H

#include "proto/base/bytes.h"
#include "proto/reason/reason.h"

struct event_row;
struct job;
struct jobs;

#define LOST_META_PREFIX "dropped/" // followed by two digits for the place in the list, and the job's name

enum { LOST_COUNT_MAX = BOUND(64, 2) }; // per job; of further requests only the latest time is kept

// Takes any ledger row whose signer counts, in any order and any number of times.
void lost_add_row(struct jobs *jobs, const struct event_row *row);
void lost_load(const struct jobs *jobs, const char *key, struct bytes value); // takes LOST_META_PREFIX
void lost_reset(struct job *job); // call when the job is freed, or created again under the same name

// Notes a peer's lost_finding() from its reply to the status query `query`.
void lost_add_report(struct job *job, const char *finding, uint64_t query);
// Returns REASON_FINDING_REQUESTS_DROPPED, or an empty reason. It covers this node's list and the replies to
// the status queries from `query` on; UINT64_MAX selects none.
struct reason lost_finding(struct jobs *jobs, const struct job *job, uint64_t query);

#endif
