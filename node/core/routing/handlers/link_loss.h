// link_loss.h - removes closed links and fails the queries that were waiting on them.
#ifndef NODE_CORE_ROUTING_HANDLERS_LINK_LOSS_H
#define NODE_CORE_ROUTING_HANDLERS_LINK_LOSS_H

#include <stdint.h>

struct core;
struct node_id;

void links_closed(struct core *core, uint64_t id); // handles the closing of a link's connection
// Closes all links to or through `node`. Called when the node has died, moved or restarted, which makes those
// links useless.
void links_drop(struct core *core, const struct node_id *node);
void links_drop_all(struct core *core); // closes all links; called when this node's address or role changes

#endif
