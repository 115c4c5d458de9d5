// introducer.h - how many that start at one moment find each other: all ask the same few first.
//
// After a power cut each of a hundred machines would ping all others and retell what each says of itself:
// work that grows with the square of their number, many times over. So while it starts, a node of a large
// fleet turns to one member alone, out of the first by id that live, and to two more if that is silent. Those
// learn from the pings who is there and tell it in lists (anti-entropy, node/core/transport/sync.h), with
// when each was heard, and each turns to three others of them; what was learnt so is not retold. Who starts
// for the first time knows its inviter only, and stays with it. Seeds do the same in Cassandra's gossip.
//
// They decide nothing and know nothing that others do not. Who is silent is passed over like anybody, and
// when all were heard, or the time is over, the node goes on as in a small fleet. So does one that starts
// alone, after a moment: it asks those of whom nobody has heard lately itself.
#ifndef GOSSIP_INTRODUCER_H
#define GOSSIP_INTRODUCER_H

#include "gossip/members.h"

struct gossip;

enum {
    INTRODUCER_COUNT = 3,         // that a node turns to
    INTRODUCER_CLIENT_COUNT = 32, // one introducer for so many members
    INTRODUCER_GUEST_MAX = 120,   // in a fleet of no more, an inviter has room for a stream from each
    INTRODUCER_FLEET_MIN = 16,    // fewer members ask each other
    INTRODUCER_MANY_PART = 10,    // when one in so many has begun, or became known, since we started,
    INTRODUCER_QUIET_MS = 1500,   // it goes on until none has for so long
    INTRODUCER_RUSH_MS = 20000,   // after the start: all this is over
    // Where so many start or more; of the times below fewer take their part.
    INTRODUCER_MEMBER_MAX = 200,
    INTRODUCER_WHILE_MS = 2000, // the others are left alone after the first list, and after the quiet
    INTRODUCER_AGAIN_MS = 400,  // between two questions to introducers, to hear of whoever came later
    INTRODUCER_LAG_MS = 200,    // all count as so late (gossip/probe.h): each has all others to verify
};

// This node of a large fleet has just started, and so may all others have: when each was last heard is told
// on for longer.
bool introducer_is_rush(const struct gossip *gossip);
// How long this node still turns to them alone; 0: it does not.
uint64_t introducer_left_ms(const struct gossip *gossip);
// One of this node's own, of INTRODUCER_COUNT: neighbours in a ring of all introducers, from a place that its
// id tells. Several may be the same one, or this node itself.
struct members_node *introducer_at(const struct gossip *gossip, size_t number);
bool introducer_is(const struct gossip *gossip, const struct members_node *node);
void introducer_listed(struct gossip *gossip, const struct node_id *teller); // it tells who is there
void introducer_tick(struct gossip *gossip);
uint64_t introducer_deadline_ms(const struct gossip *gossip);

#endif
