// directory_record.h - a signed directory record: an invite, an admission, a keys record or a node record.
#ifndef CRDT_DIRECTORY_RECORD_H
#define CRDT_DIRECTORY_RECORD_H

#include "crdt/avl_tree.h"
#include "proto/record/authority_records.h"
#include "proto/record/signed_envelope.h"

struct directory_record {
    struct tree_node by_id; // must be the first member
    struct record_id id;
    struct tree_node by_use;               // link in directory.uses; admissions only
    const struct directory_record *invite; // for a valid admission, the invite that supplies its labels
    struct directory_record *next;         // next record about the same node
    struct arena arena;                    // memory that the pointers in `body` point into
    union {
        struct invite invite;
        struct admission admission;
        struct node_keys keys;
        struct node_record node;
    } body;
    uint64_t stamp; // sort key for anti-entropy, chosen so that prerequisites come first
    struct node_id signer;
    struct node_id subject; // node that the record describes; zero for an invite
    uint32_t size;          // size of `envelope` in bytes
    uint8_t kind;           // enum envelope_kind
    bool is_live;           // valid under the current authority log and not superseded
    bool is_expelling;      // this is a node record that validly expels its subject
    uint8_t envelope[];     // the signed bytes as received
};

// Decodes a verified envelope of kind 0x10 to 0x13. Returns NULL if it is malformed.
struct directory_record *directory_record_new(const struct record_id *id, const struct envelope *envelope);
void directory_record_free(struct directory_record *record);
struct bytes directory_record_bytes(const struct directory_record *record);
int directory_record_compare(const struct tree_node *node, const void *id);
// Tree comparator for `by_use`: orders admissions by invite, then use number.
int directory_record_compare_use(const struct tree_node *node, const void *admission);

// Returns true if `name` matches the invite's name pattern.
bool directory_record_allows_name(const struct invite *invite, const char *name);
// Compares two records by serial, then record id.
int directory_record_order(const struct directory_record *a, const struct directory_record *b);

#endif
