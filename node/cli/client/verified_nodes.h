// verified_nodes.h - loads and verifies the fleet's node records, for commands that sign a change to a node.
//
// Functions that return int return a command_status and print errors to stderr.
#ifndef NODE_CLI_CLIENT_VERIFIED_NODES_H
#define NODE_CLI_CLIENT_VERIFIED_NODES_H

#include "crdt/node_directory.h"
#include "node/cli/client/session.h"

// Adds the signed membership records in `batch` (proto/record/record_batch_framing.h) to the node directory
// if the authority log `log` authorizes them. The records may be in any order. Returns false if one is forged
// or malformed.
bool nodes_fill(struct bytes batch, const struct authority_log *log, struct directory *directory) WARN_UNUSED;

// Returns true if `record` is a run history record with a valid signature from a known node. Records of a
// node that was expelled together with its history (purged) are rejected.
bool nodes_verify(const struct directory *directory, const struct fleet_id *fleet, struct bytes record,
                  struct envelope *ret_envelope, struct record_id *ret_id) WARN_UNUSED;

// Calls session_open_signing() and then loads the agent's node records into session->directory.
int nodes_open(const struct command_line *line, struct session *ret_session) WARN_UNUSED;
// Loads the agent's node records into the directory of an open session, unless it has nodes already.
int nodes_load(struct session *session) WARN_UNUSED;
// After nodes_load(), returns true on an attached worker, which knows no other workers and only its own jobs.
bool nodes_are_partial(const struct session *session);
// Returns true if this user has seen a later record about the node, such as its expulsion, than the agent
// shows, or a holder of its name that the agent lacks. A record does not count once a checkpoint has made its
// signer's grant void.
bool nodes_is_outdated(const struct session *session, const struct directory_node *node);
// Fails if the agent lacks such a record. Call it before signing anything that relies on the node's labels,
// role or membership.
int nodes_check_current(const struct session *session, const struct directory_node *node) WARN_UNUSED;
// Returns true if an operator has replaced the node's runner key, which no command does, or if only a revoked
// key vouches for a node that has never run. Check it before sealing anything to the node.
bool nodes_has_unvouched_key(const struct session *session, const struct directory_node *node);
#define NODES_UNVOUCHED_TEXT                                                                                 \
    "a stolen key may have chosen its runner key; `katydid label` restores the original"
// Fails unless the node's name stands for it: by the signed records, which must include those of the name's
// last holder that this user has seen.
int nodes_check_holder(const struct session *session, const struct directory_node *node) WARN_UNUSED;
// Finds a node by id prefix, or by a name that it holds. Current members take precedence over former ones.
int nodes_find(struct session *session, const char *text, const struct directory_node **ret_node) WARN_UNUSED;

// Sets `workers` if the signed records, which it loads, show a worker among the nodes that the definition
// names. The definition must have a pin or a selector by name. A worker chooses its own name, and an
// agent can hide the peers that match, so a selection with a wildcard sets nothing.
int nodes_allow_named_workers(struct session *session, struct definition *definition) WARN_UNUSED;
// The same for any definition; only a pin counts. If `base`, the version before or NULL, has that pin without
// `workers`, a worker has taken the name since, and this only prints a notice. For a pin that the user has
// not typed, pass the definition itself.
int nodes_fit_pin(struct session *session, const struct definition *base,
                  struct definition *definition) WARN_UNUSED;

// Checks that the operator has permission to invite a node that has these labels.
int nodes_check_scope(const struct session *session, const struct labels *labels) WARN_UNUSED;
// Checks that the operator's key has no restrictions, which it needs to label, replace, restore or expel a
// node.
int nodes_check_unrestricted(const struct session *session) WARN_UNUSED;

// Returns a copy of the node's current record with the next serial number, ready to be modified and signed.
// The copy points into `node`.
struct node_record nodes_record(const struct session *session, const struct directory_node *node);
// Signs the modified copy into the session, with the node's original runner key. Fails if that is unknown.
// The user thereby accepts the node in place of a missing holder of its name.
int nodes_sign_edit(struct session *session, const struct directory_node *node,
                    struct node_record record) WARN_UNUSED;
// Fails if the name or id prefix `text` also matches a node other than `node`, including a former node that
// had the same name.
int nodes_check_unique(const struct directory *directory, const char *text,
                       const struct directory_node *node) WARN_UNUSED;

enum nodes_removal {
    NODES_REPLACE, // the requests, events and results that the node has signed can still start runs
    NODES_EXPEL,
    NODES_PURGE, // its history is deleted too
};

// Signs a record that expels the node and appends it to `out`. Other nodes that joined through the expelled
// node stay in the fleet.
int nodes_expel(const struct session *session, const struct directory_node *node, enum nodes_removal removal,
                struct buffer *out) WARN_UNUSED;
struct record_id nodes_sign(const struct session *session, const struct node_record *record,
                            struct buffer *out);
// Replaces the contents of `out` with the id prefixes of the admissions that stay valid when the node
// `inviter` is expelled, or, if that is NULL, when the token of `invite` is revoked. Returns false if they
// are too many for the record. `invite` must not have a list yet.
bool nodes_list_kept(const struct directory *directory, const struct node_id *inviter,
                     const struct invite *invite, struct buffer *out) WARN_UNUSED;

// Prints that the agent's unsigned list of members contradicts the node's records. Returns COMMAND_FAILED.
int nodes_refuse_listed(const char *name);

#endif
