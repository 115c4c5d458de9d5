// shown.h - what the network process has shown of why something is due: orders, events, ends of other jobs.
//
// All verified (evidence.h), in memory and bounded; what is not here is asked for again when a start needs it
// (NEED). That an order is carried out once per node, and an event starts a run once per job, is the
// journal's business (seen.h). Ends are kept by the cause they are said to make; whether they do make it is
// looked at when something is to be started by it (check_happening.c).
#ifndef NODE_IO_RUNNER_TRUST_SHOWN_H
#define NODE_IO_RUNNER_TRUST_SHOWN_H

#include "node/core/cause/upstream.h"
#include "proto/change.h"

enum {
    SHOWN_ORDER_COUNT_MAX = 4096, // beyond it the one whose window ended first goes
    SHOWN_EVENT_COUNT_MAX = 256,  // beyond it the oldest goes
    SHOWN_CAUSE_COUNT_MAX = 256,  // the same
};

struct shown_order { // to run a job now
    struct hash id;
    struct node_id signer;
    struct order order; // without its targets
    struct arena arena; // holds its arguments and variables
    bool is_for_me;     // it had none, or we are one
};

struct shown_event {
    struct hash id;
    struct node_id signer;
    bool is_of_node;           // else of an operator
    struct event_record event; // its data point into `data`
    struct buffer data;        // owned
};

struct shown_end {
    char job[NAME_JOB_ROOM];
    struct node_id signer;
    struct run_id run;       // zero: none, it is a verdict
    struct upstream_end end; // its job is NULL: a copy may lie anywhere
};

struct shown_cause {
    struct hash cause;
    struct shown_end *ends[LIMIT_UPSTREAM_COUNT_MAX]; // owned; NULL: not shown yet
};

struct shown {
    struct shown_order *orders; // owned, in no order
    size_t order_count, order_capacity;
    struct shown_event *events; // owned
    size_t event_count, event_capacity;
    size_t oldest_event;        // goes next when there is no room
    struct shown_cause *causes; // owned, oldest first
    size_t cause_count, cause_capacity;
};

void shown_deinit(struct shown *shown); // safe on a zeroed one

// NULL: not here.
const struct shown_order *shown_find_order(const struct shown *shown, const struct hash *id);
const struct shown_event *shown_find_event(const struct shown *shown, const struct hash *id);
struct shown_cause *shown_find_cause(const struct shown *shown, const struct hash *cause);

void shown_add_order(struct shown *shown, struct shown_order *order);       // takes the arena if it keeps it
void shown_add_event(struct shown *shown, const struct shown_event *event); // copies the data
void shown_add_end(struct shown *shown, const struct hash *cause, uint8_t place, const struct shown_end *end);

#endif
