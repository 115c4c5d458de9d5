// signed_envelope.h - the envelope: the storage and wire format of a signed record.
//
// Layout (little endian):
//   kind u8 | version u8 | signer id 16 | signature 64 | body length u32 | body (protobuf) | proof (v2 only)
// Signed bytes: "katydid-signed-1\0" | kind | version | fleet id 32 | signer's public key 32 | body.
// The record id is the BLAKE2b-256 of the signed bytes. It excludes the signature, because a signer can
// produce different Ed25519 signatures for one message. Records are stored byte for byte, and bodies are
// parsed only after verification. Genesis is always signed with a zero fleet id, and its record id becomes
// the fleet id.
//
// Job table records and, since 1.2, output may be signed in groups of eight (version 2). The signature
// then covers "katydid-group-1\0" and the root of a Merkle tree over the eight record ids. The proof holds
// the record's position (u8) and its Merkle path (3 hashes). Each record can be verified alone, but the group
// needs only one signature check.
// Source: RFC 8032 (Ed25519) with libsodium's strict verification; Merkle tree as in RFC 9162.
#ifndef PROTO_RECORD_SIGNED_ENVELOPE_H
#define PROTO_RECORD_SIGNED_ENVELOPE_H

#include "proto/base/ids.h"
#include "proto/base/limits.h"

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
    ENVELOPE_RUN_REQUEST = 0x23,
    ENVELOPE_SECRET = 0x24,
    ENVELOPE_ALIVE = 0x30,
    ENVELOPE_LEAVE = 0x31,
    ENVELOPE_SUSPICION = 0x32,
    ENVELOPE_OUTLINE = 0x39,
    ENVELOPE_CLAIM = 0x40,
    ENVELOPE_VOTE = 0x41,
    ENVELOPE_RESULT = 0x42,
    ENVELOPE_SKIP = 0x43,
    ENVELOPE_CURSOR = 0x44,
    ENVELOPE_SEGMENT = 0x45,
    ENVELOPE_EVENT = 0x50,
};
// No record has this kind. It sets the signatures of redacted entries apart (node/ledger/audit_entry.h).
#define ENVELOPE_REDACTED 0x3a

enum {
    ENVELOPE_VERSION = 1,
    ENVELOPE_VERSION_GROUP = 2,
    ENVELOPE_GROUP_COUNT = 8,
    ENVELOPE_PROOF_SIZE = 1 + 3 * HASH_SIZE,
    ENVELOPE_SIGNATURE_OFFSET = 1 + 1 + NODE_ID_SIZE,
    ENVELOPE_HEADER_SIZE = ENVELOPE_SIGNATURE_OFFSET + SIGNATURE_SIZE + 4,
};

// A parsed envelope. Its slices point into the input.
struct envelope {
    uint8_t kind; // enum envelope_kind, or a value unknown to this build
    uint8_t version;
    struct node_id signer;
    struct signature signature;
    struct bytes body;
    struct bytes proof; // Merkle proof, or empty if the record was signed alone
    struct bytes raw;   // the complete envelope
};

// The last verified signature that covers a group of records, cached so that the group's other records need
// no signature check. Zeroed if none.
struct envelope_group {
    struct public_key key;
    struct signature signature;
    struct hash root;
};

enum {
    ENVELOPE_SHORT = 1,    // truncated, or followed by extra bytes
    ENVELOPE_TOO_LARGE,    // exceeds LIMIT_RECORD_SIZE_MAX or the limit for its kind
    ENVELOPE_VERSION_NEW,  // unsupported envelope version
    ENVELOPE_WRONG_SIGNER, // the key does not match the signer id in the header
    ENVELOPE_FORGED,       // the signature is invalid
};

enum { ENVELOPE_SIGNER_OFFSET = 2 }; // in the bytes of an envelope that envelope_parse() has accepted

// Parses an envelope without checking its signature. Returns 0, ENVELOPE_SHORT, _TOO_LARGE or _VERSION_NEW.
int envelope_parse(struct bytes input, struct envelope *ret_envelope) WARN_UNUSED;

// Verifies that `key` signed the record for `fleet`. Returns 0, ENVELOPE_WRONG_SIGNER or ENVELOPE_FORGED. On
// success sets *ret_id, unless ret_id is NULL.
int envelope_verify(const struct envelope *envelope, const struct fleet_id *fleet,
                    const struct public_key *key, struct record_id *ret_id) WARN_UNUSED;
// Like envelope_verify(), but skips the signature check if the record shares its signature with the group of
// records cached in `last`.
int envelope_verify_next(const struct envelope *envelope, const struct fleet_id *fleet,
                         const struct public_key *key, struct envelope_group *last,
                         struct record_id *ret_id) WARN_UNUSED;

// Returns the record id without checking the signature.
struct record_id envelope_id(const struct envelope *envelope, const struct fleet_id *fleet,
                             const struct public_key *key);

struct envelope_signer {
    struct fleet_id fleet; // zero for genesis
    struct public_key key;
    struct secret_key secret;
    // If set, signs in place of `secret`, for a key that is held elsewhere. Returns only with a valid
    // signature.
    void (*sign)(const struct public_key *key, struct bytes message, struct signature *ret);
};

// Signs `body` and appends the envelope to `out`. Returns the record id.
struct record_id envelope_sign(const struct envelope_signer *signer, enum envelope_kind kind,
                               struct bytes body, struct buffer *out);

struct envelope_draft {
    enum envelope_kind kind; // output, or a kind of record that the job table holds
    struct buffer *record;   // holds the body on input and the envelope on output
    struct record_id id;     // output
    struct hash neighbour;   // id of another record that the signature is to cover, or zero
};

// Signs up to eight drafts, or up to four and their neighbours, with one signature.
void envelope_sign_group(const struct envelope_signer *signer, struct envelope_draft *drafts, size_t count);
// Signs all the records in `drafts`. Each group of eight shares one signature, and any left over are signed
// individually. If any has a neighbour, all are signed in groups of up to four.
void envelope_sign_all(const struct envelope_signer *signer, struct envelope_draft *drafts, size_t count);

// Returns the id of the leaf beside a grouped record, or zero. The signer can name any id there.
struct hash envelope_neighbour(const struct envelope *envelope);

// Derives a signing key pair from a random 32-byte seed.
void envelope_keypair(const uint8_t seed[32], struct public_key *ret_key, struct secret_key *ret_secret);

const char *envelope_outcome_text(int outcome);

// The parts of signing and writing, for code that assembles envelopes itself.
struct hash envelope_group_root(const struct hash *id, struct bytes proof);
void envelope_group_signed_bytes(const struct hash *root, struct buffer *out);
size_t envelope_body_max(uint8_t kind);
void envelope_sign_bytes(const struct envelope_signer *signer, struct bytes message, struct signature *ret);
void envelope_write(const struct envelope *envelope, struct buffer *out);

#endif
