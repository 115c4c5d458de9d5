// orders.h - what people ordered: run a job now, run its past due times anew, cancel.
//
// An order is a signed record that every node has (crdt/table.h). Who owns the job takes it up once, as an
// occurrence whose cause is the order's record id; a job that each node runs is started by the machines that
// belonged to the fleet when it was ordered. An order that nobody could take up in its time gets an outcome
// too: the owner writes it or, where no node may own the job, the first of its keepers (schedule/stall.h).
#ifndef NODE_CORE_TRIGGER_ORDERS_H
#define NODE_CORE_TRIGGER_ORDERS_H

#include "proto/reason.h"

struct schedule;
struct self;
struct table_order;

// Does what the order says, if that is for this node and there is time for it.
void orders_follow(struct schedule *schedule, const struct table_order *order);
// Takes up orders for this job that wait for an owner.
void orders_take_up(struct schedule *schedule, const char *job);
// Closes what nobody took up in time; each second.
void orders_tick(struct schedule *schedule);

// Returns the event-log entry for a manual run: who requested it, the names of its variables, its arguments.
struct reason orders_describe(const struct self *self, const struct table_order *row);

#endif
