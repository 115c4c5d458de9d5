// revoked_changes.h - what a node owes to a revoked key.
//
// The invites and node records of a revoked key stay in effect, because most are honest. But a thief may have
// given a device a name, labels or a role that the user trusts. Any later record by a valid key accepts them.
#ifndef NODE_CLI_CLIENT_REVOKED_CHANGES_H
#define NODE_CLI_CLIENT_REVOKED_CHANGES_H

#include "node/cli/client/session.h"

struct revoked_changes {
    struct directory_node before; // the node without the last records by revoked keys; borrows from it
    bool is_unconfirmed; // a revoked key has signed its invite or its last record, and no valid key a later
                         // one
    bool has_taken_name; // a revoked key has renamed it, or given it the name of another node
};

// Needs nodes_load(). `key`, which may be NULL, counts as revoked too.
struct revoked_changes revoked_changes_of(const struct session *session, const struct directory_node *node,
                                          const struct node_id *key);

#endif
