// launch_request.h - asks the runner to start a run.
//
// START names the definition and the due time, never a command; the runner verifies it against signed
// records. The outcome arrives as frames (run_events.h).
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_LAUNCH_REQUEST_H
#define NODE_CORE_SCHEDULING_SCHEDULER_LAUNCH_REQUEST_H

#include <stdint.h>

struct hash;
struct job;
struct jobs_pending;
struct ledger_claim;
struct run;
struct schedule;

// Creates a run for a claimed attempt and sends the runner a START frame for it. Returns the run, or NULL if
// this node already has a run with that id.
struct run *launch_run(struct schedule *schedule, struct job *job, const struct jobs_pending *pending);
// Sends FRAME_PROBE for an attempt that this node would run under `claim`.
void launch_probe(struct schedule *schedule, struct job *job, const struct jobs_pending *pending,
                  const struct ledger_claim *claim);
// Returns the wall time from which the attempt's wait for its conditions is measured. For a backfill run,
// time spent waiting for earlier backfill runs does not count.
int64_t launch_ready_ms(const struct schedule *schedule, const struct jobs_pending *pending);
// Sends the runner the results of the upstream jobs that triggered a run, so that it can verify that the run
// may start. `cause` is the id that identifies the triggered run. Returns false if there is no such run.
bool launch_send_upstream(struct schedule *schedule, const struct hash *cause);
// Sends START again, with the current contents of run->start.
void launch_resend(struct schedule *schedule, struct run *run);
// Sends the job's definition to the runner, unless one was sent before.
void launch_send_definition(struct schedule *schedule, struct job *job);

#endif
