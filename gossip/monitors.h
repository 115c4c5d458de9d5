// monitors.h - failure detection for slow members, whose profile is not lan (proto/record/profile.h).
//
// In SWIM every node probes every other, so a slow node among fast ones would be probed once a second. Slow
// members are therefore left out of the regular round (gossip/probe.h). Instead each member has up to two
// monitors, which take turns to probe it once per interval of the slower of the two nodes, and forward every
// rumor to it. A slow node's traffic then does not grow with the fleet.
//
// The monitors are the member's next successors in id order among the most suitable peers: those that can be
// dialled, and of these the fastest. Nodes with the same member list choose the same monitors. Turns are
// counted in wall time; if the monitors' clocks differ, their probes are just spaced less evenly.
//
// A slow member that is outbound-only is hidden: its NAT forgets UDP flows between two probes. It keeps links
// to its monitors, which probe it over these links and relay for all other nodes (gossip/routes.h).
//
// A member that is hidden, or slower than the most suitable peers, is a leaf. It does no work for others
// unless it is the only path: it is left out of random gossip and is no helper for indirect probes.
//
// Source: the ring of observers in Suresh et al., "Stable and Consistent Membership at Scale with Rapid"
// (USENIX ATC 2018), section 4.1.
#ifndef GOSSIP_MONITORS_H
#define GOSSIP_MONITORS_H

#include "proto/base/ids.h"
#include "proto/record/profile.h"

struct gossip;
struct members;
struct members_node;

enum {
    MONITORS_COUNT = 2,
    // This long after the job table has changed, a monitor probes its members, which reveals a lost rumor.
    MONITORS_COMPARE_MS = 2000,
};

struct monitors_member {
    struct node_id ids[MONITORS_COUNT];
    size_t count;     // 0 in a fleet without slow members
    uint64_t turn_ms; // when this node probes the member next, or 0 if it does not monitor it
};

struct monitors {
    enum profile profile;         // this node's
    enum profile fastest;         // the profile of the most suitable peers, which may include this node
    enum profile fastest_other;   // the fastest profile of any other live member
    size_t leaf_count;            // live members that are leaves
    size_t monitored_count;       // members that this node monitors
    uint64_t turn_ms, compare_ms; // the earliest turn, and the next probe of all those members; 0 for none
};

// Returns the slower of the member's profile and this node's, which sets the pace between the two.
enum profile monitors_pace(const struct members *members, const struct members_node *node);
bool monitors_is_hidden(const struct members_node *node);
bool monitors_is_leaf(const struct members *members, const struct members_node *node);
bool monitors_include(const struct members_node *node, const struct node_id *id); // `id` monitors `node`
// Returns how many probes this node sends and answers in a day while nothing fails.
uint64_t monitors_probes_per_day(const struct members *members);

// Makes the home of an attached worker its only monitor.
void monitors_follow_home(struct members_node *node);
// Chooses the monitors of all members, in linear time. Call after the member list has changed.
void monitors_choose(struct gossip *gossip);
void monitors_on_table_change(struct gossip *gossip);
void monitors_tick(struct gossip *gossip); // starts the probes that are due
uint64_t monitors_deadline_ms(const struct monitors *monitors);

#endif
