// trigger_proofs.h - trigger proofs: the verified run requests, events and upstream results that justify
// starts.
//
// All are verified by verified_records.h and kept in bounded memory; a missing one is requested again when a
// start needs it (NEED). The replay guard (replay_guard.h) ensures that a request runs once per node and an
// event once per job. Upstream results are stored under the cause that the network process claims for them,
// and that claim is checked at start time (check_event.c).
#ifndef NODE_RUNNER_TRUST_TRIGGER_PROOFS_H
#define NODE_RUNNER_TRUST_TRIGGER_PROOFS_H

#include "node/core/jobs/causes/upstream_fan_in.h"
#include "node/ledger/record_signer.h"
#include "proto/record/change_records.h"

enum {
    // Maximum run requests stored; the first to expire is evicted first
    PROOFS_REQUEST_COUNT_MAX = BOUND(4096, 2),
    PROOFS_EVENT_COUNT_MAX = BOUND(256, 2), // maximum events stored; the oldest is evicted first
    // Maximum number of dependency-triggered starts whose upstream results are stored; the oldest is evicted
    // first
    PROOFS_CAUSE_COUNT_MAX = BOUND(256, 2),
    PROOFS_LISTS_COUNT = BOUND(4, 1), // upstream runs whose lists are kept; the oldest is evicted first
};

struct proofs_request { // a verified run request
    struct hash id;
    struct node_id signer;
    struct run_request request; // the request, without its target list
    struct arena arena;         // holds the request's arguments and environment variables
    bool targets_self;          // the request has no targets or includes this node
};

struct proofs_event {
    struct hash id;
    struct node_id signer;
    bool is_from_node;         // signed by a node rather than an operator
    struct event_record event; // the event; its data and parameters point into `data`
    struct buffer data;        // owned
};

struct proofs_result {
    char job[NAME_JOB_SIZE];
    struct node_id signer;
    struct signer_statement statement;
    struct hash definition; // the version that the run claims to have executed, or zero for a skip record
    bool is_task; // the result of this node's task alone, which triggers only a job that runs on every node
    struct run_id run; // run id, or zero for a skip record
    // Result of the job that was depended on. `upstream.job` is NULL; the job's name is in the `job` field
    // above.
    struct upstream_result upstream;
    struct content_ref files;   // what the run has collected
    struct content_ref lists;   // that it has written
    bool has_failed_collection; // so `files` lacks some or all of what the command has left
    struct buffer values;       // owned; what the run wrote to $KATYDID_OUTPUT
    struct buffer parameters;   // owned; the chain's parameter set, not verified
};

struct proofs_cause {
    struct hash cause; // identifies the downstream run that the results trigger (FRAME_PROOF)
    struct proofs_result *results[LIMIT_UPSTREAM_COUNT_MAX]; // owned; NULL for a result not yet received
};

struct proofs {
    struct proofs_request *requests; // owned, unordered
    size_t request_count, request_capacity;
    struct proofs_event *events; // owned
    size_t event_count, event_capacity;
    size_t oldest_event;         // index of the next event to evict
    struct proofs_cause *causes; // owned, oldest first
    size_t cause_count, cause_capacity;
    struct buffer payload; // not verified; what FRAME_PAYLOAD has brought since the last START
    struct hash payload_cause;
    struct proofs_lists {
        struct content_ref ref;
        struct buffer text; // owned; verified
    } lists[PROOFS_LISTS_COUNT];
    size_t oldest_lists; // index of the next to evict
};

void proofs_deinit(struct proofs *proofs); // safe on a zeroed struct

// These lookups return NULL if there is no such entry.
const struct proofs_request *proofs_find_request(const struct proofs *proofs, const struct hash *id);
const struct proofs_event *proofs_find_event(const struct proofs *proofs, const struct hash *id);
struct proofs_cause *proofs_find_cause(const struct proofs *proofs, const struct hash *cause);

// Stores a run request and takes ownership of its arena. Does neither if the request is already stored.
void proofs_add_request(struct proofs *proofs, struct proofs_request *request);
void proofs_add_event(struct proofs *proofs, const struct proofs_event *event); // copies the data
// Takes ownership of the result's buffers.
void proofs_add_result(struct proofs *proofs, const struct hash *cause, uint8_t index,
                       const struct proofs_result *result);

struct frame;
void proofs_add_payload(struct proofs *proofs, const struct frame *piece);
// Returns the lists that `ref` names, or nothing. If the payload matches `ref`, it is kept for the run's
// other tasks.
struct bytes proofs_find_lists(struct proofs *proofs, const struct content_ref *ref);

#endif
