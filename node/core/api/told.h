// told.h - what other nodes answer to questions about history.
//
// They were asked by intake/ask.h. Rows come as the signed records they stand in and are verified here; who
// does not answer in time, or is cut off, is named to the person who asked.
#ifndef NODE_CORE_API_TOLD_H
#define NODE_CORE_API_TOLD_H

#include "proto/bytes.h"

struct api;
struct node_id;

void told_tick(struct api *api); // after every event: who is late is waited for no more
void told_disconnected(struct api *api, const struct node_id *node);
// Message TOLD; false: malformed.
bool told_received(struct api *api, const struct node_id *from, struct bytes body);
// Handles MESSAGE_UNSUPPORTED: if it rejects a pending query, stops waiting for that node and marks the
// answer as incomplete. Sends nothing. Returns false if the message is malformed.
bool told_unsupported(struct api *api, const struct node_id *from, struct bytes body);

#endif
