// secret_record.h - the secret record (kind 0x24): a value that only the listed recipients can decrypt.
//
// The value is padded to a multiple of 64 bytes and encrypted once with a random content key
// (XChaCha20-Poly1305). That key is boxed for each recipient (crypto_box: X25519, XSalsa20-Poly1305) from one
// ephemeral key pair, as in a sealed box. The recipients are the runners of the selected nodes, and the
// operator who set the value. Both keys are used for one record only, so the nonces are zero.
//
// The fleet, namespace, name, node selection and recipients are associated data. Otherwise an operator could
// copy the ciphertext into a record of another namespace, or into one that makes `secret sync` add other
// nodes.
//
// A version for many nodes is split into pages, so that a node needs one small record in a fleet of any size.
// Each page is a complete record with keys of its own, and speaks for the node ids that begin with its
// number. Every id has a page, so that a node also has the operator's word that it is no longer a recipient.
//
// Records are versioned like definitions (crdt/table_job_merge.h), and deleted by a `struct removal`.
#ifndef PROTO_RECORD_SECRET_RECORD_H
#define PROTO_RECORD_SECRET_RECORD_H

#include "proto/record/authority_records.h"
#include "proto/transport/diffie_hellman.h"

enum {
    SECRET_MALFORMED = 1,
    SECRET_VALUE_SIZE_MAX = 8 * 1024,
    SECRET_NODE_COUNT_MAX = 512, // nodes that one page is sealed to
    SECRET_PAGE_NODE_COUNT = 16, // a secret is split until its pages have at most this many nodes on average
    SECRET_PAGE_BITS_MAX = 10,
    SECRET_NODE_NAME_COUNT_MAX = 64, // names in a selection
    SECRET_PADDING_SIZE = 64,
    SECRET_TAG_SIZE = 16,
    SECRET_CIPHERTEXT_SIZE_MAX = SECRET_VALUE_SIZE_MAX + SECRET_PADDING_SIZE + SECRET_TAG_SIZE,
};

// The nodes for which a secret is meant: those in `nodes`, or, without names, the peers that match `where`.
struct secret_selection {
    struct labels where;
    const char *const *nodes;
    size_t node_count;
    bool has_workers; // workers that match `where` are selected too
};

struct secret_recipient {
    struct node_id id; // of a node or an operator
    uint8_t boxed_key[32 + SECRET_TAG_SIZE];
};

struct secret_page { // the node ids whose first `bits` bits are `number`; zeroed, all ids
    uint16_t number;
    uint8_t bits;
};

struct secret {
    char namespace_name[NAME_SIZE];
    char name[NAME_SIZE];
    uint64_t incarnation; // distinguishes the secret from deleted ones of the same name; always odd
    uint64_t version;
    uint64_t stamp;
    uint64_t value_stamp; // stamp of the version that set the value, or 0 if this one did
    uint64_t authority_number;
    struct secret_selection selection;
    struct secret_page page;
    struct public_key ephemeral_key;
    const struct secret_recipient *recipients; // sorted by id, without duplicates
    size_t recipient_count;
    struct bytes ciphertext;
};

// A decrypted value, followed by a zero byte. Call secret_value_wipe() after use.
struct secret_value {
    size_t size; // 1 to SECRET_VALUE_SIZE_MAX
    uint8_t data[SECRET_VALUE_SIZE_MAX + SECRET_PADDING_SIZE];
};

struct secret_reader { // a future recipient
    struct node_id id;
    struct public_key key; // X25519
};

struct secret_sealing {
    const struct fleet_id *fleet;
    const struct secret_reader *readers; // distinct ids, at most SECRET_NODE_COUNT_MAX + 1
    size_t reader_count;
    uint8_t content_key[32];        // random, and never used before
    struct dh_secret ephemeral_key; // random, and never used before
};

int secret_decode(struct bytes body, struct arena *arena, struct secret *ret) WARN_UNUSED;
void secret_encode(const struct secret *secret, struct buffer *out);

// Encrypts `value` into `secret`, whose names and selection must be set. The recipients and the ciphertext
// are allocated in `arena`. Returns false if a reader's key is not a usable X25519 key.
bool secret_seal(struct secret *secret, const struct secret_value *value,
                 const struct secret_sealing *sealing, struct arena *arena) WARN_UNUSED;
// Returns the number of the page that speaks for `id`, in a version with 2^bits pages.
uint16_t secret_page_of(const struct node_id *id, uint8_t bits);
bool secret_page_covers(struct secret_page page, const struct node_id *id);

// Returns the recipient with this id, or NULL.
const struct secret_recipient *secret_find_recipient(const struct secret *secret, const struct node_id *id);
// Decrypts the value with the key of recipient `id`. Returns false if `id` is no recipient, the key is wrong,
// or the ciphertext was made for another record.
bool secret_open(const struct secret *secret, const struct fleet_id *fleet, const struct node_id *id,
                 const struct dh_secret *key, struct secret_value *ret_value) WARN_UNUSED;
void secret_value_wipe(struct secret_value *value);

#endif
