// peer_input.h - dispatches incoming datagrams and link messages to the modules that handle them.
//
// peer_input.c lists every message type between nodes with its handler. This folder may depend on all other
// core modules, and none may depend on it.
//
// Datagrams are decrypted (transport/datagram_peers.h). Session requests are answered, packets go to gossip,
// and beacons go to address_change.h. The only other datagram is the request to dial back
// (transport/paths.h).
//
// A link carries a handshake, then messages. The connecting node proves its identity and includes its
// membership records in case the receiver does not know it yet. A client with an invite token is passed to
// the join server (join/join_server.h), and an expelled node is sent proof of its expulsion (expulsion.h).
//
// Backpressure: some requests of a few bytes have replies of megabytes. Once LIMIT_STREAM_BURST_SIZE bytes
// have been sent on a link, further requests are queued in order until the data has drained
// (EVENT_STREAM_DRAINED). A peer that keeps sending requests without reading is disconnected. Other messages
// are always processed, or two nodes sending each other a lot of data would deadlock.
//
// A worker's input also waits for its share of this node's time (state/time_share.h). The link is not read
// meanwhile.
#ifndef NODE_CORE_ROUTING_HANDLERS_PEER_INPUT_H
#define NODE_CORE_ROUTING_HANDLERS_PEER_INPUT_H

#include "proto/base/bytes.h"

struct address;
struct core;

enum {
    PEER_INPUT_WAITING_SIZE_MAX = 256 * 1024,     // maximum bytes of queued requests per link
    PEER_INPUT_PAUSED_SIZE_MAX = 4 * 1024 * 1024, // and of input that arrives on a paused one
};

void peer_input_datagram(struct core *core, const struct address *from, struct bytes packet);
// Handles a newly established connection. `accepted` is true if the peer opened it.
void peer_input_opened(struct core *core, uint64_t id, const struct address *peer, bool accepted);
// Handles bytes received on a direct or relayed link. The link may be freed by this call.
void peer_input_bytes(struct core *core, uint64_t id, struct bytes data);
// Handles the queued requests and the paused input that need wait no longer. Called in every step of the
// event loop.
void peer_input_serve(struct core *core);

#endif
