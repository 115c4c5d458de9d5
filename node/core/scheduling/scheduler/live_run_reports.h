// live_run_reports.h - reconciles long runs by level: executors report what runs, and an arbiter acts on
// that.
//
// A node reports a service always, and any other run that has lasted through a change of membership, since
// the owner may have given it up. Reports go to the job's replicas (job/live_runs.h) whenever the state or
// the replicas change, and are repeated with backoff. The first replica is the arbiter:
//
// - Of the copies of a service, it keeps the one that has run longest, and stops the others.

// - It names other runs that overlap in `status`. Killing half-done work is left to the operator.
//
// No message is acknowledged: the next report or order makes up for a lost one. The model is the control loop
// of Kubernetes (Burns et al., "Borg, Omega, and Kubernetes", 2016).
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_LIVE_RUN_REPORTS_H
#define NODE_CORE_SCHEDULING_SCHEDULER_LIVE_RUN_REPORTS_H

#include "proto/base/bytes.h"
#include "proto/base/ids.h"

struct job;
struct schedule;

// Begins the reports on a service that runs on this node, or should, and on a run whose job has moved away.
// Call when the job's state has changed.
void live_reports_review(struct schedule *schedule, struct job *job);
// Holds back a service that was removed and added again while its old copy is still stopping on this node.
void live_reports_announce_predecessor(struct schedule *schedule, struct job *job);
void live_reports_follow_fleet(struct schedule *schedule); // call after each change of membership
// Handles MESSAGE_LIVE_RUN. Returns false if the message is malformed.
bool live_reports_receive(struct schedule *schedule, const struct node_id *from, struct bytes body);
// Passes the job's reports on to a node that takes it over, so that it starts no second copy.
void live_reports_forward(struct schedule *schedule, const struct job *job, const struct node_id *to);

#endif
