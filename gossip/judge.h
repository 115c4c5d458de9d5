// judge.h - from silence to death and back: who is accused, of whom it is enough, and who is innocent.
//
// A failed probe of somebody who had answered before becomes a signed suspicion, told to everybody and
// to the accused, who refutes it with a new incarnation. Every node that knows of it runs the clock of
// gossip/suspicion.h; when it has run out the member is dead here. A failed probe of somebody never
// heard accuses nobody: after three of them the name counts as dead, quietly, until it answers.
// After a gap all of this begins anew: nobody is heard, no accusation is made before an answer.
#ifndef GOSSIP_JUDGE_H
#define GOSSIP_JUDGE_H

#include "gossip/members.h"
#include "gossip/probe.h"

struct gossip;

enum {
    JUDGE_SILENCES_MAX = 3,     // unanswered probes until a name counts as dead
    JUDGE_ISOLATED_COUNT = 3,   // probes in a row without any ack: we may be the one who is cut off
    JUDGE_CHECK_SPREAD_MS = 20, // per member: so much time to check all of them
    JUDGE_CHECK_SPREAD_MS_MAX = 10000,
    JUDGE_FRESH = 3,            // intervals: an ack that is no older is told on
    JUDGE_FRESH_RUSH = 10,      // while many start, all that is heard is late
    JUDGE_REFUTE_MS = 200,      // between two refutations
    JUDGE_UNREAD_MS = 250,      // after a gap: what is read now may have lain here since before
    JUDGE_LARGE_LOSSES_MAX = 3, // large pings that only a small one after them was answered for
};

#define JUDGE_NARROW_MS    (UINT64_C(600) * 1000)  // small packets only; then a large one is tried again
#define JUDGE_LONG_DEAD_MS (UINT64_C(3600) * 1000) // tried ten times less from here on

struct judge_ack { // an ack to me
    struct probe_success ping;
    int64_t peer_wall_ms;
    bool is_doubted; // by whose clock it is
};

void judge_start(struct gossip *gossip);
// How long whoever is not heard yet may take to answer, before nobody waits for it any more.
uint64_t judge_patience_ms(const struct gossip *gossip);
// Sets the clock of a member whose state or claims changed.
void judge_review(struct gossip *gossip, struct members_node *node);
// To be checked now instead of when its turn comes; `at`: there, NULL: where it is best known.
void judge_check(struct gossip *gossip, struct members_node *node, const struct address *at);
void judge_acked(struct gossip *gossip, struct members_node *node, const struct judge_ack *ack);
// An ack over a stream to a ping that left at sent_ms: it lives, but nothing is known of where and how fast
// its datagrams are.
void judge_stream_acked(struct gossip *gossip, struct members_node *node, uint64_t sent_ms);
// It sent something of its own accord, for this process of ours: so it was answered since our start or the
// last gap, and is there. That spares the fleet half of all pings when everybody starts at once.
void judge_spoke(struct gossip *gossip, struct members_node *node);
// How old an ack may be that somebody else is told of.
uint64_t judge_fresh_ms(const struct gossip *gossip);
// `from`, who counts if it was heard, knows of an ack `age_ms` ago.
void judge_vouched(struct gossip *gossip, struct members_node *node, const struct node_id *from,
                   uint64_t age_ms);
// Has our word against it signed.
void judge_sign_suspicion(struct gossip *gossip, const struct members_node *node);
// Takes what the action owns.
void judge_failed(struct gossip *gossip, struct probe_action *action);
// Somebody says that we are suspect.
void judge_refute(struct gossip *gossip, const struct node_id *teller);
// What is due at this time.
void judge_tick(struct gossip *gossip);
uint64_t judge_deadline_ms(const struct gossip *gossip);
void judge_late(struct gossip *gossip);
void judge_moved(struct gossip *gossip);
void judge_gap(struct gossip *gossip);

#endif
