// links.h - links: encrypted connections to other nodes, opened on demand.
//
// A message to a node without a link opens one and is queued until the handshake completes. Messages on a
// link that breaks are lost; senders retry or are notified (handlers/link_loss.h). Idle links are closed. A
// peer is authenticated by the datagram key in its keys record; the caller signs its identity and sends its
// records along (proto/peer/link_hello.h). Incoming messages are handled by handlers/peer_input.h.
//
// A detour is a link relayed by a third node, for a peer that cannot be reached directly:
//
//   A ---- direct link ----> C ---- direct link ----> B       no route between A and B
//   A ======= DETOUR {to B, from A, channel, bytes} ====> B   a separate link with its own handshake
//
// The link's byte stream (proto/transport/encrypted_stream.h) is tunneled in messages through the relay. It
// is encrypted and authenticated end to end, so the relay cannot read or forge anything. A relay forwards for
// one hop only, from the original sender to a counted node. Any loss breaks the link, like a closed
// connection.
//
// A detour is tried, through a random relay, when a reply that blocks progress is overdue
// (ownership/takeover.h). Of several links to a node, the one that last received data is used, so the direct
// route takes over again when it recovers.
#ifndef NODE_CORE_TRANSPORT_LINKS_H
#define NODE_CORE_TRANSPORT_LINKS_H

#include "proto/base/address.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/peer/message.h"
#include "proto/transport/encrypted_stream.h"

struct net;

enum {
    LINKS_IDLE_MS = 60 * 1000,
    LINKS_WAITING_BYTES_MAX = 4 * 1024 * 1024, // a link that queues more than this is closed
    LINKS_FLOOD_BYTES = 512 * 1024,
    LINKS_DETOUR_TRIES = 3, // number of unanswered requests after which a link through a relay node is tried
    LINKS_DETOUR_RETRY_MS = 3000,   // another relay may be tried after this long without data
    LINKS_DETOUR_SILENT_MS = 10000, // a relayed link is closed if sent data gets no reply for this long
    LINKS_DETOUR_COUNT_MAX = 64,    // limit on relayed links, outbound and inbound together
};

struct link {
    uint64_t id; // stream id used in effects and events
    struct stream stream;
    struct node_id node; // zero until an inbound link is authenticated
    struct address peer; // remote address of an inbound link
    bool is_connected;   // the underlying transport is connected
    bool is_open;        // the handshake has completed
    bool is_inbound;
    bool is_from_member;     // the link is inbound and comes from the address of a known node
    bool is_joining;         // the peer is joining with an invite token (join/join_server.h)
    bool is_closing;         // close once all output is written
    bool is_reading;         // input is being handled; no more may be fed into the stream now
    struct record_id invite; // the invite that a joining peer uses
    uint64_t opened_ms, used_ms;
    uint64_t received_ms;    // time of the last received data, or 0 if none
    uint64_t unanswered_ms;  // time of the first send since data was last received, or 0 if none
    struct node_id via, far; // for a relayed link: the relay and the destination; otherwise zero
    uint64_t channel;        // identifies a relayed link in the messages that carry it
    size_t unread_size;      // bytes written since the link's send queue was last empty
    struct buffer requests;  // deferred requests as {type u8, size u32, body}* (handlers/peer_input.h)
    struct buffer waiting;   // messages queued until the link opens, in the same format as `requests`
    unsigned topics; // bit mask of the enum sync_topic values that table_sync.c has requested over this link
    uint64_t queried_ms;   // time of the last request for the member list
    size_t takeover_count; // unanswered takeover requests (ownership/takeover.c)
    // Time of the last takeover reply on this link, or of the first request in a new series
    uint64_t takeover_ms;
    struct link *next_closed;
};

struct links {
    struct link **items; // owned
    size_t count, capacity;
    struct link *closed; // owned; list of the links closed while handling the current event
    uint64_t next_id;    // last id assigned to an outbound link; these ids are odd
};

void links_deinit(struct links *links);
// Frees the closed links. Call only between events, because a message handler may still read a closed link's
// buffers.
void links_sweep(struct links *links);
void links_tick(struct net *net); // closes idle and stuck links; call once per second

// --- sending to a node ---

// Sends a message, opening a link if needed. Returns false, without sending, if the node's address or key is
// unknown or too much data is queued.
bool links_send(struct net *net, const struct node_id *node, enum message_type type, struct bytes body);
// Like links_send(), but never sends through a relay node.
bool links_send_direct(struct net *net, const struct node_id *node, enum message_type type,
                       struct bytes body);
// Opens a link to the node at `address`, unless a link to it is already open.
void links_connect(struct net *net, const struct node_id *node, const struct address *address);
bool links_is_open(const struct net *net, const struct node_id *node); // true if a handshake has completed
// Returns the link that is used for the node, which may still be connecting, or NULL if there is none.
struct link *links_find_node(const struct net *net, const struct node_id *node);
// Returns the number of bytes written to the node's link since its send queue was last empty.
size_t links_unread_size(const struct net *net, const struct node_id *node);
// Returns true if at least LINKS_FLOOD_BYTES are waiting to be sent to the node. Callers should then postpone
// messages that are not urgent, because a link with a backlog of a few megabytes is closed.
bool links_is_congested(const struct net *net, const struct node_id *node);

// --- one link ---

struct link *links_find(const struct net *net, uint64_t id); // NULL if the link was closed
// Creates a link for stream `id`. `initiator` is true if this node opened the stream.
struct link *links_add(struct net *net, uint64_t id, bool initiator);
void links_write(struct net *net, struct link *link); // sends the stream's pending output
// Closes the link. Safe to call while one of the link's messages is being handled.
void links_close(struct net *net, struct link *link);
void links_forget(struct net *net, struct link *link); // removes a link whose stream is closed
void links_drained(struct net *net, uint64_t id); // Records that all data written to link `id` has been sent.
// Returns true if writing should pause until the peer has read more. For a relayed link, checks the link to
// the relay.
bool links_is_full(const struct net *net, const struct link *link);
// Appends a message to a link's queue
void links_enqueue(struct buffer *queue, uint8_t type, struct bytes body);

// --- detours (relayed links) ---

bool links_is_detour(const struct link *link);
size_t links_count_detours(const struct net *net); // outbound and inbound
// Opens a link to the node through a random relay node, unless one is already being opened or there are too
// many.
void links_try_detour(struct net *net, const struct node_id *node);
// Creates a relayed link, copying `node`, `far`, `via`, `channel` and `is_inbound` from `shape`.
struct link *links_detour(struct net *net, const struct link *shape);

// Shared only by links.c and relayed_links.c.
uint64_t links_next_id(struct net *net);

#endif
