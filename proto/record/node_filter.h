// node_filter.h - a subset of the fleet's nodes in at most about 3 bits per node, where a list would need
// 128.
//
// The answer is exact for the nodes that the author knew, and arbitrary for others, so a filter must never
// grant anything. It is a sequence of levels, each a u16 size and a bitmap of that many bytes. The first
// level holds the subset, and each further one the nodes that the level before it matches by mistake. Source:
// the filter cascade of Larisch et al., "CRLite" (2017).
#ifndef PROTO_RECORD_NODE_FILTER_H
#define PROTO_RECORD_NODE_FILTER_H

#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/base/limits.h"

enum { NODE_FILTER_SIZE_MAX = LIMIT_MEMBER_COUNT_MAX / 2 };

struct node_filter_item {
    struct node_id id;
    bool is_included;
};

// Appends the filter for at most LIMIT_MEMBER_COUNT_MAX different nodes to `out`. Overwrites `items`.
void node_filter_build(struct node_filter_item *items, size_t count, struct buffer *out);
// Accepts any bytes. An empty filter includes no node.
bool node_filter_has(struct bytes filter, const struct node_id *id);

#endif
