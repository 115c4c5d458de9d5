// link_table.h - the links of this node, indexed so that no message, open or close has to visit them all.
//
// Each link is in one pool, which says what its socket is used for (socket_budget.h). A pool lists its links
// in the order in which they entered it, and an open link enters again whenever it is used.
#ifndef NODE_CORE_FLEET_TRANSPORT_LINK_TABLE_H
#define NODE_CORE_FLEET_TRANSPORT_LINK_TABLE_H

#include "crdt/avl_tree.h"
#include "proto/base/ids.h"

struct link;

enum link_pool {
    LINK_NO_POOL, // the link is closed
    LINK_DIALING_PEER,
    LINK_DIALING_WORKER,
    LINK_TESTING,  // dialled only to see who answers
    LINK_ACCEPTED, // inbound; the caller has not asked for a link between members yet
    LINK_WAITING,  // it has, and waits for its turn (connection_limit.h)
    LINK_ANSWERED, // it must now prove its identity
    LINK_PEER,     // open and direct
    LINK_WORKER,   // the same, with a worker or a joining node at the other end
    LINK_RELAY_OPENING,
    LINK_RELAYED,
    LINK_POOL_COUNT,
};

enum link_index {
    LINK_BY_ID,
    LINK_BY_NODE,   // the links whose other end is known
    LINK_BY_RELAY,  // relayed links, by relay and channel
    LINK_DEFERRING, // the links that have deferred requests or input
    LINK_INDEX_COUNT,
};

struct link_key { // fields that an index does not use are zero
    struct node_id node;
    uint64_t channel, id;
};

struct link_place { // a link's place in the table
    struct tree_node nodes[LINK_INDEX_COUNT];
    struct link *older, *newer; // in its pool
    enum link_pool pool;
    uint32_t position; // in `items`
};

struct links {           // empty when zeroed
    struct link **items; // owned; in no particular order
    size_t count, capacity;
    struct tree indexes[LINK_INDEX_COUNT];
    struct link_list {
        struct link *oldest, *newest;
        size_t count;
    } pools[LINK_POOL_COUNT];
    struct link *closed; // owned; list of the links closed while handling the current event
    uint64_t next_id;    // last id assigned to an outbound link; these ids are odd
};

void link_table_add(struct links *links, struct link *link);    // to `items` and LINK_BY_ID
void link_table_remove(struct links *links, struct link *link); // also from its pool and all indexes
void link_table_move(struct links *links, struct link *link, enum link_pool pool); // as the newest
// Adds the link to an index unless it is there. The fields of its key must not change afterwards.
void link_table_index(struct links *links, struct link *link, enum link_index index);
void link_table_unindex(struct links *links, struct link *link, enum link_index index); // if it is there
// Returns the first link after `key` that has the same `key.node`, or NULL. No link has the id 0.
struct link *link_table_after(const struct links *links, enum link_index index, struct link_key key);
// The same with the key of `link`, which may have been closed during this event.
struct link *link_table_next(const struct links *links, enum link_index index, const struct link *link);

// Visits the links that an index has under a node id. The body may close any link.
#define LINKS_FOR_NODE(each, links, index, id)                                                               \
    for (struct link *each = link_table_after(links, index, (struct link_key){.node = (id)}); each;          \
         (each) = link_table_next(links, index, each))
// Visits a pool, oldest first. The body must not close or write to its links.
#define LINKS_FOR_POOL(each, links, pool)                                                                    \
    for (struct link *each = (links)->pools[pool].oldest; each; (each) = (each)->place.newer)

#endif
