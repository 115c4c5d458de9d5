// offline_tasks.h - records the tasks that nodes have missed in a run on every node, because its cause
// expired while they were offline.
//
// A peer learns of its missed events and run requests from the other nodes' tasks when it returns
// (missed_tasks.c), which a worker cannot. No node is sent an upstream result
// after the catch-up window (missed_upstream.c). So the job's replicas record these tasks. `runs` derives
// them anyway, and a record is written only where it changes the job's health.
#ifndef NODE_CORE_RECONCILE_OFFLINE_TASKS_H
#define NODE_CORE_RECONCILE_OFFLINE_TASKS_H

#include <stdint.h>

struct inquiry_cause;
struct job;
struct jobs;
struct ledger_claim;
struct ledger_occurrence;
struct self;

// Has the workers' tasks of an expired event or run request examined within `delay_ms`.
void offline_tasks_inquire(struct self *self, const struct ledger_occurrence *run,
                           const struct inquiry_cause *cause, uint64_t delay_ms);
// Notes a claim of the job. If an upstream result has triggered it on every node, and no later run follows,
// the run is examined when its tasks can no longer start.
void offline_tasks_note_claim(struct jobs *jobs, const struct job *job, const struct ledger_claim *claim);

#endif
