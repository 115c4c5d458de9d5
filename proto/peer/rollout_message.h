// rollout_message.h - the body of MESSAGE_ROLLOUT: a part of a rollout record (node/ledger/rollout_record.h).
#ifndef PROTO_PEER_ROLLOUT_MESSAGE_H
#define PROTO_PEER_ROLLOUT_MESSAGE_H

#include "proto/base/arena.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"

enum rollout_phase { // of one node; up to ROLLOUT_READY, it has not had its turn
    ROLLOUT_UNKNOWN,
    ROLLOUT_HOLDING, // by a condition, drain or pause, or the service runs on another node
    ROLLOUT_BLOCKED, // the version cannot start there until an operator acts
    ROLLOUT_PREPARING,
    ROLLOUT_READY,
    ROLLOUT_ADMITTED, // the only phase that a peer sets, and not the node
    ROLLOUT_TRIAL,
    ROLLOUT_INTERRUPTED, // the agent has restarted during the trial
    ROLLOUT_FAILED,
    ROLLOUT_COMMITTED,
    ROLLOUT_PHASE_COUNT,
};

enum rollout_outcome { ROLLOUT_OPEN, ROLLOUT_SUCCEEDED, ROLLOUT_REJECTED };

enum { ROLLOUT_REASON_SIZE = 160 };

struct rollout_member {
    struct node_id node;
    uint64_t sequence; // rises with each report of the node
    enum rollout_phase phase;
    uint64_t version;   // number of the job's version that the node has last started, or 0
    struct run_id run;  // of its latest trial, or zero
    const char *reason; // packed; why the node waits or has failed, or NULL
    // Not encoded:
    uint64_t serial;   // of the local record when this entry last changed
    bool needs_answer; // from this peer
};

struct rollout_id {
    uint64_t incarnation, release; // as in the definition
    uint64_t secrets_stamp;        // a new value of a secret is rolled out too
};

enum rollout_message_kind {
    ROLLOUT_REPORT, // from a node to a peer, with that node as the only member
    ROLLOUT_ANSWER,
    ROLLOUT_SYNC, // between peers, with the members that have changed
    ROLLOUT_SYNC_REPLY,
    ROLLOUT_STORED, // on disk; the first member is the local node
};

struct rollout_message {
    enum rollout_message_kind kind;
    const char *job;
    struct rollout_id id;
    enum rollout_outcome outcome;
    bool is_proven; // the release has succeeded, perhaps with earlier secrets
    const struct rollout_member *members;
    size_t member_count;
    uint64_t serial; // the members are the sender's changes up to this serial
    // The receiver's serial up to which the sender has its changes. A reply has 0 unless it completes the
    // sender's own.
    uint64_t acknowledged;
    uint32_t back_stage; // of the answer to a node of a rejected release: the stage in which it goes back
    struct hash good, failed; // these and the next: only in ROLLOUT_STORED (core/jobs/job/job_rollout.h)
    uint32_t interruption_count;
};

// Returns 0, or a positive number if the body is malformed. The result points into `arena`.
int rollout_message_decode(struct bytes body, struct arena *arena, struct rollout_message *ret) WARN_UNUSED;
void rollout_message_encode(const struct rollout_message *message, struct buffer *out);

#endif
