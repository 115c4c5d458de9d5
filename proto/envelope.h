// envelope.h - a signed record as it is stored and passed on: who says what, and the proof.
//
// Layout (fixed, little endian):
//   kind u8 | version u8 | signer id 16 | signature 64 | body length u32 | body (protobuf) | proof (version
//   2)
// Signed bytes: "katydid-signed-1\0" | kind | version | fleet id 32 | signer's public key 32 | body.
// The record id is the BLAKE2b-256 of the signed bytes, never of the signature: Ed25519 signatures
// can be varied by their maker, ids must not. Records are kept byte for byte and parsed only after
// the signature holds. Genesis has a zero fleet id in its signed bytes, whatever fleet is asked for; its
// record id is the fleet id.
//
// Records of the table may be signed in groups of eight (version 2), because a person gives a fleet thousands
// at once. Then the signature is of "katydid-group-1\0" and the root of a Merkle tree over the eight record
// ids, and the proof says which of them this is (u8) and what leads from it to the root (3 hashes): each
// record still stands for itself, and who has just verified one of a group knows the signature of the others.
// Source: RFC 8032 (Ed25519), strict verification as libsodium does it; the tree as in RFC 9162.
#ifndef PROTO_ENVELOPE_H
#define PROTO_ENVELOPE_H

#include "proto/ids.h"
#include "proto/limits.h"

enum envelope_kind {
    ENVELOPE_GENESIS = 0x01,
    ENVELOPE_AUTHORITY = 0x02,
    ENVELOPE_INVITE = 0x10,
    ENVELOPE_ADMISSION = 0x11,
    ENVELOPE_KEYS = 0x12,
    ENVELOPE_NODE = 0x13,
    ENVELOPE_DEFINITION = 0x20,
    ENVELOPE_PAUSE = 0x21,
    ENVELOPE_DELETE = 0x22,
    ENVELOPE_ORDER = 0x23,
    ENVELOPE_ALIVE = 0x30,
    ENVELOPE_LEAVE = 0x31,
    ENVELOPE_SUSPICION = 0x32,
    ENVELOPE_CLAIM = 0x40,
    ENVELOPE_GRANT = 0x41,
    ENVELOPE_RESULT = 0x42,
    ENVELOPE_VERDICT = 0x43,
    ENVELOPE_CURSOR = 0x44,
    ENVELOPE_SEGMENT = 0x45,
    ENVELOPE_EVENT = 0x50,
};

enum {
    ENVELOPE_VERSION = 1,
    ENVELOPE_VERSION_GROUP = 2,
    ENVELOPE_GROUP_COUNT = 8,
    ENVELOPE_PROOF_SIZE = 1 + 3 * HASH_SIZE,
    ENVELOPE_SIGNATURE_OFFSET = 1 + 1 + NODE_ID_SIZE,
    ENVELOPE_HEADER_SIZE = ENVELOPE_SIGNATURE_OFFSET + SIGNATURE_SIZE + 4,
};

// A parsed envelope: views into the bytes it was read from.
struct envelope {
    uint8_t kind; // enum envelope_kind, or something this build does not know
    uint8_t version;
    struct node_id signer;
    struct signature signature;
    struct bytes body;
    struct bytes proof; // empty: signed alone
    struct bytes whole; // all of it
};

struct envelope_group { // whose signature held last; zeroed: none
    struct public_key key;
    struct signature signature;
    struct hash root;
};

enum {
    ENVELOPE_SHORT = 1,    // cut off, or bytes left over
    ENVELOPE_TOO_LARGE,    // over LIMIT_RECORD_SIZE_MAX, or the limit of its kind
    ENVELOPE_VERSION_NEW,  // a version this build does not read
    ENVELOPE_WRONG_SIGNER, // the key is not the one whose id stands in the header
    ENVELOPE_FORGED,       // the signature does not hold
};

// Reads the header; checks sizes, not the signature. 0 or ENVELOPE_SHORT, _TOO_LARGE, _VERSION_NEW.
int envelope_parse(struct bytes input, struct envelope *ret_envelope) WARN_UNUSED;

// Checks that `key` signed it for `fleet`. 0, ENVELOPE_WRONG_SIGNER or ENVELOPE_FORGED.
// On 0, *ret_id is the record id; NULL: nobody asks.
int envelope_verify(const struct envelope *envelope, const struct fleet_id *fleet,
                    const struct public_key *key, struct record_id *ret_id) WARN_UNUSED;
// The same of one record after the other: a signature that held for the last of its group holds for it.
int envelope_verify_next(const struct envelope *envelope, const struct fleet_id *fleet,
                         const struct public_key *key, struct envelope_group *last,
                         struct record_id *ret_id) WARN_UNUSED;

// The record id without checking the signature: for records verified before and stored since.
struct record_id envelope_id(const struct envelope *envelope, const struct fleet_id *fleet,
                             const struct public_key *key);

struct envelope_signer {
    struct fleet_id fleet; // zero for genesis
    struct public_key key;
    struct secret_key secret;
};

// Signs `body` and appends the envelope to `out`. Returns the record id.
struct record_id envelope_sign(const struct envelope_signer *signer, enum envelope_kind kind,
                               struct bytes body, struct buffer *out);

struct envelope_draft {
    enum envelope_kind kind; // of the table
    struct buffer *record;   // the body; becomes the envelope
    struct record_id id;     // filled in
};

// Signs them all, eight with one signature as long as there are so many.
void envelope_sign_all(const struct envelope_signer *signer, struct envelope_draft *drafts, size_t count);

// A key pair from a 32-byte seed that the caller drew.
void envelope_keypair(const uint8_t seed[32], struct public_key *ret_key, struct secret_key *ret_secret);

const char *envelope_outcome_text(int outcome);

#endif
