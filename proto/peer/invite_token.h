// invite_token.h - the invite token: tells a joining node which addresses to contact and which fleet to
// trust.
//
//   version u8 | fleet id 32 | authority number u64 | authority head 32 | inviter's datagram key 32 |
//   seed 32 | invite id 32 | count u8 | count times {ip size u8 (4, 16), ip, port u16} | checksum 4
// The checksum comes last in every version. It is the start of the BLAKE2b-256 of "katydid-token-1\0" and the
// preceding bytes. The text form is Crockford base32 (no i, l, o, u), lower case, without padding. The
// decoder also accepts upper case, whitespace, o for 0, and i or l for 1. The seed is a secret that lets its
// holder join, so it must never appear in a command-line argument, a log or a record.
#ifndef PROTO_PEER_INVITE_TOKEN_H
#define PROTO_PEER_INVITE_TOKEN_H

#include "proto/base/address.h"
#include "proto/base/ids.h"
#include "proto/base/limits.h"

enum {
    TOKEN_VERSION = 1,
    TOKEN_SEED_SIZE = 32,
    TOKEN_TAG_SIZE = 8,
};

enum {
    TOKEN_EMPTY = 1,
    TOKEN_BAD_CHARACTER,
    TOKEN_TRUNCATED,
    TOKEN_TOO_LONG,
    TOKEN_BAD_CHECKSUM,
    TOKEN_OTHER_VERSION, // valid checksum, but an unsupported version
    TOKEN_MALFORMED,     // valid checksum, but invalid contents
};

struct token {
    struct fleet_id fleet;
    uint64_t authority_number; // the inviter's authority log must reach at least this entry
    struct hash authority_head;
    struct public_key inviter_key; // X25519 key with which the inviter must authenticate
    uint8_t seed[TOKEN_SEED_SIZE]; // seed of the token's signing key pair
    struct hash invite;            // record id of the invite, to which the joining node binds its signature
    struct address addresses[LIMIT_ADDRESS_COUNT_MAX];
    size_t address_count; // at least one
};

// Appends the token's text form, without a newline.
void token_encode(const struct token *token, struct buffer *out);

// Decodes a token. Returns 0 or a TOKEN_* error. On TOKEN_BAD_CHARACTER, *ret_position is the 1-based
// position of the character.
int token_decode(struct bytes text, struct token *ret_token, size_t *ret_position) WARN_UNUSED;

// Returns an error message for the user, without a full stop.
const char *token_outcome_text(int outcome);

// Computes the tag that a joining node sends so that the inviting node can find the matching invite. The tag
// reveals nothing to anyone else.
void token_tag(const struct fleet_id *fleet, const struct public_key *token_key,
               uint8_t ret_tag[TOKEN_TAG_SIZE]);

#endif
