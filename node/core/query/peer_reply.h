// peer_reply.h - handles peers' replies to history and status queries.
//
// The queries are sent by query/peer_query.h. Rows arrive as signed records and are verified here. A peer
// that times out or disconnects is reported to the client as unreachable.
#ifndef NODE_CORE_QUERY_PEER_REPLY_H
#define NODE_CORE_QUERY_PEER_REPLY_H

#include "proto/base/bytes.h"

struct api;
struct node_id;

void peer_reply_tick(struct api *api); // times out overdue peers; called after every event
void peer_reply_disconnected(struct api *api, const struct node_id *node);
// Handles MESSAGE_REPLY, the reply to a query. Returns false if it is malformed.
bool peer_reply_received(struct api *api, const struct node_id *from, struct bytes body);
// Handles MESSAGE_UNSUPPORTED: if it rejects a pending query, stops waiting for that node and marks the
// answer as incomplete. Sends nothing. Returns false if the message is malformed.
bool peer_reply_unsupported(struct api *api, const struct node_id *from, struct bytes body);

#endif
