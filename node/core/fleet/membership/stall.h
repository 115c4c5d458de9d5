// stall.h - stalls: this node answers probes but cannot do its work, and says so.
//
// The failure detector keeps such a node alive, so it would keep the jobs that it ranks first for. Instead it
// announces the stall in its alive record, and all nodes rank it behind the other eligible ones
// (job/owner_ranking.h). It still owns the jobs that no other node may run. Only the node's own signature
// announces a stall (rule 11), so all nodes agree, and no member can accuse another one.
//
//            a symptom                     symptom gone                   hold time passed
//   NONE -----------------> STARVED,   -----------------> RECOVERING ------------------------> NONE
//                           RUNNER, DISK, NO_LINKS <-----------'  a symptom
//
// The hold time doubles with each relapse, so that jobs do not move back and forth. This matters most for
// symptoms that show only while the node has work. handlers/stall_detection.h looks for the symptoms.
// Source: local health awareness in Dadgar et al., Lifeguard (2018); flap damping as in RFC 2439.
#ifndef NODE_CORE_FLEET_MEMBERSHIP_STALL_H
#define NODE_CORE_FLEET_MEMBERSHIP_STALL_H

#include "proto/peer/message.h"
#include "proto/reason/reason.h"
#include "proto/record/member_records.h"

struct fleet;

enum {
    STALL_HOLD_MS = 20 * 1000, // time without symptoms before the first stall ends
    // Upper bound on the hold time. A stall within this time of the previous one counts as a relapse.
    STALL_HOLD_MS_MAX = 16 * 60 * 1000,
};

struct stall { // all times are monotonic
    enum member_stall state;
    uint64_t symptom_ms;   // when a symptom was last seen
    uint64_t hold_ms;      // hold time of the current or last stall, or 0 if there was none
    uint64_t recovered_ms; // when the last stall ended
    // Time of the first request that was sent over a link since any message arrived over one, or 0 if none
    uint64_t request_ms;
    // No live peer answers over a link. Unlike MEMBER_STALL_NO_LINKS, this is also set if there is only one.
    bool has_no_links;
};

// Advances this node's state and announces any change. `symptom` is MEMBER_STALL_NONE if there is none now.
void stall_update(struct fleet *fleet, enum member_stall symptom);
// Records that a message should now arrive over some link.
void stall_expect_message(struct fleet *fleet);
// These two record that a message was passed to a link, and that one arrived over a link.
void stall_on_sent(struct fleet *fleet, enum message_type type);
void stall_on_received(struct fleet *fleet);

// Returns the state that a node, which may be this one, announces.
enum member_stall stall_of(const struct fleet *fleet, const struct node_id *id);
// Returns true if the node announces a symptom, as opposed to being healthy or recovering.
bool stall_is_active(const struct fleet *fleet, const struct node_id *id);
// Returns the cause of a stall as a reason. `state` must not be MEMBER_STALL_NONE.
struct reason stall_explain(enum member_stall state);

#endif
