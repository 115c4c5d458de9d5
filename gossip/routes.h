// routes.h - how each member answers this node: by datagram, over a stream, or only through a relay.
//
// SWIM assumes that any node can reach any other. Firewalls, NAT and hub-and-spoke networks break that
// assumption for good, so the route that worked is remembered for each member, and later probes and rumors
// use it from the start. A route is given up after ROUTES_MISS_COUNT probes in a row were answered only in
// some other way, which packet loss rarely causes. Every probe still tries a datagram, so one direct ack
// restores the direct route.
//
// A member through which this node reaches others is one of its relays, and this node is then a dependent of
// that member. Relays and dependents forward every rumor to each other (gossip/packet_builder.h), because
// random gossip would rarely cross the few links that join the fleet.
//
// The route to a hidden member (gossip/monitors.h) need not be learned: it is a stream if one is open, and
// otherwise leads through a monitor.
//
// TCP repairs loss by retransmitting after 0.2, 0.6, 1.4, 3 and 6.2 s, so timeouts for members that are
// reached over streams follow the slowest recent ack instead of the mean round-trip time.
#ifndef GOSSIP_ROUTES_H
#define GOSSIP_ROUTES_H

#include "proto/base/ids.h"

struct members;
struct members_node;
struct random;

enum {
    ROUTES_MISS_COUNT = 3,
    // UDP is taken to be blocked at this node if streams deliver data this long after the last datagram.
    // The time is scaled up if probes are more than a second apart.
    ROUTES_NO_DATAGRAM_MS = 2000,
    ROUTES_LOSS_MS = 30000,     // how long the network counts as lossy after a lost packet
    ROUTES_RETRANSMIT_MS = 200, // an ack over a stream that takes this long was probably retransmitted
    ROUTES_STREAM_SAMPLE_COUNT =
        8, // until this many acks are measured, the delay is at least the initial one
    ROUTES_STREAM_INITIAL_MS = 400,
    ROUTES_STREAM_DELAY_MS_MAX = 2000,
    ROUTES_STREAM_HALF_LIFE_MS = 30000, // the slowest ack counts half as much after this time
};

enum routes_kind { ROUTES_DATAGRAM, ROUTES_STREAM, ROUTES_RELAY };

struct routes_member {
    uint8_t datagram_misses; // consecutive probes that were answered, but not by a direct datagram
    uint8_t stream_misses;   // consecutive probes that were answered only through a relay
    struct node_id relay;    // the member that last relayed an ack from this one, or zero
    struct node_id link_via; // the relay of the stream that last delivered data, or zero if it was direct
    bool has_link;           // a direct stream to the member is open
    bool is_relay;           // this node reaches some other member only through this one
    bool is_dependent;       // the member says that it reaches some other member only through this node
    uint64_t rumor_serial;   // serial number of the newest rumor that was forwarded to the member
};

struct routes {
    uint64_t datagram_ms, stream_ms;    // when a datagram and stream data last arrived from any member
    uint64_t slowest_ms, slowest_at_ms; // delay of the slowest recent ack over a stream, and when it came
    uint64_t loss_ms; // when a probe last succeeded only after a retry or a retransmission, or 0
    unsigned sample_count;
    struct node_id last_relay; // the member that last relayed an ack from any other, or zero
    bool has_relay;            // some member has `is_relay` set
};

enum routes_kind routes_kind_of(const struct members *members, const struct members_node *node);
// Returns true if probes of the member depend on a stream, to the member itself or to its relay.
bool routes_needs_stream(const struct members *members, const struct members_node *node);
// Returns the live member that last relayed an ack from `node`, or else from any member. Returns NULL if
// there is none.
const struct members_node *routes_find_relay(const struct members *members, const struct members_node *node);
// Returns true if `helper` can be asked to ping `target`: it is alive and, as far as is known, reached
// without a relay.
bool routes_can_help(const struct members *members, const struct members_node *helper,
                     const struct members_node *target);
// Picks up to `capacity` members to ping `target` on our behalf and returns how many: its last relay, then
// one of this node's other relays, then random members that have answered directly.
size_t routes_choose_helpers(const struct members *members, const struct members_node *target,
                             struct random *random, struct node_id *helpers, size_t capacity);

// Records that a probe of `node` was answered by route `kind`. `relay` is used for ROUTES_RELAY only. Returns
// true if the member's route is now in doubt, so that the probe should be repeated at once.
bool routes_answered(struct members *members, struct members_node *node, enum routes_kind kind,
                     const struct node_id *relay);
// Records an ack over a direct stream that came too late to decide a probe.
void routes_stream_works(struct members *members, struct members_node *node);
// Recomputes which members are this node's relays. Call after members have left or were removed.
void routes_recount(struct members *members);

// Returns true if a probe has needed a retry or a retransmission within ROUTES_LOSS_MS.
bool routes_is_lossy(const struct routes *routes, uint64_t now_ms);
// Records that an ack over a stream took `delay_ms`.
void routes_add_stream_delay(struct routes *routes, uint64_t delay_ms, uint64_t now_ms);
// Returns how long an ack over a stream may currently take, at most ROUTES_STREAM_DELAY_MS_MAX.
uint64_t routes_stream_delay_ms(const struct routes *routes, uint64_t now_ms);

#endif
