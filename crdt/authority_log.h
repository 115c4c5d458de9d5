// authority_log.h - the authority log: a numbered hash chain, signed by the root key, that says which keys
// may sign what.
//
// Entry 0 is the genesis record, whose id is the fleet id. Each entry holds the record id of its parent, so
// removed or reordered entries are detected. Entries add operators, change their scope, revoke keys, and set
// voters and settings. The network process and the runner each verify their own copy.
//
// A fork (two entries with the same parent) proves that the root key was used in two places independently.
// All branches are stored. At the fork point the active chain follows the entry that supersedes the other,
// or else the one that revokes a key, or else the lower record id, so a branch cannot win by growing.
// Revocations on every branch apply, and has_fork stays set until a checkpoint chooses a branch and makes the
// others void (root_keys.h). A void entry has no effect.
//
// Everything signed by a revoked key is invalid, whatever its stamp, except the records listed in the
// revocation. This rules out backdating. If a key is revoked several times, only records on every list stay
// valid, and the key can never become an operator again.
// The log copies the envelopes; returned pointers are valid until the next add or deinit.
#ifndef CRDT_AUTHORITY_LOG_H
#define CRDT_AUTHORITY_LOG_H

#include "proto/record/authority_records.h"
#include "proto/record/signed_envelope.h"

struct authority_log_entry {
    uint64_t number;
    struct record_id id;
    struct buffer envelope; // owned; the signed bytes as received
    struct authority_entry entry;
    struct arena arena; // memory that the pointers in `entry` point into
    // Parent entry, or NULL if the parent is the genesis record (entry 0)
    const struct authority_log_entry *previous;
    const struct authority_log_entry *checkpoint; // the last one on the entry's branch, up to itself, or NULL
    // If the list of kept records ascends from its first part up to this one: the number of those parts, and
    // an earlier one to jump to. Otherwise 0 and NULL.
    size_t sorted_part_count;
    const struct authority_log_entry *jump;
    struct public_key signer;
    bool is_void;
    bool is_surplus; // about to be freed
};

// The records that stay valid although their key was revoked or narrowed: those that every list names.
struct authority_log_kept {
    const struct authority_log_entry **items; // owned array; the last part of each list
    size_t count, capacity;
};

// The permissions that one log entry grants to an operator.
struct authority_log_grant {
    uint64_t number;
    struct scope scope;
    int64_t not_after_ms; // expiry: records stamped later are invalid; 0 if there is no expiry
    int64_t granted_ms;   // signer's wall time when the grant was made, or 0 if not recorded
    bool has_kept;        // the grant changed the scope, so it comes with a list, which may be empty
    struct authority_log_kept kept;
};

struct authority_log_revocation {
    struct node_id id; // must be the first member
    struct public_key key;
    uint64_t stamp;  // stamp of the earliest revocation of this key
    uint64_t number; // number of the first entry that revokes this key
    struct authority_log_kept kept;
};

struct authority_log_operator {
    struct node_id id; // must be the first member
    struct public_key key;
    const char *name;                   // name from the latest grant
    struct authority_log_grant *grants; // owned; sorted by entry number, so the last grant is the current one
    size_t grant_count;
    bool is_revoked;
};

struct authority_log_key { // a present or former root key, or a key that any entry grants
    struct node_id id;     // must be the first member
    struct public_key key;
};

struct authority_log_head {
    uint64_t number;     // number of the last entry, or 0 if the log has only genesis
    struct record_id id; // id of the last entry of the active chain
};

struct authority_log {
    struct fleet_id fleet;
    struct genesis genesis;
    struct buffer genesis_envelope;       // owned
    struct arena arena;                   // memory that the pointers in `genesis` point into
    struct authority_log_entry **entries; // owned; entries of all branches, sorted by number, then record id
    size_t entry_count, entry_capacity;
    struct authority_log_entry **chain; // the active chain, oldest first
    size_t chain_count, chain_capacity;
    struct authority_log_operator *operators; // sorted by id
    size_t operator_count, operator_capacity;
    struct authority_log_revocation *revocations; // revoked root, operator and node keys, sorted by id
    size_t revocation_count, revocation_capacity;
    struct authority_log_key *keys; // sorted by id
    size_t key_count, key_capacity;
    struct root_keys founding_keys;               // only if genesis.is_ranked
    const struct authority_log_entry *checkpoint; // the one in force, or NULL
    const char *min_version;                      // the setting AUTHORITY_MIN_VERSION, or NULL
    uint64_t generation;                          // counts the added entries
    uint64_t rewind_count; // counts the checkpoints that took back entries which had been in effect
    bool has_rival;        // see root_keys_is_rival(); stays set until the next checkpoint
    bool has_fork;
    // Owned; ids of entries that were missing, and are ancestors of one by the recovery key. A full term
    // admits them.
    struct hash *vouched;
    size_t vouched_count, vouched_capacity;
};

enum {
    AUTHORITY_LOG_KNOWN = 1, // the entry is already in the log
    AUTHORITY_LOG_FORK,      // the entry was added, but another entry has the same parent (a fork)
    AUTHORITY_LOG_VOID,      // the entry is authentic, but it is void and was not stored
    AUTHORITY_LOG_GAP,       // the parent entry is missing; *ret_needed is the entry number to fetch
    // The signer may not sign this on the branch that the entry extends
    AUTHORITY_LOG_NOT_ROOT,
    AUTHORITY_LOG_FORGED,    // the signature is invalid
    AUTHORITY_LOG_MALFORMED, // the record is not a well-formed authority entry
    AUTHORITY_LOG_FULL,      // the term already has LIMIT_AUTHORITY_COUNT_MAX entries
    // The genesis record belongs to another fleet; only authority_log_init() returns this
    AUTHORITY_LOG_WRONG_FLEET,
};

// Starts a log from the fleet's first record (genesis), whose id must equal `pinned`, the fleet id saved by
// `init` or `join`. Returns 0, AUTHORITY_LOG_WRONG_FLEET, _FORGED or _MALFORMED. On failure the log is left
// zeroed.
int authority_log_init(struct authority_log *log, struct bytes genesis,
                       const struct fleet_id *pinned) WARN_UNUSED;
void authority_log_deinit(struct authority_log *log); // safe on a zeroed struct

// Verifies an entry and adds it. On 0 or AUTHORITY_LOG_FORK the entry is in the log, and the caller should
// store it.
int authority_log_add(struct authority_log *log, struct bytes envelope, uint64_t *ret_needed) WARN_UNUSED;
// The same for an entry that a log has admitted before. It has a wider limit, because the entries that vouch
// for it follow.
int authority_log_restore(struct authority_log *log, struct bytes envelope) WARN_UNUSED;
// Adds the next entry of another node's log, which is read in order. Returns 0, or the outcome of
// authority_log_add() if no honest node can have sent the entry.
int authority_log_replay(struct authority_log *log, struct bytes envelope) WARN_UNUSED;

// Returns true if an addition has only extended the chain, then of `chain_count` entries, by a part of a list
// of kept records. No permission changes before the entry that ends the list, and a key chooses how long that
// is.
bool authority_log_gained_only_part(const struct authority_log *log, size_t chain_count);

struct authority_log_head authority_log_get_head(const struct authority_log *log);
// Returns the entry of the operator's current grant, or zeroes if `id` is no operator.
struct authority_log_head authority_log_get_grant(const struct authority_log *log, const struct node_id *id);
// Returns true if the active chain has the entry, which a checkpoint or a fork can end. Zeroes are never
// lost.
bool authority_log_extends(const struct authority_log *log, const struct authority_log_head *entry);
// Returns the digest that nodes gossip to compare their authority logs. It is the record id of the last
// entry, or a hash of all valid entries if the log has forked.
struct hash authority_log_summary(const struct authority_log *log);
// Returns true if the entry is on any branch of the log, even a void one. Number 0 is genesis.
bool authority_log_has(const struct authority_log *log, uint64_t number, const struct hash *id);
// Returns true if the entry is on the active chain.
bool authority_log_is_active(const struct authority_log *log, const struct authority_log_entry *entry);
// Returns the index of the first entry numbered `number` or higher. Used to find the entries that a peer is
// missing.
size_t authority_log_index_of(const struct authority_log *log, uint64_t number);

// Returns the operator with this id, even if its key is revoked. Returns NULL if no entry on the log's active
// branch adds that operator.
const struct authority_log_operator *authority_log_find_operator(const struct authority_log *log,
                                                                 const struct node_id *id);
// Returns the permissions that the operator had as of log entry `number`, or NULL if the operator was added
// later.
const struct authority_log_grant *authority_log_find_grant(const struct authority_log_operator *operator_,
                                                           uint64_t number);
// Returns the public key of a root or operator, or NULL if `id` is neither. The key may have no rights left.
const struct public_key *authority_log_find_key(const struct authority_log *log, const struct node_id *id);
// Returns true if `id`, which was an operator once, has lost its grant to a checkpoint.
bool authority_log_has_voided(const struct authority_log *log, const struct node_id *id);
// Returns the revocation of a root, operator or node key, or NULL if the key is not revoked.
const struct authority_log_revocation *authority_log_find_revocation(const struct authority_log *log,
                                                                     const struct node_id *id);
// Returns true if the list of a revocation or grant names `record` as still valid.
bool authority_log_keeps(const struct authority_log_kept *kept, const struct hash *record);
// Returns true if a revocation of the operator `key` has undone its expulsion or demotion of `node`.
bool authority_log_restores(const struct authority_log *log, const struct node_id *key,
                            const struct node_id *node);
// Returns true if any grant of the operator has no restrictions, so that the key could change nodes.
bool authority_log_was_unrestricted(const struct authority_log_operator *operator_);
// Returns true if any grant, present or past, let the operator define jobs in the namespace. Accepts NULL.
bool authority_log_could_define(const struct authority_log_operator *operator_, const char *namespace_name);

const char *authority_log_outcome_text(int outcome);

// Shared only by authority_log.c, key_revocation.c and root_keys.c.
void authority_log_entry_free(struct authority_log_entry *entry);
bool authority_log_entry_revokes(const struct authority_log_entry *entry);
void authority_log_index_kept(struct authority_log_entry *entry); // once, after linking
void authority_log_collect_kept(const struct authority_log_entry *entry, struct authority_log_grant *grant);
void authority_log_apply_revocation(struct authority_log *log, const struct authority_log_entry *entry);
bool authority_log_revocation_index(const struct authority_log *log, const struct node_id *id,
                                    size_t *ret_at);

#endif
