// links.h - encrypted connections to other nodes, opened when there is something to say.
//
// One link per node is enough; of several the one that was heard last is used. A message to a node
// without a link waits in the new one until the handshake is over. What waits or was sent when a link
// breaks is lost: whoever needs an answer asks again, or is told (inbox/links_lost.h). A link that says
// nothing for a while is closed. Who is at the other end is proved by the datagram key that the keys
// record of that very node names; a caller says and signs which node it is, and sends its records along
// (proto/caller.h). What comes in over links is handled by inbox/inbox.h.
//
// A detour is a link to a node that cannot be reached but by way of a third, which relays it:
//
//   A ---- direct link ----> C ---- direct link ----> B       the wire between A and B is missing
//   A ======= DETOUR {to B, from A, channel, bytes} ====> B   a link of its own, with a handshake of its own
//
// The bytes of a link (proto/stream.h) travel inside messages to a member that both hear, so who is at the
// other end is proved as on any link, and the one between reads, changes and invents nothing. It passes on
// what the author itself hands over, one step far, to members it counts. Whatever is lost on the way breaks
// the link, as a closed connection would.
//
// A detour is tried where an answer is overdue that everybody waits for (ownership/takeover.h), each time by
// way of another member. Of several links to a node the one that was heard last is used, so the wire is taken
// again when it is back.
#ifndef NODE_CORE_TRANSPORT_LINKS_H
#define NODE_CORE_TRANSPORT_LINKS_H

#include "proto/address.h"
#include "proto/bytes.h"
#include "proto/ids.h"
#include "proto/message.h"
#include "proto/stream.h"

struct net;

enum {
    LINKS_IDLE_MS = 60 * 1000,
    LINKS_WAITING_BYTES_MAX = 4 * 1024 * 1024, // beyond it the link is given up
    LINKS_FLOOD_BYTES = 512 * 1024,
    LINKS_DETOUR_TRIES = 3,          // questions in vain before one goes another way
    LINKS_DETOUR_PATIENCE_MS = 3000, // one that was not heard for so long is not the way either
    LINKS_DETOUR_SILENT_MS = 10000,  // said into one without a word in return: it is given up
    LINKS_DETOUR_COUNT_MAX = 64,     // our own and accepted
};

struct link {
    uint64_t id; // of the stream, as effects and events name it
    struct stream stream;
    struct node_id node; // zero while an accepted one has not proved who it is
    struct address peer; // of an accepted one
    bool is_connected;   // the transport is
    bool is_open;        // the handshake is over
    bool is_accepted;
    bool is_from_member;     // of an accepted one: a member is at that address
    bool is_joining;         // somebody with a token, see intake/door.h
    bool is_closing;         // all is said: close when it is written
    bool is_heard;           // what it brought is being handled: nothing may enter its stream now
    struct record_id invite; // of a joining one
    uint64_t opened_ms, used_ms;
    uint64_t heard_ms;       // 0: never
    uint64_t unheard_ms;     // what was said first since then; 0: nothing
    struct node_id via, far; // of a detour: over whom, and to whom; else zero
    uint64_t channel;        // of a detour
    size_t unread_size;      // written since all of it had gone out, as far as we were told
    struct buffer requests;  // {type u8, size u32, body}*: see inbox/inbox.h
    struct buffer waiting;   // {type u8, size u32, body}*: until open
    unsigned topics;         // a bit for each that sync.c has asked about
    uint64_t asked_ms;       // when it last did about members
    size_t take_count;       // jobs that ownership/takeover.c has asked about and not heard of
    uint64_t taken_ms;       // when it last heard of one, or began to ask
    struct link *next_over;
};

struct links {
    struct link **items; // owned
    size_t count, capacity;
    struct link *over; // owned; a list of those given up in this step
    uint64_t next_id;  // of those we open: odd
};

void links_deinit(struct links *links);
// Between two steps. A link that was given up lives until then: who handles a message of it reads on in its
// memory.
void links_sweep(struct links *links);
void links_tick(struct net *net); // each second: gives up those that are idle, or came to nothing

// --- to a node ---

// Opens a link where there is none. False when the node's address or key is not known here, or too much
// waits: nothing was sent.
bool links_send(struct net *net, const struct node_id *node, enum message_type type, struct bytes body);
// The same over a connection of its own, never by way of a third.
bool links_send_direct(struct net *net, const struct node_id *node, enum message_type type,
                       struct bytes body);
// Unless a link to the node is open: opens one to this address, where it may be now.
void links_call(struct net *net, const struct node_id *node, const struct address *address);
bool links_is_open(const struct net *net, const struct node_id *node); // the handshake of one is over
// Of several the one that is used; it may still be opening. NULL: there is none.
struct link *links_find_node(const struct net *net, const struct node_id *node);
size_t links_unread_size(const struct net *net, const struct node_id *node); // of what was said to it
// LINKS_FLOOD_BYTES have not gone out to it. What can wait does, until its link opens or is drained: a few
// megabytes would break it.
bool links_is_flooded(const struct net *net, const struct node_id *node);

// --- one link ---

struct link *links_find(const struct net *net, uint64_t id); // NULL: closed meanwhile
// A link for the stream of this number. `initiator`: this node opened it.
struct link *links_add(struct net *net, uint64_t id, bool initiator);
void links_write(struct net *net, struct link *link);   // what its stream wants to say
void links_give_up(struct net *net, struct link *link); // closes it; safe while it is heard
void links_forget(struct net *net, struct link *link);  // the same of one whose stream is closed already
void links_drained(struct net *net, uint64_t id);       // all that was written has gone out
// So much was written that the peer has to read first. Over a detour that counts on the link it goes by.
bool links_is_full(const struct net *net, const struct link *link);
void links_enqueue(struct buffer *queue, uint8_t type, struct bytes body); // to `requests` or `waiting`

// --- by way of a third ---

bool links_is_detour(const struct link *link);
size_t links_count_detours(const struct net *net); // our own and accepted
// Opens one to the node by way of some other member, unless one is being tried or there are too many.
void links_try_detour(struct net *net, const struct node_id *node);
// A link by way of a third, in the shape of this one: `node` where we call, `far`, `via`, `channel` where it
// was accepted, `is_accepted`.
struct link *links_detour(struct net *net, const struct link *shape);

#endif
