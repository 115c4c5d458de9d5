// inbox_upkeep.h - drives the inboxes, and ends the deliveries that no run will.
#ifndef NODE_CORE_SCHEDULING_TRIGGERS_INBOX_UPKEEP_H
#define NODE_CORE_SCHEDULING_TRIGGERS_INBOX_UPKEEP_H

#include "node/core/jobs/deliveries/inbox.h"
#include "proto/reason/reason.h"

struct schedule;

void inbox_upkeep_init(struct schedule *schedule);
void inbox_upkeep_deinit(struct deliveries *deliveries); // call before the timers and the event set are freed

// Call when the job has changed, or this node has begun to decide on its runs.
void inbox_upkeep_on_job(struct deliveries *deliveries, const struct job *job);

// Handles MESSAGE_INBOX. Returns false if it is malformed.
bool inbox_upkeep_receive(struct deliveries *deliveries, const struct node_id *from, struct bytes body);

// Returns true if requests to the job's webhook may still start a run on this node.
bool inbox_upkeep_has_open(const struct deliveries *deliveries, const struct job *job);

// Returns the name of a job whose stream has lines that wait on this node, or NULL.
const char *inbox_upkeep_find_lines(const struct deliveries *deliveries);

// Returns the Unix time since which requests wait for an offline or old node, and describes that; or 0 if
// none do.
int64_t inbox_upkeep_find_problem(const struct deliveries *deliveries, const struct job *job,
                                  struct reason *ret_problem);
// Returns true while a withdrawn job on every node has requests or lines here that are not given up yet.
bool inbox_upkeep_awaits_return(const struct deliveries *deliveries, const struct job *job);

#endif
