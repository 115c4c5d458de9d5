// inbox.h - what other nodes say, in datagrams and over links, handed to the room it concerns.
//
// Here is the list of all messages between nodes, and who takes each. This folder sees all rooms of the core;
// none of them sees it.
//
// Datagrams are opened (transport/peers.h): questions for a session are answered, packets go to gossip, and
// beacons to discovery_follow.h. Nothing else comes by datagram.
//
// Over links come handshakes, then messages. Who calls proves which node it is, with the records that say so
// for a node that never heard of it. Somebody with a token is left to the door (intake/door.h), and who was
// expelled is told why (expelled.h).
//
// Backpressure: some questions of a few bytes have answers of megabytes. So no more is answered on a link
// than its peer reads: once LIMIT_STREAM_BURST_SIZE was said, further questions wait, in order, until all of
// it has gone out (EVENT_STREAM_DRAINED). Who asks on and on without reading is cut off. News are taken at
// any time, or two nodes that send each other much would wait for each other.
#ifndef NODE_CORE_INBOX_INBOX_H
#define NODE_CORE_INBOX_INBOX_H

#include "proto/bytes.h"

struct address;
struct core;

enum {
    INBOX_WAITING_SIZE_MAX = 256 * 1024, // bytes of waiting questions of one link
};

void inbox_datagram(struct core *core, const struct address *from, struct bytes packet);
// A connection stands: `accepted` from there, or one that this node had opened.
void inbox_opened(struct core *core, uint64_t id, const struct address *peer, bool accepted);
// Of a connection, or of a detour. The link may be gone afterwards.
void inbox_bytes(struct core *core, uint64_t id, struct bytes data);
// In each step: answers the questions that need not wait any more.
void inbox_serve(struct core *core);

#endif
