// key.h - the `key` command: manages operator keys and their permissions, which the root key records in the
// authority log.
//
// A user generates a key on the machine where it will be used (`request`), and the holder of the root key
// registers the public key (`grant`), so private keys are never transferred. `revoke` invalidates a key.
#ifndef NODE_CLI_COMMANDS_FLEET_KEY_H
#define NODE_CLI_COMMANDS_FLEET_KEY_H

#include "crdt/job_table.h"
#include "node/cli/client/session.h"
#include "node/cli/client/trust_verification.h"
#include "node/cli/command_line_parser.h"
#include "node/cli/keys/keystore.h"

// Each function runs one `key` subcommand and returns a command_status.
int key_request(const struct command_line *line);
int key_passwd(const struct command_line *line);
int key_grant(const struct command_line *line);
int key_revoke(const struct command_line *line);
int key_rotate(const struct command_line *line);
int key_log(const struct command_line *line);
// Replaces the root key or the recovery key, with the options of `key rotate`. Returns a command_status.
int key_replace(const struct command_line *line, bool is_recovery);

// After a rotation, warns of the nodes and jobs that were edited under the entries that it has made void. The
// session has the new log, and the nodes from before.
void key_warn_of_copies(struct session *session);

#define KEY_ROOT_NAME "root-key" // stands for the root key where an operator's name is expected

// Returns true if a new operator may have this name: no command would take it for a root key, a key id or the
// file of a request.
bool key_name_is_allowed(const char *name);
// Finds an operator by name, preferring one that is not revoked, or by an id prefix, which wins from 8 digits
// on. The result is NULL if there is no match. Returns a command_status, and fails with a message if there
// are several.
int key_find_operator(const struct trust *trust, const char *text,
                      const struct authority_log_operator **ret) WARN_UNUSED;

// A loaded root key, used to sign entries that extend the verified authority log.
struct key_root {
    struct keystore_key key;
    uint64_t number; // number of the last authority log entry, including those just signed with this key
    struct hash previous;
    uint32_t superseded_count; // for the next entry
};

// Loads the root key from --root FILE, or else from root.key in the user's key directory. Prints errors to
// stderr and returns a command_status. If the agent lacks the user's last entry, a new one undoes that, so
// the user must confirm, unless `may_fork`, as for a revocation. After a rotation that no agent has
// confirmed, the user must confirm or give --force.
int key_root_open(const struct command_line *line, const struct trust *trust, bool may_fork,
                  struct key_root *ret_root) WARN_UNUSED;
// Makes the next entry follow the head of the log.
void key_root_follow_head(struct key_root *root, const struct trust *trust);
// The same for the root key or recovery key in the file `path`.
int key_root_load(const char *path, const struct trust *trust, struct key_root *ret_root) WARN_UNUSED;
void key_root_close(struct key_root *root); // wipes the key; safe on a zeroed struct

// Links `entry` to the previous entry of the authority log, signs it with the root key and appends the signed
// record to `out`.
void key_root_sign(struct key_root *root, struct authority_entry *entry, struct buffer *out);
// Signs a setting of the fleet with the root key and submits it. Returns a command_status.
int key_put_setting(const struct command_line *line, const char *key, const char *value) WARN_UNUSED;

// Adds to the session the entries that list the records of `key` that are in effect. They must directly
// precede a grant that changes the key's scope; unlisted records outside the new scope become invalid.
int key_sign_kept(struct session *session, struct key_root *root, const struct public_key *key) WARN_UNUSED;

// Offers to delete the jobs whose names `key` has used up, with the user's operator key. It may ask, so call
// it after the revocation or grant. Returns how many were deleted; a failure or refusal is only printed.
size_t key_replace_crafted(const struct command_line *line, struct session *session,
                           const struct node_id *key);

// Returns what a key with this scope may do, as words that follow "may". The caller frees the text.
char *key_describe_scope(const struct scope *scope);

#endif
