// discovery_follow.h - what follows when a node has moved, this one or another (transport/discovery.h).
#ifndef NODE_CORE_INBOX_DISCOVERY_FOLLOW_H
#define NODE_CORE_INBOX_DISCOVERY_FOLLOW_H

#include "proto/bytes.h"

struct address;
struct core;

// A packet that begins like a beacon: somebody looks for others. What cannot be opened is dropped. Its sender
// is asked back, which proves who it is and tells it where this node is. A stranger gets a beacon in return,
// and one of our own key is a copy of this node, or an echo (twin.h).
void discovery_heard(struct core *core, const struct address *from, struct bytes packet);
// This node is reached elsewhere from now on. Links that began at the old addresses are given up, and the
// others are told where it is now.
void discovery_moved(struct core *core, const struct address *addresses, size_t count);

#endif
