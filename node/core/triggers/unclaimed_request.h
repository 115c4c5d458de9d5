// unclaimed_request.h - gets a record for a requested run that can no longer be claimed.
#ifndef NODE_CORE_TRIGGERS_UNCLAIMED_REQUEST_H
#define NODE_CORE_TRIGGERS_UNCLAIMED_REQUEST_H

struct attempts_key;
struct job;
struct run_request;
struct schedule;
struct table_run_request;

// Has the fleet asked about the run `key` once its request has expired, and a skip record written if it has
// none (reconcile/unrecorded_causes.c). The tasks of a per-node job are left to reconcile/missed_tasks.c.
void unclaimed_request_inquire(struct schedule *schedule, const struct job *job,
                               const struct attempts_key *key, const struct run_request *request);
// The same for an expired request that an edit has overtaken (job/run_version.h), if this node is to record
// it.
void unclaimed_request_inquire_overtaken(struct schedule *schedule, const struct job *job,
                                         const struct table_run_request *row);

#endif
