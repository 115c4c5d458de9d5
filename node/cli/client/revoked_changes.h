// revoked_changes.h - what a node owes to a revoked key.
//
// The invites and node records of a revoked key stay in effect, because most are honest. But a thief may have
// given a device a name, labels or a role that the user trusts. Each later record copies those, so only one
// accepts them: `katydid role` with the node's present role, which changes nothing else.
#ifndef NODE_CLI_CLIENT_REVOKED_CHANGES_H
#define NODE_CLI_CLIENT_REVOKED_CHANGES_H

#include "node/cli/client/session.h"
#include "node/cli/output/print.h"

struct revoked_changes { // borrows from the node, and must not be copied
    struct directory_node
        without; // the node without the name, labels and promotion that revoked keys gave it
    struct label labels[LIMIT_LABEL_COUNT_MAX]; // storage for `without`
    bool is_doubted;                            // anything by a revoked key is not accepted yet
    bool is_invited;                            // a revoked key invited or added the node
    bool has_taken_name; // a revoked key renamed it, or invited it under the name of another node
    bool has_lost_label; // a revoked key removed or changed one
};

// Fills `ret`. The session needs nodes_load().
void revoked_changes_find(const struct session *session, const struct directory_node *node,
                          struct revoked_changes *ret);
bool revoked_changes_exist(const struct authority_log *log); // false if no node can have any
// Returns true if some job could select the node only because of the changes.
bool revoked_changes_affect_selection(const struct revoked_changes *changes,
                                      const struct directory_node *node);
// Returns true if `definition`, which selects the node, may do so only because of the changes.
bool revoked_changes_select(const struct revoked_changes *changes, const struct definition *definition);
// Returns the command that accepts the node as it is.
struct print_text revoked_changes_remedy(const struct directory_node *node);

#endif
