// member_change_hash.h - computes the hash that identifies a membership event: a node joined, left or died.
//
// Each node detects membership changes independently. Two observations are the same event if they agree on
// the kind of change, the node, its generation (agent boot counter) and its gossip incarnation. A join after
// an agent restart uses incarnation 0; a rejoin without a restart uses the incarnation at which the node was
// lost.
#ifndef NODE_CORE_TRIGGERS_SOURCES_MEMBER_CHANGE_HASH_H
#define NODE_CORE_TRIGGERS_SOURCES_MEMBER_CHANGE_HASH_H

#include "proto/local/runner_frame.h"

struct hash member_change_cause(const struct frame_member *change);
const char *member_change_text(uint8_t change); // "join", "leave", "dead"

#endif
