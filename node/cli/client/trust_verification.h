// trust_verification.h - verifies the data that an agent sends to the CLI against the pinned fleet id.
//
// The fleet id comes from DIR/runner/pin, which the network process cannot write. The genesis record and
// authority log come from the agent and are verified entry by entry. The log must contain the newest entry
// that this user has seen before (keystore.h), so an agent cannot roll it back or substitute another.
// Definitions and pauses are verified before they are shown, edited or lifted. A failure prints a one-line
// error.
#ifndef NODE_CLI_CLIENT_TRUST_VERIFICATION_H
#define NODE_CLI_CLIENT_TRUST_VERIFICATION_H

#include "crdt/permission_check.h"
#include "node/cli/client/client.h"
#include "node/cli/client/seen_versions.h"
#include "node/cli/client/signature_cache.h"
#include "node/runner/trust/fleet_pin.h"
#include "proto/record/change_records.h"
#include "proto/record/definition.h"

struct trust {
    struct authority_log log;
    struct node_id node;           // id of the node in the data directory, as recorded by `init` or `join`
    char *keys;                    // owned; path of the user's key directory, which may not exist
    struct signature_cache *cache; // owned; records whose signatures are already verified
    struct seen_versions *seen;    // owned
};

// Fetches the agent's authority log and verifies it. Returns a command_status and prints errors to stderr.
int trust_open(const struct command_line *line, struct client *client, struct trust *ret_trust) WARN_UNUSED;
// The same for a process of the local agent, which has no key directory. Fills in only `log`.
int trust_open_log(struct client *client, struct trust *ret_trust) WARN_UNUSED;
void trust_close(struct trust *trust); // safe on a zeroed struct
struct keystore_seen;
// Returns true if the log has the entry that the user has seen, or the recovery key of that time has voided
// it.
bool trust_log_covers(const struct authority_log *log, const struct keystore_seen *seen);
// Returns the next operator after `last`, which may be NULL, whom this user has revoked but who is valid in
// the log; or NULL.
const struct authority_log_operator *trust_find_lost_revocation(const struct trust *trust,
                                                                const struct authority_log_operator *last);
// Returns true if the log lacks the last grant that the user has signed for a valid key.
bool trust_lacks_grant(const struct trust *trust, const struct authority_log_operator *operator_);
// Returns the signing time of the last checkpoint that the user has sent to any agent, or 0.
int64_t trust_last_rotation_ms(const struct trust *trust);
// Returns true if the log has neither that checkpoint nor a later one. It would void all newer entries.
bool trust_lacks_rotation(const struct trust *trust);
// Returns true if the entry was signed with the user's key directory.
bool trust_has_signed(const struct trust *trust, const struct authority_log_entry *entry);
// Returns how many of the entries that the user has signed directly after `parent` the log lacks.
uint64_t trust_count_missing(const struct trust *trust, const struct authority_log_entry *parent);
// Returns true if the log lacks an entry of the user that could win a fork against the active chain. A host
// that has kept it can undo all that follows, except revocations, until the next checkpoint.
bool trust_lacks_rival(const struct trust *trust);
// Saves the log's last entry as one that every agent must have from now on. Returns a command_status.
int trust_remember_head(const struct trust *trust) WARN_UNUSED;

#define TRUST_DEFAULT_USER "default-user" // key of a setting in the authority log
// Returns the fleet's default user, borrowed from `trust`, or NULL if it has none.
const char *trust_default_user(const struct trust *trust);

// Reads the pin file, which identifies the fleet and the node in `directory`. Returns 0 or -errno.
int trust_read_pin(const char *directory, struct pin *ret_pin) WARN_UNUSED;
// Like trust_read_pin(), but prints the error and returns a command_status.
int trust_load_pin(const char *directory, struct pin *ret_pin) WARN_UNUSED;

struct trust_definition {
    struct arena arena; // memory that `definition` and `body` point into
    struct definition definition;
    struct bytes body; // the encoded definition
    struct record_id id;
    struct node_id signer_id;
    const char *signer;         // the operator's name
    enum permission permission; // whether the signer is still authorized, or was since revoked or restricted
};

// Verifies and decodes a definition that the agent returned for `job` ("namespace/name").
int trust_open_definition(const struct trust *trust, const char *job, struct bytes envelope,
                          struct trust_definition *ret) WARN_UNUSED;
void trust_close_definition(struct trust_definition *definition);

struct trust_request {
    struct run_request request;
    struct record_id id;
    struct node_id signer_id;
};
// Verifies a run request for `job` and decodes it into `arena`. Returns a command_status.
int trust_open_run_request(const struct trust *trust, const char *job, struct bytes envelope,
                           struct arena *arena, struct trust_request *ret) WARN_UNUSED;

struct trust_pause {
    struct arena arena;
    struct pause pause;
    struct record_id id;
    const char *signer;
};
int trust_open_pause(const struct trust *trust, const char *job, struct bytes envelope,
                     struct trust_pause *ret) WARN_UNUSED;
void trust_close_pause(struct trust_pause *pause);

// Returns true if `envelope`, a definition or a deletion, shows that `job` has reached this incarnation. A
// record with a higher one would outrank all later changes. Agents before 1.1.1 send no deletion, so a fleet
// without a minimum version needs none.
bool trust_proves_incarnation(const struct trust *trust, const char *job, struct bytes envelope,
                              uint64_t incarnation);

#endif
