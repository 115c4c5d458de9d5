// owner_state.h - a job's ownership state on this node. Only the functions below change it.
//
//            owner_state_acquire             owner_state_complete
//   NONE ------------------------> TAKING -------------------------> OWNER
//     ^                              |                                 |
//     '------- owner_state_end ------+---------------------------------'
//
// For a per-node job, owner_state_own_local() goes from NONE to OWNER directly.
//
// An epoch is a fencing token: a number and the node that took the job over. The higher epoch wins.
// `promised` is the highest epoch that this node has used or acknowledged. Requests and starts with a lower
// epoch are refused, so it never decreases during the job's incarnation. ownership/takeover.h decides when
// each transition is allowed.
#ifndef NODE_CORE_JOBS_JOB_OWNER_STATE_H
#define NODE_CORE_JOBS_JOB_OWNER_STATE_H

#include "proto/record/ledger_records.h"

struct job;

enum owner_state_role {
    OWNER_STATE_NONE,
    OWNER_STATE_TAKING, // taking the job over: waiting for the replicas' replies; no run may start yet
    OWNER_STATE_OWNER,
};

struct owner_state {
    enum owner_state_role role;
    bool is_executor;             // not the owner, but executing an attempt that the owner dispatched here
    struct ledger_epoch epoch;    // epoch of this node's own takeover
    struct ledger_epoch promised; // highest epoch seen; persisted before it is sent to any peer
};

// Initializes the state for a new job. `promised` is the epoch stored on disk, or zero.
void owner_state_init(struct job *job, const struct ledger_epoch *promised);
void owner_state_acquire(struct job *job, const struct node_id *self);
void owner_state_complete(struct job *job); // call once all required peers have replied
// Makes this node the owner of a job that runs on every node, which needs no agreement from peers. The new
// epoch number is above all earlier ones and at least `min`.
void owner_state_own_local(struct job *job, const struct node_id *self, uint64_t min);
void owner_state_end(struct job *job);
void owner_state_dispatched(struct job *job);      // call when the owner dispatches an attempt here
bool owner_state_may_start(const struct job *job); // true for the owner or a remote executor
// Records this node's promise to accept another node's takeover and to refuse lower epochs. This node must
// not be the owner or be taking the job over.
void owner_state_promise(struct job *job, const struct ledger_epoch *epoch);
// Raises `promised`, the highest epoch that this node knows for the job, to an epoch that a peer reported. A
// lower epoch is ignored.
void owner_state_observe(struct job *job, const struct ledger_epoch *epoch);
// Stops recognizing an expelled node as the job's owner. Also skips one epoch number, so that the expelled
// node's epoch is never reused.
void owner_state_revoke(struct job *job);

#endif
