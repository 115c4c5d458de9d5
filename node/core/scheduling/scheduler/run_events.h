// run_events.h - handles the runner's reports about runs.
//
// Advances runs through the state diagram in run/local_runs.h and writes their results, after which a retry
// or the next queued run can start. A START that the runner refused for now is resent, or withdrawn if the
// job was paused, changed or taken over in the meantime. Nothing is concluded from a missing answer.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_RUN_EVENTS_H
#define NODE_CORE_SCHEDULING_SCHEDULER_RUN_EVENTS_H

#include "node/core/fleet/state/disk_read.h"

struct event_output;
struct frame;
struct hash;
struct job;
struct schedule;

// Handles a STARTED, DENIED, RUNNING or ENDED frame. For runs unknown to this process, see orphan_runs.h.
void run_events_frame(struct schedule *schedule, const struct frame *frame);
void run_events_output(struct schedule *schedule, const struct event_output *output);
// Once this node is ready, sends RESUME, without which a new or woken runner starts nothing, and repeats the
// refused starts.
void run_events_resume(struct schedule *schedule);
// These two functions handle the rows and the end of the disk query that finds the stored output of a run
// inherited from the previous process.
disk_row_callback run_events_row;
disk_done_callback run_events_rows_done;
// If a command is running under `definition` and the job has a newer one, sends that to the runner. The
// runner needs it to tell whether the job was adopted from a revoked key.
void run_events_send_successor(struct schedule *schedule, const struct hash *definition);
// Call when a peer comes, goes or restarts. Confirms the running commands again (confirmed_starts.h), because
// a new or restarted replica does not know that they have started.
void run_events_on_peer(struct schedule *schedule);
// Call when a service has a new definition. Runs from before it became a service then count as outdated
// copies.
void run_events_on_service(struct schedule *schedule, struct job *job);

#endif
