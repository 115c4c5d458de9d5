// revoked_changes.h - what a node owes to a revoked key.
//
// The invites and node records of a revoked key stay in effect, because most are honest. But a thief may have
// given a device a name, labels or a role that the user trusts. Each later record copies those, so only one
// accepts them: `katydid role` with the node's present role, which changes nothing else.
//
// What any key has copied from a node while a root key's thief had entries in force counts likewise, because
// the copy outlasts the rotation.
//
// An expired key can backdate such records until it is revoked, so secrets ask about those too.
#ifndef NODE_CLI_CLIENT_REVOKED_CHANGES_H
#define NODE_CLI_CLIENT_REVOKED_CHANGES_H

#include "node/cli/client/session.h"
#include "node/cli/output/print.h"
#include "proto/reason/reason.h"

struct revoked_changes { // borrows from the node, and must not be copied
    struct directory_node
        without; // the node without the name, labels and promotion that revoked keys gave it
    struct label labels[LIMIT_LABEL_COUNT_MAX]; // storage for `without`
    bool is_doubted;                            // anything by a revoked key is not accepted yet
    bool is_invited;                            // a revoked key invited or added the node
    bool has_taken_name;     // a revoked key renamed it, or invited it under the name of another node
    bool has_expired_signer; // of its invite or of a node record; that key is not revoked
    bool has_lost_label;     // a revoked key removed or changed one
};

// Fills `ret`. The session needs nodes_load().
void revoked_changes_find(const struct session *session, const struct directory_node *node,
                          struct revoked_changes *ret);
// Returns true if some job could select the node only because of the changes.
bool revoked_changes_affect_selection(const struct revoked_changes *changes,
                                      const struct directory_node *node);
// Returns root_keys_find_undoing() for a record that copies a node's state: an edit, or the invite of a
// replacement. Returns 0 for any other.
uint64_t revoked_changes_find_undoing(const struct authority_log *log, const struct directory_record *record);
bool revoked_changes_exist(const struct authority_log *log); // false if no key is revoked or replaced
// Fails if one-off work would go to a node because of such changes, or would send files, input or variables
// to a node that such a key has invited. Returns a command_status and prints errors to stderr.
int revoked_changes_check_work(struct session *session, const struct definition *work) WARN_UNUSED;
// The same for a job, whose nodes change anyway. It only prints a notice, once for each session.
void revoked_changes_notice_job(struct session *session, const struct definition *job);
// Returns the command that accepts the node as it is.
struct reason_text revoked_changes_remedy(const struct directory_node *node);
struct reason revoked_changes_advice(const struct directory_node *node); // its row in the reason table

#endif
