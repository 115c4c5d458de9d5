// trigger_proofs.h - trigger proofs: the verified run requests, events and upstream results that justify starts.
//
// All are verified by verified_records.h and kept in bounded memory; a missing one is requested again when a start
// needs it (NEED). The replay guard (replay_guard.h) ensures that a request runs once per node and an event once per
// job. Upstream results are stored under the cause that the network process claims for them, and that claim
// is checked at start time (check_event.c).
#ifndef NODE_RUNNER_TRUST_TRIGGER_PROOFS_H
#define NODE_RUNNER_TRUST_TRIGGER_PROOFS_H

#include "node/core/triggers/sources/upstream_match.h"
#include "proto/record/change.h"

enum {
    SHOWN_REQUEST_COUNT_MAX = 4096, // when full, the request that expires first is evicted
    SHOWN_EVENT_COUNT_MAX = 256,    // when full, the oldest event is evicted
    SHOWN_CAUSE_COUNT_MAX = 256,    // when full, the oldest cause is evicted
};

struct shown_request { // a verified run request
    struct hash id;
    struct node_id signer;
    struct order request; // the request, without its target list
    struct arena arena;   // holds its arguments and variables
    bool is_for_me;       // the request has no targets or includes this node
};

struct shown_event {
    struct hash id;
    struct node_id signer;
    bool is_of_node;           // signed by a node rather than an operator
    struct event_record event; // the event; its payload points into `data`
    struct buffer data;        // owned
};

struct shown_result {
    char job[NAME_JOB_ROOM];
    struct node_id signer;
    struct run_id run;          // run id, or zero for a skip record
    struct upstream_result end; // `end.job` is NULL so that the struct can be copied; use `job`
};

struct shown_cause {
    struct hash cause;
    struct shown_result *results[LIMIT_UPSTREAM_COUNT_MAX]; // owned; NULL for a result not yet received
};

struct shown {
    struct shown_request *requests; // owned, unordered
    size_t request_count, request_capacity;
    struct shown_event *events; // owned
    size_t event_count, event_capacity;
    size_t oldest_event;        // index of the next event to evict
    struct shown_cause *causes; // owned, oldest first
    size_t cause_count, cause_capacity;
};

void shown_deinit(struct shown *shown); // safe on a zeroed struct

// These lookups return NULL if there is no such entry.
const struct shown_request *shown_find_request(const struct shown *shown, const struct hash *id);
const struct shown_event *shown_find_event(const struct shown *shown, const struct hash *id);
struct shown_cause *shown_find_cause(const struct shown *shown, const struct hash *cause);

// Takes over the arena if the request is new
void shown_add_request(struct shown *shown, struct shown_request *order);
void shown_add_event(struct shown *shown, const struct shown_event *event); // copies the data
void shown_add_result(struct shown *shown, const struct hash *cause, uint8_t place,
                      const struct shown_result *end);

#endif
