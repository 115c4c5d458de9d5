// triggers.h - non-calendar triggers: starts jobs on boots, file changes, member changes, custom events,
// upstream results and alerts.
//
// A calendar trigger has due times that any node can compute. An occurrence of any other trigger has due time
// 0 and is identified by its `cause`, a hash (of a signed record, or a boot) that all nodes compute alike.
// A trigger only reports that the run for a cause is due, with backlog_add(). Whether and when it runs is up
// to backlog/backlog_admission.h. Once claimed, it is an ordinary occurrence: a new owner recovers it
// (scheduler/failover_recovery.h), it is retried, and the ledger records its outcome.
//
// To add a kind of trigger:
// 1. Give it an enum definition_trigger_kind (proto/record/definition.h) and a job key
// (node/cli/jobfile).
// 2. Define its cause in a module of triggers/sources, and have the runner verify it (node/runner/authorize).
// 3. Call backlog_add() when a cause arises, and from triggers_list() for the causes that are still valid.
// 4. Add an enum backlog_kind, and its struct backlog_source in triggers_init().
// 5. In causes/run_cause.c, describe the cause for the runner and for users.
//
// Alerts and fill-in runs bypass the backlog, because no sender has had them accepted. An alert is the
// difference between the present health and the channel's ledger, and is derived again until it is delivered;
// a waiting row would be out of date. A fill-in run stands for a due time that already has its outcome.
// The run of `ensure` is such a difference too, between the job's version and the node's.
#ifndef NODE_CORE_SCHEDULING_TRIGGERS_TRIGGERS_H
#define NODE_CORE_SCHEDULING_TRIGGERS_TRIGGERS_H

#include "proto/base/bytes.h"
#include "proto/base/ids.h"

struct definition;
struct definition_trigger;
struct frame;
struct job;
struct member_events_change;
struct schedule;
struct self;

// Finds the boot jobs and starts the file watches. Called once the database is loaded and the runner is
// ready.
void triggers_ready(struct schedule *schedule);
// Looks for upstream results and webhook requests that no node of the per-node job owes any more. Call when
// its nodes may have changed.
void triggers_review_unowed(struct schedule *schedule, struct job *job);
// Lists the runs for new events and member changes. Called after every event.
void triggers_tick(struct schedule *schedule);
// Marks the current machine boot as handled once no job with a boot trigger is still waiting to run. Called
// once per second.
void triggers_finish_boot(struct schedule *schedule);
// Clears the job's trigger state (job.events). Called when a job is replaced by a new job of the same name.
void triggers_reset_job(struct job *job);
// Connects the triggers to the backlog.
void triggers_init(struct schedule *schedule);
// Looks after the triggers that depend on the passing of time: boots, alerts and joins. Called once per
// second.
void triggers_scan(struct schedule *schedule, struct job *job);
// Lists all valid causes of the job in its backlog, if this node decides on its runs. Call when that may have
// changed.
void triggers_list(struct schedule *schedule, struct job *job);

// Resumes the unfinished scheduled runs, run requests and trigger events of a job that this node owns. Called
// after this node takes over the job, and whenever a node that was running the job may have died.
void triggers_recover(struct schedule *schedule, struct job *job);
// Looks again at everything that the owner postponed because it may have run (job/open_occurrences.h).
void triggers_reconsider(struct schedule *schedule, struct job *job);

// Sends the runner the definition of a job with file triggers that can run here, so that it starts watching.
void triggers_watch_files(struct schedule *schedule, struct job *job);
// Handles a file change reported by the runner. No state is kept here, because the runner repeats the report
// until it receives a START frame for that change.
void triggers_on_file(struct schedule *schedule, const struct frame *frame);
// Records as missed the changed files that an edit has left without a trigger.
void triggers_on_dropped_files(struct schedule *schedule, const struct frame *frame);
// Handles the runner's report that watching a trigger's files has failed or recovered.
void triggers_on_watch(struct schedule *schedule, const struct frame *frame);

// Returns true if the trigger accepts the kind of change and its node.
bool triggers_matches_member(const struct self *self, const struct definition *definition,
                             const struct definition_trigger *trigger,
                             const struct member_events_change *change);

// Handles MESSAGE_MEMBER_CHANGE, which counts only from a node that may own the job. Returns false if it is
// malformed.
bool triggers_receive_member(struct schedule *schedule, const struct node_id *from, struct bytes body);

// The scans of member_trigger.c, boot_trigger.c and ensure_trigger.c. Called only by triggers.c.
extern const struct backlog_source TRIGGERS_MEMBER_SOURCE;
void triggers_list_members(struct schedule *schedule, struct job *job);
void triggers_scan_boot(struct schedule *schedule, struct job *job);
void triggers_scan_ensure(struct schedule *schedule, struct job *job);

#endif
