// paths.h - finds a working path to a node, and queues messages until there is one.
//
// links_send() queues a message if the node has no working link. While messages are queued, three ways are
// raced with staggered starts, and the first link that opens gets the whole queue:
//
//   0 ms     dial       connect to the node
//   250 ms   dial back  ask the node by datagram to connect to us, which passes a firewall or NAT on its side
//   500 ms   relay      open links through other nodes (relayed_links.h), a few more in every round
//
// A way that is known to be needed starts at once: the relay that links or probes used last, or the dial-back
// for a node that announces that it is outbound-only (reachability.h). An offline node is only dialled, so
// that it causes no other traffic.
//
// A dial is postponed while this node has no free socket, and repeated with random exponential backoff if the
// other node is busy (socket_budget.h). The other ways wait meanwhile, since they would only add to the
// load.
//
// Both ends of a relayed link dial each other, at once and then with exponential backoff. A relayed link is
// therefore also a request to dial back, and a direct link takes over as soon as one is possible.
//
// Source of the staggered race: RFC 8305 (Happy Eyeballs). Dial-back and relays follow RFC 5128, section 3.
#ifndef NODE_CORE_FLEET_TRANSPORT_PATHS_H
#define NODE_CORE_FLEET_TRANSPORT_PATHS_H

#include "node/core/fleet/state/timer_queue.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/peer/message.h"

struct control_member;
struct link;
struct net;

enum {
    PATHS_STAGGER_MS = 250,      // delay between the starts of two ways
    PATHS_SLOW_STAGGER_MS = 750, // the same if either node has a slow profile
    PATHS_ROUND_MS = 1000,       // interval between the later rounds of a search
    PATHS_QUEUE_MS = 5000,       // a message that finds no link for this long is dropped; its sender retries
    PATHS_QUEUE_SIZE_MAX = 4 * 1024 * 1024, // bytes per node; a larger queue is dropped
    PATHS_PAUSE_MS = 15000,   // searches that are less than this apart count as one period of unreachability
    PATHS_REDIAL_MS = 5000,   // first delay before a node that is reached through a relay is dialled again
    PATHS_BUSY_COUNT_MAX = 4, // backoffs in a row, after which a node no longer counts as merely busy
    PATHS_WORKER_BUSY_COUNT_MAX = 8, // the same on a worker, which may be one of thousands
    PATHS_BUSY_MS_MAX = 16000,
    PATHS_REDIAL_MS_MAX = 120 * 1000,
    PATHS_REDIAL_COUNT_MAX = BOUND(16, 2), // such dials wait while this many connections are being opened
};

struct paths_message {
    enum message_type type;
    bool is_direct; // must not be sent through a relay
    uint64_t queued_ms;
    struct buffer body; // owned
};

struct paths_call { // see scheduler/roll_call.h
    uint64_t began_ms, until_ms;
    uint64_t answer_ms; // first pong or new link since `began_ms`, or 0
};

struct path { // what this node knows about reaching one other node; times are monotonic, and 0 means never
    struct node_id node;         // must be the first member
    struct paths_message *queue; // owned; oldest first
    size_t count, capacity, queued_size;
    unsigned round;          // number of the search's next round
    bool is_postponed;       // the search starts over with a dial in that round
    uint8_t busy_count;      // dials that the node has hung up on since a link last opened
    uint64_t busy_until_ms;  // end of the backoff after the last of them
    uint64_t round_ms;       // when the next round is due
    struct timeout timer;    // for that round
    uint64_t tried_ms;       // time of the last round
    uint64_t unreachable_ms; // start of the searches that have all failed
    size_t relay_cursor;     // position in the ranking of the next relay to try
    struct node_id via;      // relay of the last link that opened, or zero if that link was direct
    uint64_t dialed_ms;
    uint64_t failed_ms;    // when a dial last failed; reset when a direct link opens
    uint64_t requested_ms; // when the node last asked us to dial back
    uint64_t dialed_back_ms;
    struct paths_call call;
    uint64_t redial_ms, redial_delay_ms; // next dial while a relay is in use, and the backoff
    uint64_t tested_ms;                  // when we last dialled the node as a test (reachability.h)
    uint64_t heard_ms;                   // when a datagram last came from the node
};

struct paths {
    struct path **items; // owned; sorted by node id
    size_t count, capacity;
    struct node_id last_relay;   // the relay that worked most recently, for any node
    struct timeout review_timer; // see link_monitor_review_soon()
    uint64_t failing_until_ms;   // up to this time, paths_unreachable_ms() may be long for some live node
    uint64_t identify_ms;        // links_identify() dials nothing until then, because a seed was busy
};

void paths_deinit(struct paths *paths);
struct path *paths_find(const struct net *net, const struct node_id *node); // NULL if never used
struct path *paths_get(struct net *net, const struct node_id *node); // the node must be in the directory

// Returns the live node through which `node` is reached while it has no direct link: the relay of its last
// link, or else the one through which it answers probes. Returns zero if no relay is known to be needed.
struct node_id paths_known_relay(const struct net *net, const struct node_id *node);
// Returns for how long this node has been trying every path to `node` without success. Returns 0 if a link
// works, or if nothing has been sent to the node for PATHS_PAUSE_MS.
uint64_t paths_unreachable_ms(const struct net *net, const struct node_id *node);
// Sets the `path` and `via` fields of a row of the `members` command.
void paths_show(const struct net *net, struct control_member *member);

// Queues a message and starts a search if none is running. Returns false if the node's address or key is
// unknown, or if the queue overflowed.
bool paths_enqueue(struct net *net, const struct node_id *node, enum message_type type, struct bytes body,
                   bool is_direct);
// Searches for a link to the node unless it has a working one. With `is_direct`, no relay is used.
void paths_search(struct net *net, const struct node_id *node, bool is_direct);
void paths_flush(struct net *net, const struct node_id *node); // sends the messages that now have a link
// Drops the node's queue and its failed attempts. Call when the node has died or moved.
void paths_reset(struct net *net, const struct node_id *node);

void paths_on_open(struct net *net, struct link *link);               // the link has completed its handshake
void paths_on_closed(struct net *net, const struct link *link);       // the link was removed
void paths_on_answer(struct net *net, const struct node_id *node);    // call for each pong
void paths_on_dial_back(struct net *net, const struct node_id *from); // `from` asks this node to dial it

// Dials a node that is reached through a relay, if the backoff allows it.
void paths_redial(struct net *net, struct path *path);
// Returns true while the node must not be dialled, because it has turned this node away.
bool paths_is_busy(const struct net *net, const struct node_id *node);

#endif
