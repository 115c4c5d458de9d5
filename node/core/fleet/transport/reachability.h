// reachability.h - finds out whether this node can be dialled, and keeps it reachable if it cannot.
//
// The node asks a peer to dial it as a test, and the peer reports the result. It does so when a peer has
// needed it to dial back, and when it has a connection to a peer anyway but nobody has dialled it lately. If
// the test fails, the node is outbound-only. It then says so in its alive record, repeats the test with
// exponential backoff, and keeps links open to a few peers, its home relays, through which all others can
// reach it (relayed_links.h). The home relays of a slow node are its monitors (gossip/monitors.h).
//
// A test connection is closed once the handshake has proved the node's key, so another machine at the same
// private address does not pass. A peer dials only the address that it knows for the requester, at most once
// per second. A peer that lies about the result causes only keepalives, or a slower search.
//
// Source: the AutoNAT protocol of libp2p.
#ifndef NODE_CORE_FLEET_TRANSPORT_REACHABILITY_H
#define NODE_CORE_FLEET_TRANSPORT_REACHABILITY_H

#include "proto/base/ids.h"

struct link;
struct net;

enum {
    REACHABILITY_FIRST_MS = 3000,  // time after startup in which a peer will usually dial this node anyway
    REACHABILITY_RETRY_MS = 10000, // delay before a test is repeated; doubles after each failure
    REACHABILITY_RETRY_MS_MAX = 300 * 1000,
    REACHABILITY_SLOW_RETRY_MS = 3600 * 1000, // the delay after the second failure if either node is slow
    REACHABILITY_VALID_MS = 600 * 1000, // how long an inbound connection proves that this node can be dialled
    REACHABILITY_RELAY_COUNT = 3,
};

struct reachability {
    bool is_dialable;      // a peer has dialled this node, and none has failed to since
    bool is_awaited;       // `tester` has not reported the result yet
    struct node_id tester; // the peer to ask, or zero for any
    uint64_t dialed_ms;    // when a peer last dialled this node, or tried to in a test
    uint64_t test_ms;      // earliest time of the next test
    uint64_t delay_ms;     // current backoff
};

// Call when a direct link opens. `is_requested` says that the peer had asked this node to dial back.
void reachability_on_open(struct net *net, const struct link *link, bool is_requested);
void reachability_moved(struct net *net); // this node's addresses have changed
void reachability_on_request(struct net *net, const struct node_id *from);  // `from` asks to be tested
void reachability_on_test_closed(struct net *net, const struct link *link); // reports the result
void reachability_on_result(struct net *net, const struct node_id *from, bool has_passed);
// Starts a test if one is due, and opens and marks the links to the home relays. Returns true if it must be
// called again in a second.
bool reachability_review(struct net *net);

#endif
