// authority_records.h - the trust records: genesis, authority entries, invites, admissions, node keys and
// node records.
//
// Decoders take a verified body and an arena; the returned pointers point into the arena. They check every
// size against proto/base/limits.h, every name and text, and every numeric range, so the result is
// well-formed. Whether the signer is authorized is checked in crdt/authority_log.h. Encoders append to a
// buffer and assume valid input. Every decoder returns 0 or AUTHORITY_MALFORMED. These records must not
// contain unknown fields; other records skip unknown fields, and list required features in `needs`.
#ifndef PROTO_RECORD_AUTHORITY_RECORDS_H
#define PROTO_RECORD_AUTHORITY_RECORDS_H

#include "proto/base/arena.h"
#include "proto/base/ids.h"
#include "proto/base/name_validation.h"
#include "proto/record/resources.h"

enum {
    AUTHORITY_MALFORMED = 1,
};

struct label {
    char key[NAME_SIZE];
    char value[NAME_SIZE];
};

struct labels {
    const struct label *items;
    size_t count; // at most LIMIT_LABEL_COUNT_MAX; keys are distinct
};

struct genesis { // envelope kind 0x01, signed by root_keys[0]
    const struct public_key *root_keys;
    size_t root_key_count; // 1..LIMIT_ROOT_COUNT_MAX
    uint32_t threshold;    // always 1
    uint8_t random[16];
    char name[NAME_SIZE];
    bool is_ranked; // since 1.1.1: `root_keys` holds the root key and then the recovery key
};

struct root_keys { // see crdt/root_keys.h
    struct public_key root, recovery;
};

// An operator's permissions. "*" in a list means all, and an empty list means none; empty `labels` match any
// node.
struct scope {
    const char *const *namespaces;
    size_t namespace_count;
    struct labels labels;       // the permissions apply only to nodes that have all of these labels
    const char *const *actions; // any of: define, pause, trigger, invite
    size_t action_count;
    const char *const *users;
    size_t user_count;
    uint32_t slots;             // most slots that the operator's jobs may hold on one node, or 0 for no limit
    uint32_t max_priority;      // 1 + the highest priority of the operator's jobs, or 0 for no limit
    uint32_t triggers;          // see scope_trigger_limit(); 0 for the default
    struct resources resources; // like `slots`, for other resources; an unlisted one has no limit
};

enum authority_change {
    AUTHORITY_OPERATOR = 1,
    AUTHORITY_REVOKE,
    AUTHORITY_VOTERS,
    AUTHORITY_SETTING,
    AUTHORITY_CHECKPOINT, // since 1.1.1
};

#define AUTHORITY_MIN_VERSION "min-version" // key of the setting that names the oldest version that may join

struct authority_entry {  // envelope kind 0x02, signed by a root key
    uint64_t number;      // 1 more than the previous entry; a checkpoint skips to the start of a term
    struct hash previous; // record id of the previous entry, or of genesis for entry 1
    // How many other entries with this parent the signer has sent before. The highest count wins their fork.
    // It is 0 unless the root keys are ranked, because older versions reject the field.
    uint32_t superseded_count;
    enum authority_change change;
    struct { // AUTHORITY_OPERATOR
        struct public_key key;
        char name[NAME_SIZE];
        struct scope scope;
        int64_t not_after_ms; // expiry of the grant, or 0 for never
        int64_t granted_ms;   // signer's wall time when granting, or 0 if not recorded
    } operator_;
    struct { // AUTHORITY_REVOKE
        struct public_key key;
        uint64_t stamp; // time of the revocation, for display only
        // Records signed by the revoked key that stay valid; all its other records become invalid
        const struct record_prefix *keep;
        size_t keep_count; // <= LIMIT_KEEP_COUNT_MAX
        // The `keep` list continues in the next entry of the authority log; the revocation takes effect only
        // with its last entry. If that entry is a grant to the same key, nothing is revoked, and the list
        // names the records that stay valid although the grant no longer covers them.
        bool more;
        // Nodes whose expulsion or demotion `keep` omits on purpose, so an agent that lacks it hides nothing
        const struct node_id *restored;
        size_t restored_count; // <= LIMIT_KEEP_COUNT_MAX
    } revoke;
    struct { // AUTHORITY_VOTERS
        const struct node_id *nodes;
        size_t node_count; // 3, 5 or 7
        // If not 0, the list needs no seals of earlier lists, and refuses runs dated up to this wall time
        int64_t forced_ms;
    } voters;
    struct { // AUTHORITY_SETTING
        char key[NAME_SIZE];
        const char *value;
    } setting;
    struct { // AUTHORITY_CHECKPOINT
        struct root_keys keys;
        int64_t at_ms;        // signer's wall time; the later of two checkpoints with the same number wins
        uint64_t undone_from; // the lowest number that an entry may have had that this makes void, or 0
        // The void entries that the signer knew of, which `status` need not report. A full list stands for
        // all.
        const struct record_prefix *voided;
        size_t voided_count; // <= LIMIT_AUTHORITY_VOIDED_COUNT_MAX
    } checkpoint;
};

enum { INVITE_ID_SIZE = 6 }; // users name a token by this much of the node_id_of() its key

struct invite { // envelope kind 0x10, signed by an operator
    struct public_key token_key;
    struct node_id inviter;
    struct labels labels;
    // How many nodes may join with this invite, at most LIMIT_MEMBER_COUNT_MAX. An invite with 0 uses revokes
    // the others for the same token.
    uint32_t uses;
    int64_t expires_ms;
    int64_t made_ms;          // signer's wall time at creation, or 0 if not recorded
    const char *name_pattern; // allowed node name: a name, a prefix followed by "*", or "*" for any
    uint64_t authority_number;
    struct bytes expels; // a signed node record that expels another node when this invite is used, or empty
    bool is_worker;      // the invited nodes are workers, not peers
    bool is_view_only;   // only from 1.1.0: as workers they are attached, whatever their keys say
    // Only with 0 uses, and from a key without restrictions: every admission for this token is void unless
    // `kept` lists the first AUTHORITY_KEPT_SIZE bytes of its id
    bool is_final;
    struct bytes kept;
};

struct admission { // envelope kind 0x11, signed by the inviting node
    struct hash invite;
    uint32_t use; // which use of the invite this is, 0..uses-1
    struct public_key node_key;
    char name[NAME_SIZE];
    int64_t at_ms;
    struct public_key runner_key; // X25519; secrets are sealed to it
    struct signature consent;     // made by the joining node with its own key
    struct signature proof;       // made by the joining node with the token's key (record/admission_proof.h)
    char requested_name[NAME_SIZE]; // the name that `proof` covers if the invite dictates `name`, else ""
};

// Since 1.1, a keys record with at least this serial announces views: as a peer the node serves them, and as
// a worker it gets only its own. A lower serial never replaces it, so a thief cannot pass a worker off as one
// of 1.0. This is no field because 1.0 rejects a trust record with an unknown one.
#define NODE_KEYS_VIEWS_SERIAL (UINT64_C(1) << 62)

struct node_keys {                  // envelope kind 0x12, signed by the node
    struct public_key datagram_key; // X25519
    uint64_t serial;
    struct hash admission; // id of the admission or node record that admitted the node
    char version[NAME_SIZE];
};

enum { AUTHORITY_KEPT_SIZE = 16 }; // size of a record id prefix

// The bits of a node record's serial from this one on count `drain NODE` and its undo; the count is odd after
// a drain. 1.0 keeps them in its edits, whereas it would reject a new field.
enum { NODE_RECORD_DRAIN_SHIFT = 32 };

struct node_record { // envelope kind 0x13, signed by an operator
    struct public_key node_key;
    char name[NAME_SIZE];
    struct labels labels;
    uint8_t salt[16];
    uint32_t weight;
    bool is_worker;
    struct public_key runner_key; // X25519; secrets are sealed to it
    uint64_t serial;              // >= 1
    int64_t at_ms; // wall time of signing, which dates the labels that the record adds; 0 if unknown
    uint64_t authority_number;
    bool is_expelled; // the node is expelled from the fleet; no later record can undo this
    bool is_purged;   // the node is expelled, and the run history that it signed is discarded
    // If this node is expelled: the nodes admitted by it that stay in the fleet, as the first
    // AUTHORITY_KEPT_SIZE bytes of each admission record's id. The node's own id among them says that it is
    // only replaced (directory_node_is_trusted_at); older nodes would reject a field for that.
    struct bytes kept;
};

int genesis_decode(struct bytes body, struct arena *arena, struct genesis *ret) WARN_UNUSED;
void genesis_encode(const struct genesis *genesis, struct buffer *out);
int authority_entry_decode(struct bytes body, struct arena *arena, struct authority_entry *ret) WARN_UNUSED;
void authority_entry_encode(const struct authority_entry *entry, struct buffer *out);
int invite_decode(struct bytes body, struct arena *arena, struct invite *ret) WARN_UNUSED;
void invite_encode(const struct invite *invite, struct buffer *out);
int admission_decode(struct bytes body, struct arena *arena, struct admission *ret) WARN_UNUSED;
void admission_encode(const struct admission *admission, struct buffer *out);
int node_keys_decode(struct bytes body, struct arena *arena, struct node_keys *ret) WARN_UNUSED;
void node_keys_encode(const struct node_keys *keys, struct buffer *out);
int node_record_decode(struct bytes body, struct arena *arena, struct node_record *ret) WARN_UNUSED;
void node_record_encode(const struct node_record *record, struct buffer *out);

// Returns the value of a label, or NULL.
const char *labels_find(const struct labels *labels, const char *key);
// Returns true if `labels` contains every pair in `wanted`. A wanted value of "*" matches any value.
bool labels_cover(const struct labels *labels, const struct labels *wanted);
bool labels_equal(const struct labels *a, const struct labels *b); // of nodes, in any order

// A selector is `PATTERN` or `!PATTERN` for a node's name, or `KEY!=VALUE`.
// Returns true if the node has the name or the label that the selector mentions.
bool label_selector_mentions(const char *selector, const char *name, const struct labels *labels);
// Returns true if no selector with `!` mentions the node, and one of the others does unless there are none.
bool label_selectors_allow(const char *const *selectors, size_t count, const char *name,
                           const struct labels *labels);

#endif
