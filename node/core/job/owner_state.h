// owner_state.h - a job's ownership state on this node. Only the functions below change it.
//
//                 tenure_take                  tenure_complete
//   NOT_MINE ---------------------> TAKING ------------------> OWNER        tenure_own_each: at once
//      ^                              |                          |
//      '--------- tenure_end ---------+--------------------------'
//
// An epoch is a fencing token: a number and the node that took the job over. The higher epoch wins.
// `promised` is the highest epoch that this node has used or acknowledged. Requests and starts with a lower
// epoch are refused, so it never decreases during the job's incarnation. ownership/takeover.h decides when
// each transition is allowed.
#ifndef NODE_CORE_JOB_OWNER_STATE_H
#define NODE_CORE_JOB_OWNER_STATE_H

#include "proto/record/ledger.h"

enum tenure_role {
    TENURE_NOT_MINE,
    TENURE_TAKING, // querying the replicas; no run may start yet
    TENURE_OWNER,
};

struct tenure {
    enum tenure_role role;
    bool is_executor;             // not the owner, but executing an attempt that the owner dispatched here
    struct ledger_epoch epoch;    // epoch of this node's own takeover
    struct ledger_epoch promised; // highest epoch seen; persisted before it is sent to any peer
};

// Initializes the state for a new job. `promised` is the epoch stored on disk, or zero.
void tenure_begin(struct tenure *tenure, const struct ledger_epoch *promised);
void tenure_take(struct tenure *tenure, const struct node_id *self);
void tenure_complete(struct tenure *tenure); // call once all required peers have replied
// Takes ownership of a per-node job without asking peers, with an epoch above all earlier ones and at least
// `min`.
void tenure_own_each(struct tenure *tenure, const struct node_id *self, uint64_t min);
void tenure_end(struct tenure *tenure);
void tenure_dispatched(struct tenure *tenure);      // the promised owner dispatched an attempt to this node
bool tenure_may_start(const struct tenure *tenure); // true for the owner or a remote executor
// Acknowledges another node's takeover. This node must not be the owner or be taking the job over.
void tenure_promise(struct tenure *tenure, const struct ledger_epoch *epoch);
// Raises the promised epoch to one that a peer reported. A lower epoch is ignored.
void tenure_observe(struct tenure *tenure, const struct ledger_epoch *epoch);
// Cancels the promise to a node that was expelled, and skips an epoch number so that it is never reused.
void tenure_void(struct tenure *tenure);

#endif
