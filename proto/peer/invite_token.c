#include "proto/peer/invite_token.h"

#include <sodium.h>
#include <string.h>

enum {
    CHECKSUM_SIZE = 4,
    FIXED_SIZE = 1 + HASH_SIZE + 8 + HASH_SIZE + PUBLIC_KEY_SIZE + TOKEN_SEED_SIZE + HASH_SIZE,
    ADDRESS_SIZE_MAX = 1 + 16 + 2,
    SIZE_MIN = FIXED_SIZE + 1 + CHECKSUM_SIZE,
    DECODED_SIZE_MAX = SIZE_MIN + LIMIT_ADDRESS_COUNT_MAX * ADDRESS_SIZE_MAX,
};

static const char alphabet[] = "0123456789abcdefghjkmnpqrstvwxyz";

// Returns the hash whose first CHECKSUM_SIZE bytes are the checksum.
static struct hash checksum_of(struct bytes data)
{
    return hash_tagged("katydid-token-1", data);
}

// --- base32 ---

static void base32_encode(struct bytes data, struct buffer *out)
{
    uint32_t bits = 0;
    unsigned count = 0; // number of low bits of `bits` not yet written
    for (size_t i = 0; i < data.size; i++) {
        bits = bits << 8 | data.data[i];
        for (count += 8; count >= 5; count -= 5)
            buffer_add_u8(out, (uint8_t)alphabet[bits >> (count - 5) & 31]);
    }
    if (count)
        buffer_add_u8(out, (uint8_t)alphabet[bits << (5 - count) & 31]);
}

static bool is_space(uint8_t character)
{
    return character == ' ' || character == '\t' || character == '\r' || character == '\n';
}

// Returns the value (0-31) of a base32 character, or -1.
static int value_of(uint8_t character)
{
    uint8_t lower = character >= 'A' && character <= 'Z' ? (uint8_t)(character + 32) : character;
    if (lower == 'o')
        return 0;
    if (lower == 'i' || lower == 'l')
        return 1;
    const char *found = lower ? strchr(alphabet, lower) : NULL;
    return found ? (int)(found - alphabet) : -1;
}

struct decoded {
    uint8_t data[DECODED_SIZE_MAX];
    size_t size;
    uint8_t rest;        // leftover bits after the last complete byte
    unsigned rest_count; // number of leftover bits; 5 or more means an extra character
};

static int base32_decode(struct bytes text, struct decoded *decoded, size_t *ret_position)
{
    uint32_t bits = 0;
    unsigned count = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (is_space(text.data[i]))
            continue;
        int value = value_of(text.data[i]);
        if (value < 0) {
            *ret_position = i + 1;
            return TOKEN_BAD_CHARACTER;
        }
        bits = bits << 5 | (uint32_t)value;
        count += 5;
        if (count < 8)
            continue;
        if (decoded->size == DECODED_SIZE_MAX)
            return TOKEN_TOO_LONG;
        count -= 8;
        decoded->data[decoded->size++] = (uint8_t)(bits >> count);
    }
    decoded->rest = (uint8_t)(bits & ((1u << count) - 1));
    decoded->rest_count = count;
    return decoded->size == 0 && count == 0 ? TOKEN_EMPTY : 0;
}

// --- contents ---

void token_encode(const struct token *token, struct buffer *out)
{
    CLEANUP(buffer_deinit) struct buffer data = {0};
    assert(token->address_count >= 1 && token->address_count <= LIMIT_ADDRESS_COUNT_MAX);
    buffer_add_u8(&data, TOKEN_VERSION);
    buffer_add(&data, token->fleet.hash.b, HASH_SIZE);
    buffer_add_u64(&data, token->authority_number);
    buffer_add(&data, token->authority_head.b, HASH_SIZE);
    buffer_add(&data, token->inviter_key.b, PUBLIC_KEY_SIZE);
    buffer_add(&data, token->seed, TOKEN_SEED_SIZE);
    buffer_add(&data, token->invite.b, HASH_SIZE);
    buffer_add_u8(&data, (uint8_t)token->address_count);
    for (size_t i = 0; i < token->address_count; i++) {
        const struct address *address = &token->addresses[i];
        assert(address->ip_size == 4 || address->ip_size == 16);
        buffer_add_u8(&data, address->ip_size);
        buffer_add(&data, address->ip, address->ip_size);
        buffer_add_u16(&data, address->port);
    }
    struct hash checksum = checksum_of(buffer_view(&data));
    buffer_add(&data, checksum.b, CHECKSUM_SIZE);
    base32_encode(buffer_view(&data), out);
    sodium_memzero(data.data, data.size);
}

static bool read_address(struct reader *reader, struct address *ret_address)
{
    struct address address = {.ip_size = reader_u8(reader)};
    if (address.ip_size != 4 && address.ip_size != 16)
        return false;
    reader_copy(reader, address.ip, address.ip_size);
    address.port = reader_u16(reader);
    *ret_address = address;
    return !reader->failed;
}

enum shape { SHAPE_RIGHT, SHAPE_SHORT, SHAPE_LONG, SHAPE_WRONG };

// Parses the fields before the checksum, without verifying the checksum.
static enum shape read_contents(struct bytes data, struct token *token)
{
    struct reader reader = reader_of(data);
    reader_u8(&reader);
    reader_copy(&reader, token->fleet.hash.b, HASH_SIZE);
    token->authority_number = reader_u64(&reader);
    reader_copy(&reader, token->authority_head.b, HASH_SIZE);
    reader_copy(&reader, token->inviter_key.b, PUBLIC_KEY_SIZE);
    reader_copy(&reader, token->seed, TOKEN_SEED_SIZE);
    reader_copy(&reader, token->invite.b, HASH_SIZE);
    token->address_count = reader_u8(&reader);
    if (reader.failed)
        return SHAPE_SHORT;
    if (token->address_count < 1 || token->address_count > LIMIT_ADDRESS_COUNT_MAX)
        return SHAPE_WRONG;
    for (size_t i = 0; i < token->address_count; i++)
        if (!read_address(&reader, &token->addresses[i]))
            return reader.failed ? SHAPE_SHORT : SHAPE_WRONG;
    return reader.rest.size ? SHAPE_LONG : SHAPE_RIGHT;
}

// Guesses why an invite token's checksum does not match, and returns the corresponding TOKEN_* error.
static int guess_damage(uint8_t version, enum shape shape)
{
    if (version != TOKEN_VERSION)
        return TOKEN_BAD_CHECKSUM;
    return shape == SHAPE_SHORT ? TOKEN_TRUNCATED : shape == SHAPE_LONG ? TOKEN_TOO_LONG : TOKEN_BAD_CHECKSUM;
}

static int read_token(struct bytes data, struct token *token)
{
    if (data.size <= CHECKSUM_SIZE)
        return TOKEN_TRUNCATED;
    struct bytes contents = bytes_of(data.data, data.size - CHECKSUM_SIZE);
    enum shape shape = read_contents(contents, token);
    struct hash checksum = checksum_of(contents);
    if (memcmp(checksum.b, data.data + contents.size, CHECKSUM_SIZE) != 0)
        return guess_damage(data.data[0], shape);
    if (data.data[0] != TOKEN_VERSION)
        return TOKEN_OTHER_VERSION;
    return shape == SHAPE_RIGHT ? 0 : TOKEN_MALFORMED;
}

// Rejects extra characters and non-zero leftover bits, so that each token has only one encoding.
static int check_leftover(const struct decoded *decoded)
{
    if (decoded->rest_count >= 5)
        return TOKEN_TOO_LONG;
    return decoded->rest ? TOKEN_BAD_CHECKSUM : 0;
}

int token_decode(struct bytes text, struct token *ret_token, size_t *ret_position)
{
    struct decoded decoded = {0};
    struct token token = {0};
    int outcome = base32_decode(text, &decoded, ret_position);
    if (outcome == 0)
        outcome = read_token(bytes_of(decoded.data, decoded.size), &token);
    if (outcome == 0)
        outcome = check_leftover(&decoded);
    if (outcome == 0)
        *ret_token = token;
    sodium_memzero(&decoded, sizeof decoded);
    sodium_memzero(&token, sizeof token);
    return outcome;
}

const char *token_outcome_text(int outcome)
{
    static const char *const TEXTS[] = {
        [0] = "ok",
        [TOKEN_EMPTY] = "there is no token in the input",
        [TOKEN_BAD_CHARACTER] = "the token contains an invalid character",
        [TOKEN_TRUNCATED] = "the token is truncated: its end is missing",
        [TOKEN_TOO_LONG] = "the token is too long: extra text was pasted with it",
        [TOKEN_BAD_CHECKSUM] = "the token is mistyped: its checksum does not match",
        [TOKEN_OTHER_VERSION] =
            "the token was created by another version of katydid: install the same version on both machines",
        [TOKEN_MALFORMED] = "the token's contents are invalid: ask for a new one",
    };
    return TEXT_AT(TEXTS, outcome, "unknown");
}

void token_tag(const struct fleet_id *fleet, const struct public_key *token_key,
               uint8_t ret_tag[TOKEN_TAG_SIZE])
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-token-tag-1");
    hasher_add(&hasher, fleet->hash.b, HASH_SIZE);
    hasher_add(&hasher, token_key->b, PUBLIC_KEY_SIZE);
    struct hash hash = hasher_finish(&hasher);
    memcpy(ret_tag, hash.b, TOKEN_TAG_SIZE);
}
