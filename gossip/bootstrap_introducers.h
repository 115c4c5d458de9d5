// bootstrap_introducers.h - bootstrap of a large fleet: nodes that start together first contact a few
// introducers.
//
// After a power cut, every node would otherwise ping all others and gossip every alive claim, which is
// quadratic work. Instead a starting node contacts one introducer, chosen among the live members with the
// lowest ids, and two more if that one does not answer. Introducers learn from the pings which nodes are up,
// exchange that with three other introducers, and hand out member lists with contact times by anti-entropy
// (node/core/fleet/transport/table_sync.h). Claims learned this way are not gossiped. A newly joined node
// knows only its inviter and uses that. Seeds play the same role in Cassandra.
//
// Introducers have no authority, and unresponsive ones are skipped. Normal gossip resumes when all members
// have been heard from or the bootstrap period ends. A node that restarts alone resumes after a moment and
// probes the remaining members itself.
#ifndef GOSSIP_BOOTSTRAP_INTRODUCERS_H
#define GOSSIP_BOOTSTRAP_INTRODUCERS_H

#include "gossip/members.h"

struct gossip;

enum {
    BOOTSTRAP_COUNT = 3,         // introducers per node
    BOOTSTRAP_CLIENT_COUNT = 32, // members per introducer
    // Largest fleet in which an inviting node can stay connected to every other node
    BOOTSTRAP_INVITER_MAX = 120,
    // Smaller fleets start without introducers (the few nodes that all others contact first).
    BOOTSTRAP_FLEET_MIN = 16,
    // The whole fleet is assumed to be starting at the same time once one in this many members has started.
    BOOTSTRAP_MASS_ONE_IN = 10,
    // A fleet-wide start is considered over when no member has started for this long.
    BOOTSTRAP_QUIET_MS = 1500,
    // Longest time for which the special startup rules apply, not counting time under overload
    BOOTSTRAP_STARTUP_MS = 20000,
    BOOTSTRAP_OVERLOAD_MS_MAX = 100000,
    // The times below apply to fleets of this size or more, and are scaled down for smaller ones.
    BOOTSTRAP_MEMBER_MAX = 200,
    // Extra time that a starting node waits before it contacts all members, counted from the first member
    // list that it receives or from the end of a fleet-wide start
    BOOTSTRAP_GRACE_MS = 2000,
    BOOTSTRAP_RETRY_MS = 400, // interval at which a starting node asks a peer for its member list
    // Event loop delay that is assumed at startup, when all nodes are busy verifying records. Probe timeouts
    // are extended accordingly (gossip/probe.h).
    BOOTSTRAP_LAG_MS = 200,
};

// Returns true during this node's first BOOTSTRAP_STARTUP_MS in a large fleet. In this period, a peer's
// report that it heard from a member counts as proof that the member is alive even if the contact is older
// than usual.
bool bootstrap_is_startup(const struct gossip *gossip);
// Returns how much longer this starting node contacts only its introducers (the few nodes that hand out
// member lists), or 0 if it may contact everyone.
uint64_t bootstrap_left_ms(const struct gossip *gossip);
// Returns one of the few nodes that this node asks for a member list at startup (its introducers). `number`
// selects which one and must be below BOOTSTRAP_COUNT. The fleet's introducers form a ring, and each node
// uses consecutive ones, starting at a position derived from its id. Different numbers may give the same
// node, or this node itself.
struct members_node *bootstrap_introducer(const struct gossip *gossip, size_t number);
bool bootstrap_is_introducer(const struct gossip *gossip, const struct members_node *node);
// Records that a peer sent its member list.
void bootstrap_listed(struct gossip *gossip, const struct node_id *sender);
void bootstrap_tick(struct gossip *gossip);
uint64_t bootstrap_deadline_ms(const struct gossip *gossip);

#endif
