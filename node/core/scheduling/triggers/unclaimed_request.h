// unclaimed_request.h - records a manual run or backfill as missed once no node can claim it any more.
#ifndef NODE_CORE_SCHEDULING_TRIGGERS_UNCLAIMED_REQUEST_H
#define NODE_CORE_SCHEDULING_TRIGGERS_UNCLAIMED_REQUEST_H

#include <stdint.h>

struct attempts_key;
struct job;
struct run_request;
struct schedule;
struct table_run_request;

// Has the fleet asked about the run `key` once its request has expired, and a skip record written if it has
// none (reconcile/unrecorded_causes.c). For the tasks of a per-node job, see job/run_record.h.
void unclaimed_request_inquire(struct schedule *schedule, const struct job *job,
                               const struct attempts_key *key, const struct run_request *request);
// Like unclaimed_request_inquire(), for an expired request that an edit has overtaken (job/run_version.h).
// Only the owner acts, or for a per-node job the first replica.
void unclaimed_request_inquire_overtaken(struct schedule *schedule, const struct job *job,
                                         const struct table_run_request *row);
// Call before the table is pruned up to the Unix time `until_ms`. A request that expired while this node was
// offline may be known nowhere else. It leaves the table, but stays on disk until its inquiry is settled.
void unclaimed_request_set_aside(struct schedule *schedule, int64_t until_ms);
// Has the request recorded as cancelled if its job is deleted and it has no run.
void unclaimed_request_inquire_deleted(struct schedule *schedule, const struct table_run_request *row);

#endif
