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
#ifndef NODE_CORE_JOBS_GROUPS_CONCURRENCY_GROUPS_H
#define NODE_CORE_JOBS_GROUPS_CONCURRENCY_GROUPS_H

#include "node/core/jobs/groups/held_permits.h"
#include "node/core/jobs/groups/permit_table.h"
#include "proto/peer/message.h"

enum {
    // The cached list of nodes is rebuilt at least this often, because it can change without any event
    GROUPS_VIEW_MS = 1000,
    // Maximum unanswered queries to other nodes per concurrency group; each may need its own connection
    GROUPS_OPEN_MAX = BOUND(16, 2),
    // If this node has more connections than this, one that was opened only to ask a peer for its permits is
    // closed after the reply
    GROUPS_LINK_COUNT = BOUND(32, 2),
    // How long a group's owner keeps its permit table while it is empty; long enough for daily jobs
    GROUPS_IDLE_MS = 25 * 3600 * 1000,
};

struct groups_view {
    struct node_id *members; // owned, sorted by id; nodes that may hold a permit or a permit table
    size_t member_count, member_capacity;
    struct rendezvous_node *owners; // owned; the members that are eligible to own a group
    size_t owner_count, owner_capacity;
    unsigned owner_class; // how suitable all of `owners` are; lower is better
    // The cached node lists are valid until the membership counter or the node directory's counter changes,
    // or until the time until_ms
    uint64_t change_count, directory_generation, until_ms;
};

struct groups {
    struct net *net;
    struct permits permits;
    struct groups_view view;
    struct permit_table **tables; // owned, sorted by group name
    size_t count, capacity;
};

void groups_init(struct groups *groups, struct net *net, struct jobs *jobs);
void groups_deinit(struct groups *groups);
// Forgets who holds permits in the groups that we own; call after being offline
void groups_forget(struct groups *groups);

// Returns the node that grants the concurrency group's permits according to our membership list, or NULL if
// there is none. The pointer is valid until that list changes.
const struct node_id *groups_find_owner(struct groups *groups, const char *group);
// Handles a permit message from a peer. Returns false if the message is malformed.
bool groups_received(struct groups *groups, const struct node_id *from, enum message_type type,
                     struct bytes body);
// Hands over the groups that have a new owner. Call as soon as the membership or the directory has changed.
void groups_follow_fleet(struct groups *groups);

#endif
