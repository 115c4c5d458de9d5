// triggers.h - jobs that wait for something to happen, and what happens when it does.
//
// A calendar trigger has due times that anybody can compute. The others have occurrences: each is named by a
// `cause`, a hash that every node finds alike (of a signed record, of a boot), and its due time is 0. The
// owner of the job, or each node for a job that runs on all of them, makes it: schedule_occur claims it and
// starts it like an order. From there on it is an occurrence like any other: its claim goes to the keepers, a
// new owner reopens it (schedule/recovery.h), retries follow it, the ledger says what became of it.
//
//   something happened --> a look, by the owner --> schedule_occur --> claimed, started, settled
//                              ^    what the ledger knows already is passed over
//                              |
//   a new owner, after its take; each second; as soon as something came
//
// Nothing is kept about what was seen to happen but what any owner can find again: events stand in a set that
// every node has, changes of members are remembered by everybody for ten minutes, the boot id is the
// machine's. So an owner that dies between a happening and its start costs nothing: the next one looks. What
// was carried out is known from the ledger, and ledger/known.h keeps it for a day.
//
// To add a kind of trigger: name its cause in a room of node/core/cause, which the runner can recompute; give
// it a look, called from look_at (triggers.c), that calls schedule_occur for whatever is not known yet; let
// cause_describe fill in what START has to say beyond the cause, and cause_explain what people read.
#ifndef NODE_CORE_TRIGGER_TRIGGERS_H
#define NODE_CORE_TRIGGER_TRIGGERS_H

struct frame;
struct job;
struct schedule;

void triggers_ready(struct schedule *schedule);      // the disk is read and the runner has spoken
void triggers_tick(struct schedule *schedule);       // after every event
void triggers_keep_house(struct schedule *schedule); // each second
void triggers_reset_job(struct job *job);            // for a new incarnation: clears job.events
// Makes of what happened whatever is not known yet. Each second, and not for all jobs in one step.
void triggers_look(struct schedule *schedule, struct job *job);
// This node owns the job, after taking it or whenever an executor may have died: sees to all its due times,
// orders and whatever happened.
void triggers_take_up(struct schedule *schedule, struct job *job);

// Jobs with file triggers that may run here: the runner watches once it has their definitions.
void triggers_offer(struct schedule *schedule, struct job *job);
// The runner saw a file change. It says so again until a START names the token, so nothing is kept here.
void triggers_seen(struct schedule *schedule, const struct frame *frame);
// It says whether it can look at what a trigger watches; once each time that changes.
void triggers_watched(struct schedule *schedule, const struct frame *frame);

#endif
