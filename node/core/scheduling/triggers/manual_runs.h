// manual_runs.h - executes operators' requests: manual runs, backfills and cancellations.
//
// A request is a signed record replicated to every node (crdt/job_table.h). The job's owner executes it once,
// as an occurrence whose cause is the request's record id. A per-node job is started on the nodes that were
// in the fleet at the time of the request. A request that expires without being executed also gets an
// outcome, written by the owner or, if no node is eligible, by the job's first replica
// (scheduler/suspension_skips.h).
#ifndef NODE_CORE_SCHEDULING_TRIGGERS_MANUAL_RUNS_H
#define NODE_CORE_SCHEDULING_TRIGGERS_MANUAL_RUNS_H

#include "proto/reason/reason.h"

struct job;
struct schedule;
struct self;
struct table_run_request;

enum { MANUAL_RUNS_PAGE_COUNT = BOUND(1024, 8) };

// Executes the request if it applies to this node and has not expired.
void manual_runs_execute(struct schedule *schedule, const struct table_run_request *row);
// Executes the job's run requests that were waiting for an owner, oldest first. A key can sign tens of
// thousands, so one call takes at most MANUAL_RUNS_PAGE_COUNT, and housekeeping takes a further page each
// second.
void manual_runs_resume(struct schedule *schedule, struct job *job);
void manual_runs_resume_later(struct schedule *schedule,
                              struct job *job);                        // leaves every page to housekeeping
void manual_runs_continue(struct schedule *schedule, struct job *job); // takes the next page, if there is one
// Has the request recorded as cancelled if its job is deleted and it has no run.
void manual_runs_record_deleted(struct schedule *schedule, const struct table_run_request *row);

// Returns the event-log entry for a manual run: who requested it, the names of its variables, its arguments.
struct reason manual_runs_describe(const struct self *self, const struct table_run_request *row);

extern const struct backlog_source MANUAL_RUNS_SOURCE;

#endif
