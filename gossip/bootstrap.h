// bootstrap.h - bootstrap of a large fleet: nodes that start together first contact a few introducers.
//
// After a power cut, every node would otherwise ping all others and gossip every alive claim, which is
// quadratic work. Instead a starting node contacts one introducer, chosen among the live members with the
// lowest ids, and two more if that one does not answer. Introducers learn from the pings which nodes are up,
// exchange that with three other introducers, and hand out member lists with contact times by anti-entropy
// (node/core/transport/table_sync.h). Claims learned this way are not gossiped. A newly joined node knows
// only its inviter and uses that. Seeds play the same role in Cassandra.
//
// Introducers have no authority, and unresponsive ones are skipped. Normal gossip resumes when all members
// have been heard from or the bootstrap period ends. A node that restarts alone resumes after a moment and
// probes the remaining members itself.
#ifndef GOSSIP_BOOTSTRAP_H
#define GOSSIP_BOOTSTRAP_H

#include "gossip/members.h"

struct gossip;

enum {
    BOOTSTRAP_COUNT = 3,          // introducers per node
    BOOTSTRAP_CLIENT_COUNT = 32,  // members per introducer
    BOOTSTRAP_INVITER_MAX = 120,  // up to this fleet size an inviter can keep a stream to every node
    BOOTSTRAP_FLEET_MIN = 16,     // smaller fleets do not use introducers
    BOOTSTRAP_MASS_ONE_IN = 10,   // a mass start is assumed once 1 in this many members has started
    BOOTSTRAP_QUIET_MS = 1500,    // a mass start is over when no member has started for this long
    BOOTSTRAP_STARTUP_MS = 20000, // maximum length of the bootstrap period
    // The times below apply to fleets of this size or more, and are scaled down for smaller ones.
    BOOTSTRAP_MEMBER_MAX = 200,
    BOOTSTRAP_GRACE_MS = 2000, // extra wait after the first member list or the end of a mass start
    BOOTSTRAP_RETRY_MS = 400,  // interval between requests to an introducer for its member list
    BOOTSTRAP_LAG_MS = 200,    // event loop lag (gossip/probe.h) assumed while all nodes verify records
};

// Returns true during a node's first BOOTSTRAP_STARTUP_MS in a large fleet. In this period, members accept
// older second-hand acks as proof of life.
bool bootstrap_is_startup(const struct gossip *gossip);
// Returns how much longer this node contacts only its introducers, or 0 if bootstrap is over.
uint64_t bootstrap_left_ms(const struct gossip *gossip);
// Returns this node's introducer `number` (below BOOTSTRAP_COUNT). They are neighbours in the ring of all
// introducers, starting at a position derived from the node id. The result may repeat or be this node.
struct members_node *bootstrap_introducer(const struct gossip *gossip, size_t number);
bool bootstrap_is_introducer(const struct gossip *gossip, const struct members_node *node);
// Records that a peer sent its member list.
void bootstrap_listed(struct gossip *gossip, const struct node_id *sender);
void bootstrap_tick(struct gossip *gossip);
uint64_t bootstrap_deadline_ms(const struct gossip *gossip);

#endif
