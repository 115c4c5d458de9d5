// delivery_runs.h - connects deliveries (inbox.h) with the backlog and the scheduler, and settles them when
// their runs have ended.
//
// From its claim until then, a delivery is pinned in the event set, where scheduler and runner find it like
// any event.
#ifndef NODE_CORE_SCHEDULING_TRIGGERS_DELIVERY_RUNS_H
#define NODE_CORE_SCHEDULING_TRIGGERS_DELIVERY_RUNS_H

#include "node/core/jobs/deliveries/inbox.h"
#include "node/core/jobs/job/task_nodes.h"
#include "node/core/scheduling/backlog/backlog_admission.h"

struct attempts_row;
struct definition;
struct definition_trigger;
struct schedule;

extern const struct backlog_source DELIVERY_RUNS_SOURCE;

// Returns the Unix time before which an event or delivery starts no run, or 0: the end of the trigger's quiet
// period and, if it has a delivery id, of the wait for another gateway's copy.
int64_t delivery_runs_start_ms(const struct definition *definition, const struct definition_trigger *trigger,
                               uint64_t stamp, bool has_id);

// Returns true if a claimed run has to wait for its delivery, which is then read or fetched.
// recovery_of_due() is called when that has ended.
bool delivery_runs_await(struct schedule *schedule, struct job *job, const struct attempts_row *row);

// Returns true while some run of the job waits for that. Its place among the others is then unknown.
bool delivery_runs_are_awaited(const struct schedule *schedule, const struct job *job);
// Pins the value of DELIVERY_CLAIMED_META, for the result of a run that this process inherits.
void delivery_runs_load(struct deliveries *deliveries, struct bytes encoded);

// Sends the delivery `cause`, if it is one, to the node that is to execute its run.
void delivery_runs_send(struct schedule *schedule, const struct job *job, const struct hash *cause,
                        const struct node_id *executor);
void delivery_runs_receive(struct inbox *inbox, const struct node_id *from,
                           struct bytes records); // INBOX_CAUSE

// Keeps a pinned broadcast that is stranded or abandoned until the inquiry about its run has ended. An
// abandoned one is then deleted.
void delivery_runs_keep_until_recorded(struct inbox *inbox, const struct hash *cause,
                                       enum task_nodes_fate fate);
// Returns the part of `range` after the broadcasts that still await that record. It may be empty.
struct range delivery_runs_skip_unrecorded(const struct inbox *inbox, struct range range);

// Finishes and unpins the deliveries whose runs have ended. Returns true if runs that waited for theirs can
// be recovered now.
bool delivery_runs_sweep(struct schedule *schedule, struct inbox *inbox);
void delivery_runs_deinit(struct inbox *inbox);

#endif
