// directory_record.h - a signed record about fleet membership. It is an invite, an admission (a node joined
// with an invite), a keys record (a node's public keys) or a node record (an operator's settings for a node).
#ifndef CRDT_DIRECTORY_RECORD_H
#define CRDT_DIRECTORY_RECORD_H

#include "crdt/authority_log.h"
#include "crdt/avl_tree.h"
#include "proto/record/authority_records.h"
#include "proto/record/signed_envelope.h"

struct directory_record {
    struct tree_node by_id; // must be the first member
    struct record_id id;
    // If this record admits a node, the invite that the node used, which supplies its labels
    const struct directory_record *invite;
    struct directory_record *next; // next record about the same node, or next final revocation
    struct arena arena;            // memory that the pointers in `body` point into
    union {
        struct invite invite;
        struct admission admission;
        struct node_keys keys;
        struct node_record node;
    } body;
    // Sort key used when syncing with peers, chosen so that a record comes after the records that it depends
    // on
    uint64_t stamp;
    struct node_id signer;
    struct node_id subject; // node that the record describes; zero for an invite
    uint32_t size;          // size of `envelope` in bytes
    uint32_t next_use;      // of a valid invite: 1 more than the highest use in its admissions, or 0
    uint8_t kind;           // enum envelope_kind
    bool is_live;           // valid under the current authority log and not superseded
    bool is_charged;        // counts towards the share of a key
    bool is_expelling;      // this record expels the node `subject`
    uint8_t envelope[];     // the signed bytes as received
};

// Decodes a verified envelope of kind 0x10 to 0x13. Returns NULL if it is malformed.
struct directory_record *directory_record_new(const struct record_id *id, const struct envelope *envelope);
void directory_record_free(struct directory_record *record);
struct bytes directory_record_bytes(const struct directory_record *record);
int directory_record_compare(const struct tree_node *node, const void *id);

// Returns true if `name` matches the invite's name pattern.
bool directory_record_allows_name(const struct invite *invite, const char *name);
// Returns true if the invite `record` is for the same token as `invite`.
bool directory_record_has_token(const struct directory_record *record, const struct invite *invite);
// Returns true if one key signed both invites for the same token and number of uses. A token has such a
// sibling for each peer that accepts it.
bool directory_record_is_sibling(const struct directory_record *one, const struct directory_record *other);
// Returns true if `kept`, a list of id prefixes, contains `id`.
bool directory_record_is_listed(struct bytes kept, const struct record_id *id);
// Returns true if a key without restrictions signed `invite`. If the key was narrowed since, that holds only
// for an admission that the narrowing grant lists. `admission` is NULL for a node that is about to join.
bool directory_record_is_unrestricted(const struct directory_record *invite, const struct hash *admission,
                                      const struct authority_log *log);
// Compares two records by serial, then record id.
int directory_record_order(const struct directory_record *a, const struct directory_record *b);

#endif
