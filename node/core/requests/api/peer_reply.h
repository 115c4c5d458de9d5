// peer_reply.h - handles peers' replies to history and status queries.
//
// The queries are sent by query/peer_query.h. Rows arrive as signed records and are verified here. A query
// whose link is lost before the reply has begun is sent again. A peer that times out is reported to the
// client as unreachable.
#ifndef NODE_CORE_REQUESTS_API_PEER_REPLY_H
#define NODE_CORE_REQUESTS_API_PEER_REPLY_H

#include "node/core/fleet/state/timer_queue.h"
#include "proto/base/bytes.h"

struct api;
struct node_id;

// Sends queued and lost queries, and stops waiting for peers whose reply is overdue. The context is the api.
timer_callback peer_reply_check;
// Marks the queries to the node as lost, because its last link has closed.
void peer_reply_disconnected(struct api *api, const struct node_id *node);
// Handles MESSAGE_REPLY, the reply to a query. Returns false if it is malformed.
bool peer_reply_received(struct api *api, const struct node_id *from, struct bytes body);
// Handles MESSAGE_UNSUPPORTED, by which a peer reports that it does not understand a message. If that message
// was a pending query, stops waiting for the peer and marks the answer as incomplete. Returns false if the
// message is malformed.
bool peer_reply_unsupported(struct api *api, const struct node_id *from, struct bytes body);

#endif
