// concurrency_groups.h - concurrency groups: fleet-wide limits on how many runs of a group's jobs execute at
// once.
//
// A group is a distributed semaphore without leases. Its owner is chosen among the counted nodes by
// rendezvous hashing of the group name, and keeps the permit table (permit_table.h). The node that executes
// an attempt requests a permit and holds it until the run ends (held_permits.h). This module selects the
// owner and exchanges the messages (proto/peer/permit_list_message.h). Nothing is persisted: a new owner
// queries all nodes.
//
// The limit holds among nodes that are not considered dead. A dead node's permits are released although its
// runs may continue. During a partition each side therefore enforces the limit separately; afterwards nothing
// starts until the count is below the limit. A job's group is read when an attempt is admitted or adopted.
//
// A malicious node can block a group, by holding permits or not replying, until it is expelled. Its row in a
// permit table has a bounded size, and tables are opened only for groups that exist in the job table.
#ifndef NODE_CORE_GROUPS_CONCURRENCY_GROUPS_H
#define NODE_CORE_GROUPS_CONCURRENCY_GROUPS_H

#include "node/core/groups/held_permits.h"
#include "node/core/groups/permit_table.h"
#include "proto/peer/message.h"

enum {
    GROUPS_VIEW_MS = 1000, // maximum age of the cached list of member nodes, which can change with time alone
    GROUPS_OPEN_MAX = 16,  // maximum unanswered queries per permit table; each may need its own connection
    // If this node has more links than this, a link opened only for a query is closed after the reply
    GROUPS_LINK_COUNT = 32,
    GROUPS_IDLE_MS = 25 * 3600 * 1000, // lifetime of an empty permit table; long enough for daily jobs
};

struct groups_view {
    struct node_id *members; // owned, sorted by id; nodes that may hold a permit or a permit table
    size_t member_count, member_capacity;
    struct rendezvous_node *owners; // owned; the members that are eligible to own a group
    size_t owner_count, owner_capacity;
    // The cached view is valid until one of the two counters changes or the time until_ms passes
    uint64_t change_count, directory_generation, until_ms;
};

struct groups {
    struct net *net;
    struct permits permits;
    struct groups_view view;
    struct permit_table **tables; // owned, sorted by group name
    size_t count, capacity;
    uint64_t check_ms; // earliest time at which a permit table needs processing
};

void groups_init(struct groups *groups, struct net *net, struct jobs *jobs);
void groups_deinit(struct groups *groups);
void groups_forget(struct groups *groups); // drops all permit tables, which are stale after being offline

// Returns the group's owner in this node's view, or NULL if none. The pointer is valid until the view
// changes.
const struct node_id *groups_find_owner(struct groups *groups, const char *group);
// Handles a permit message from a peer. Returns false if the message is malformed.
bool groups_received(struct groups *groups, const struct node_id *from, enum message_type type,
                     struct bytes body);
// Processes the permit tables and sends the permit lists that are due; call before starting queued runs
void groups_tick(struct groups *groups);
uint64_t groups_deadline_ms(const struct groups *groups);

#endif
