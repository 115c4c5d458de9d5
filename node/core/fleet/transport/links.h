// links.h - links: encrypted connections to other nodes, opened on demand.
//
// A message to a node without a working link is queued while a path to the node is searched (paths.h), so
// senders need not know whether it is dialled, dials back or is reached through a relay. Messages on a link
// that breaks are lost; senders retry or are notified (handlers/link_loss.h). Dead and idle links are closed
// (link_monitor.h). A peer is authenticated by the datagram key in its keys record; the caller signs its
// identity and sends its records along (proto/peer/link_hello.h). Incoming messages are handled by
// handlers/peer_input.h.
//
// Of several links to a node, a direct one is preferred to a relayed one, and then the one that last received
// data. A relayed link stays in use until its messages have arrived, so that newer ones do not overtake them.
#ifndef NODE_CORE_FLEET_TRANSPORT_LINKS_H
#define NODE_CORE_FLEET_TRANSPORT_LINKS_H

#include "node/core/fleet/state/timer_queue.h"
#include "node/core/fleet/transport/link_table.h"
#include "proto/base/address.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/peer/message.h"
#include "proto/transport/encrypted_stream.h"

struct net;

enum {
    LINKS_IDLE_MS = 60 * 1000,
    LINKS_SLOW_IDLE_MS = 150 * 1000, // if either end is slow; longer than any keepalive interval
    LINKS_PROBE_DIAL_COUNT_MAX = BOUND(16, 2),
    LINKS_FLOOD_BYTES = 512 * 1024,
    LINKS_WORKER_TAG = 1, // first byte of the tag in a worker's handshake, which lets peers go first
};

enum link_errand { // the second byte of the tag in a handshake
    LINK_MESSAGES,
    LINK_IDENTIFY, // the caller only asks which node this is (discovery.h)
    LINK_RECALL,   // the caller only delivers its authority log (handlers/recall.h)
};

struct link {
    struct link_place place; // must be the first member
    struct timeout timer;    // its next ping, stall or expiry (link_monitor.h)
    uint64_t id;             // stream id used in effects and events
    struct stream stream;
    struct node_id node;   // zero until an inbound link is authenticated, and for links_identify()
    struct address peer;   // remote address of an inbound link
    struct address dialed; // remote address of a direct, outbound link
    bool is_connected;     // the underlying transport is connected
    bool is_open;          // the handshake has completed
    bool is_inbound;
    bool is_joining;  // the peer is joining with an invite token (join/join_server.h)
    bool is_outdated; // the joining peer's version is below the fleet's minimum
    bool is_closing;  // close once all output is written
    bool is_reading;  // input is being handled; no more may be fed into the stream now
    bool is_paused;   // its input waits for the worker's share of time (handlers/peer_input.h)
    bool is_stalled;  // a ping is overdue (link_monitor.h)
    bool is_kept;     // the link is needed while it is idle, and gets keepalives
    bool is_shared;   // the link has carried something else than queries of this node and their replies
    bool is_test, has_passed; // the link only tests whether the node can be dialled (reachability.h)
    enum link_errand errand;
    struct node_id payer; // the caller of LINK_RECALL if it is a worker or expelled, otherwise zero
    size_t proof_size;    // bytes that have arrived for LINK_IDENTIFY or LINK_RECALL
    size_t refused_count; // entries of LINK_RECALL that the log did not take
    uint64_t opened_ms, used_ms;
    uint64_t received_ms;    // time of the last received data, or 0 if none
    uint64_t message_ms;     // time of the last message in either direction, not counting keepalives
    uint64_t record_ms;      // time of the last MESSAGE_STORE received, or 0
    uint64_t ping_due_ms;    // when to ping unless data arrives first, or 0
    uint64_t ping_ms;        // time of the unanswered ping, or 0
    size_t pinged_size;      // `unread_size` at the time of that ping
    struct node_id via, far; // for a relayed link: the relay and the destination; otherwise zero
    uint64_t channel;        // identifies a relayed link in the messages that carry it
    // Bytes written since the link's send queue was last empty; for a relayed link, bytes not yet confirmed
    size_t unread_size;
    struct buffer requests; // deferred requests as {type u8, size u32, body}* (handlers/peer_input.h)
    struct buffer replies;  // owned; see links_send_reply(). Each is size u32 | body
    unsigned topics; // bit mask of the enum sync_topic values that table_sync.c has requested over this link
    uint64_t queried_ms;   // time of the last request for the member list
    size_t takeover_count; // unanswered takeover requests (ownership/takeover.c)
    // Time of the last takeover reply on this link, or of the first request in a new series
    uint64_t takeover_ms;
    struct link *next_closed;
};

void links_deinit(struct links *links);
// Frees the closed links. Call only between events, because a message handler may still read a closed link's
// buffers.
void links_sweep(struct links *links);

// --- sending to a node ---

// Sends a message, opening a link if needed. Returns false, without sending, if the node's address or key is
// unknown or too much data is queued.
bool links_send(struct net *net, const struct node_id *node, enum message_type type, struct bytes body);
// Like links_send(), for a message that lists one record.
bool links_send_record(struct net *net, const struct node_id *node, enum message_type type,
                       struct bytes envelope);
// Returns false if this node or `node` is a worker that may not send or get this type of message
// (membership/worker_rules.h). links_send() fails for such a message.
bool links_may_send(const struct net *net, const struct node_id *node, enum message_type type);
// Like links_send(), but never sends through a relay node.
bool links_send_direct(struct net *net, const struct node_id *node, enum message_type type,
                       struct bytes body);
// Sends a gossip packet over a link. In a large fleet, where a partition fails hundreds of probes at once,
// this searches for no new relay, and dials only while fewer than LINKS_PROBE_DIAL_COUNT_MAX dials are in
// progress.
void links_send_probe(struct net *net, const struct node_id *node, struct bytes packet);
// Opens a link to the node at `address`, unless a link to it is already open.
void links_connect(struct net *net, const struct node_id *node, const struct address *address);
// Dials `address` only to learn which node listens there (discovery.h). Such a link never opens.
void links_identify(struct net *net, const struct address *address);
bool links_is_open(const struct net *net, const struct node_id *node); // true if a handshake has completed
// Returns the link that is used for the node, which may still be connecting, or NULL if there is none.
struct link *links_find_node(const struct net *net, const struct node_id *node);
// Returns the open link that is used for the node, or NULL. With `is_direct`, relayed links are ignored.
struct link *links_find_open(const struct net *net, const struct node_id *node, bool is_direct);
// Like links_find_open(), but also returns NULL if that link is stalled.
struct link *links_find_working(const struct net *net, const struct node_id *node, bool is_direct);
// Returns the number of bytes written to the node's link since its send queue was last empty.
size_t links_unread_size(const struct net *net, const struct node_id *node);
// Returns true if at least LINKS_FLOOD_BYTES are waiting to be sent to the node. Callers should then postpone
// messages that are not urgent, because a link with a backlog of a few megabytes is closed.
bool links_is_congested(const struct net *net, const struct node_id *node);

// --- one link ---

struct link *links_find(const struct net *net, uint64_t id); // NULL if the link was closed
// Creates a link for stream `id`. `initiator` is true if this node opened the stream.
struct link *links_add(struct net *net, uint64_t id, bool initiator);
// Marks the link as open. `node` is its other end, or zero for a joining node.
void links_set_open(struct net *net, struct link *link, const struct node_id *node);
void links_touch(struct net *net, struct link *link); // records that the link is in use
// Gets the address at which the node is dialled. Returns false if its address or key is unknown.
bool links_address(const struct net *net, const struct node_id *node, struct address *ret_address);
struct link *links_dial(struct net *net, const struct node_id *node); // NULL if links_address() fails
// Dials `node` for LINK_RECALL. Does nothing without an address, or if too many tests are in progress.
void links_recall(struct net *net, const struct node_id *node);
// Dials only to see whether `node` answers. Does nothing if too many tests are in progress.
void links_test(struct net *net, const struct node_id *node, const struct address *address);

static inline bool links_is_relayed(const struct link *link)
{
    return !node_id_is_zero(&link->via);
}

// Returns true for a direct, outbound link that is not open yet.
static inline bool links_is_dialing(const struct link *link)
{
    return !link->is_open && !link->is_inbound && !links_is_relayed(link);
}

size_t links_dial_count(const struct net *net); // the number of such links
// Sends a message on this link, which must be open.
void links_send_on(struct net *net, struct link *link, enum message_type type, struct bytes body);
void links_write(struct net *net, struct link *link); // sends the stream's pending output
// Closes the link. Safe to call while one of the link's messages is being handled.
void links_close(struct net *net, struct link *link);
void links_forget(struct net *net, struct link *link); // removes a link whose stream is closed
void links_drained(struct net *net, uint64_t id); // Records that all data written to link `id` has been sent.
// Returns true if writing should pause until the peer has read more. For a relayed link, also checks the link
// to the relay.
bool links_is_full(const struct net *net, const struct link *link);
// Appends a message to a link's queue
void links_enqueue(struct buffer *queue, uint8_t type, struct bytes body);

// Shared only by links.c and relayed_links.c.
uint64_t links_next_id(struct net *net);

// Returns whether this node may dial `node` now. May close one other link for it (socket_budget.h).
bool links_reserve_socket(struct net *net, const struct node_id *node);
// Closes another link if the inbound `link`, which has just opened, exceeds the budget.
void links_enforce_budget(struct net *net, const struct link *link);

// Sends a MESSAGE_REPLY, or keeps it with the link while that is congested: the tasks of one run can exceed
// what a socket may buffer.
void links_send_reply(struct net *net, const struct node_id *node, struct bytes body);
void links_flush_replies(struct net *net, struct link *link); // sends as many of those as fit now

// Like links_send(), for a message that `encode(message, buffer)` has yet to encode. A failure is ignored.
#define LINKS_SEND(net, node, type, encode, message)                                                         \
    do {                                                                                                     \
        CLEANUP(buffer_deinit) struct buffer encoded_ = {0};                                                 \
        encode(message, &encoded_);                                                                          \
        (void)links_send(net, node, type, buffer_view(&encoded_));                                           \
    } while (0)

#endif
