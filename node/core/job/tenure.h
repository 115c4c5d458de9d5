// tenure.h - whose a job is, as this node holds it, and what it has promised: changed by these moves alone.
//
//                 tenure_take                  tenure_complete
//   NOT_MINE ---------------------> TAKING ------------------> OWNER        tenure_own_each: at once
//      ^                              |                          |
//      '--------- tenure_end ---------+--------------------------'
//
// An epoch is a number and the node that took it; the higher one counts (fencing). `promised` is the highest
// that this node took or answered: nothing lower is answered or started any more, so it never falls while the
// job lives. What makes a move right is for ownership/takeover.h to say.
#ifndef NODE_CORE_JOB_TENURE_H
#define NODE_CORE_JOB_TENURE_H

#include "proto/ledger.h"

enum tenure_role {
    TENURE_NOT_MINE,
    TENURE_TAKING, // asking the keepers: start nothing yet
    TENURE_OWNER,
};

struct tenure {
    enum tenure_role role;
    bool is_told;                 // NOT_MINE, and it carries out what the owner has handed over to it
    struct ledger_epoch epoch;    // of this node's own take
    struct ledger_epoch promised; // the highest seen; on disk before it is told to anybody
};

// A job begins to live here; `promised` may have been kept by the disk, else it is zero.
void tenure_begin(struct tenure *tenure, const struct ledger_epoch *promised);
void tenure_take(struct tenure *tenure, const struct node_id *self);
void tenure_complete(struct tenure *tenure); // all who matter have answered
// Of a job that each node sees to itself nobody is asked: an epoch above every earlier one, and above
// `least`.
void tenure_own_each(struct tenure *tenure, const struct node_id *self, uint64_t least);
void tenure_end(struct tenure *tenure);
void tenure_tell(struct tenure *tenure);            // by who was promised the job; until tenure_end
bool tenure_may_start(const struct tenure *tenure); // as the owner, or as told
// Another node has the job from now on. Not while it is being taken or owned here.
void tenure_promise(struct tenure *tenure, const struct ledger_epoch *epoch);
// Somebody knows of this epoch. A lower one changes nothing.
void tenure_hear(struct tenure *tenure, const struct ledger_epoch *epoch);
// Whoever was promised the job is expelled: it is promised to nobody, and the number is never used again.
void tenure_void(struct tenure *tenure);

#endif
