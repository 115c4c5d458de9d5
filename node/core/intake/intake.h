// intake.h - where every signed record enters, from the disk, a person or a peer, and what follows.
//
// One record: into the authority log, the directory or the table, which verify and judge it; then to
// the disk, to the runner (which verifies it again for itself), and to the jobs it changes (jobs_follow.h).
// Records of the ledger come in by ledger_receive.h, what members say of themselves by membership/fleet.h.
#ifndef NODE_CORE_INTAKE_INTAKE_H
#define NODE_CORE_INTAKE_INTAKE_H

#include "node/core/intake/past.h"
#include "node/core/intake/readout.h"
#include "node/core/self/intake_outcome.h"
#include "proto/bytes.h"

struct intake {
    struct self *self;
    struct fleet *fleet;
    struct net *net;
    struct jobs *jobs;
    struct ledger *ledger;
    struct answers *answers;
    struct causes *causes;
    struct runs *runs;
    struct schedule *schedule;
    struct takeovers *takeovers;
    struct past past;
    struct readout readout;
    struct ask_question *questions; // owned
    size_t question_count, question_capacity;
};

// 0: taken and new; else one of intake_outcome, and *ret_note says why.
int intake_record(struct intake *intake, struct bytes envelope, enum intake_origin origin,
                  struct intake_note *ret_note);
// Lets jobs, orders and the disk follow what changed. Called after a batch of records.
void intake_follow(struct intake *intake);
// Something new came in: perhaps it is what a record rests on that had to wait (transport/sync.h). Follows.
void intake_retry(struct intake *intake);

// One record about trust, nodes or jobs from a member; new ones are told on.
void intake_peer_record(struct intake *intake, const struct node_id *from, struct bytes envelope);
// Many of them: an answer, a repair, or what a member thinks this node lacks. False: malformed.
bool intake_peer_list(struct intake *intake, const struct node_id *from, struct bytes body);
// The records by which somebody who called proves who it is.
void intake_peer_introduction(struct intake *intake, struct bytes payload);

#endif
