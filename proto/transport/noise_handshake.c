#include "proto/transport/noise_handshake.h"

#include <sodium.h>
#include <string.h>

enum { BLOCK_SIZE = 128 }; // BLAKE2b block size, for HMAC

static const char protocol_name[] = "Noise_XXpsk0_25519_ChaChaPoly_BLAKE2b";

// The tokens of the three handshake messages, named as in the specification.
enum token { NO_TOKEN, TOKEN_PSK, TOKEN_E, TOKEN_S, TOKEN_EE, TOKEN_ES, TOKEN_SE };

static const enum token pattern[3][5] = {
    {TOKEN_PSK, TOKEN_E},
    {TOKEN_E, TOKEN_EE, TOKEN_S, TOKEN_ES},
    {TOKEN_S, TOKEN_SE},
};

// --- hash, HMAC, HKDF ---

static void hash_two(struct bytes first, struct bytes second, uint8_t ret_hash[NOISE_HASH_SIZE])
{
    crypto_generichash_blake2b_state state;
    crypto_generichash_blake2b_init(&state, NULL, 0, NOISE_HASH_SIZE);
    if (first.size)
        crypto_generichash_blake2b_update(&state, first.data, first.size);
    if (second.size)
        crypto_generichash_blake2b_update(&state, second.data, second.size);
    crypto_generichash_blake2b_final(&state, ret_hash, NOISE_HASH_SIZE);
    sodium_memzero(&state, sizeof state);
}

// HMAC-BLAKE2b (RFC 2104) with a hash-sized key. Noise requires this rather than BLAKE2b's own keyed mode.
static void hmac(const uint8_t key[NOISE_HASH_SIZE], struct bytes data, uint8_t ret_mac[NOISE_HASH_SIZE])
{
    uint8_t pad[BLOCK_SIZE], inner[NOISE_HASH_SIZE];
    memset(pad, 0x36, sizeof pad);
    for (size_t i = 0; i < NOISE_HASH_SIZE; i++)
        pad[i] ^= key[i];
    hash_two(bytes_of(pad, sizeof pad), data, inner);
    for (size_t i = 0; i < BLOCK_SIZE; i++)
        pad[i] ^= 0x36 ^ 0x5c;
    hash_two(bytes_of(pad, sizeof pad), bytes_of(inner, sizeof inner), ret_mac);
    sodium_memzero(pad, sizeof pad);
    sodium_memzero(inner, sizeof inner);
}

// Derives `count` keys with HKDF.
static void hkdf(const uint8_t chain[NOISE_HASH_SIZE], struct bytes input, size_t count,
                 uint8_t (*ret_keys)[NOISE_HASH_SIZE])
{
    uint8_t secret[NOISE_HASH_SIZE], block[NOISE_HASH_SIZE + 1];
    size_t size = 0; // bytes of the previous key in `block`
    hmac(chain, input, secret);
    for (size_t i = 0; i < count; i++) {
        block[size] = (uint8_t)(i + 1);
        hmac(secret, bytes_of(block, size + 1), ret_keys[i]);
        memcpy(block, ret_keys[i], NOISE_HASH_SIZE);
        size = NOISE_HASH_SIZE;
    }
    sodium_memzero(secret, sizeof secret);
    sodium_memzero(block, sizeof block);
}

// --- the cipher of one direction ---

static void cipher_start(struct noise_cipher *cipher, const uint8_t key[NOISE_KEY_SIZE])
{
    memcpy(cipher->key, key, NOISE_KEY_SIZE);
    cipher->nonce = 0;
}

int noise_cipher_seal(struct noise_cipher *cipher, struct bytes associated, struct bytes plain,
                      struct buffer *out)
{
    if (cipher->nonce == UINT64_MAX)
        return NOISE_EXHAUSTED;
    uint8_t nonce[crypto_aead_chacha20poly1305_IETF_NPUBBYTES] = {0};
    size_t start = out->size;
    bytes_store(cipher->nonce++, nonce + 4, 8);
    out->size += plain.size + NOISE_TAG_SIZE;
    GROW(out->data, out->size, out->capacity);
    crypto_aead_chacha20poly1305_ietf_encrypt(out->data + start, NULL, plain.size ? plain.data : nonce,
                                              plain.size, associated.data, associated.size, NULL, nonce,
                                              cipher->key);
    return 0;
}

int noise_cipher_open(struct noise_cipher *cipher, struct bytes associated, struct bytes sealed, uint8_t *out)
{
    if (cipher->nonce == UINT64_MAX)
        return NOISE_EXHAUSTED;
    if (sealed.size < NOISE_TAG_SIZE)
        return NOISE_MALFORMED;
    uint8_t nonce[crypto_aead_chacha20poly1305_IETF_NPUBBYTES] = {0};
    bytes_store(cipher->nonce, nonce + 4, 8);
    if (crypto_aead_chacha20poly1305_ietf_decrypt(out, NULL, NULL, sealed.data, sealed.size, associated.data,
                                                  associated.size, nonce, cipher->key) != 0)
        return NOISE_FORGED;
    cipher->nonce++;
    return 0;
}

// --- symmetric state ---

static struct bytes transcript(const struct noise_handshake *handshake)
{
    return bytes_of(handshake->hash, sizeof handshake->hash);
}

static void mix_hash(struct noise_handshake *handshake, struct bytes data)
{
    hash_two(transcript(handshake), data, handshake->hash);
}

static void mix_key(struct noise_handshake *handshake, const uint8_t shared[DH_SIZE])
{
    uint8_t keys[2][NOISE_HASH_SIZE];
    hkdf(handshake->chain, bytes_of(shared, DH_SIZE), 2, keys);
    memcpy(handshake->chain, keys[0], NOISE_HASH_SIZE);
    cipher_start(&handshake->cipher, keys[1]);
    sodium_memzero(keys, sizeof keys);
}

static void mix_shared(struct noise_handshake *handshake)
{
    uint8_t keys[3][NOISE_HASH_SIZE];
    hkdf(handshake->chain, bytes_of(handshake->shared, sizeof handshake->shared), 3, keys);
    memcpy(handshake->chain, keys[0], NOISE_HASH_SIZE);
    mix_hash(handshake, bytes_of(keys[1], NOISE_HASH_SIZE));
    cipher_start(&handshake->cipher, keys[2]);
    sodium_memzero(keys, sizeof keys);
}

// Mixes an ephemeral public key into both the transcript hash and the cipher key. Without the latter, the
// cipher key would at first depend only on the pre-shared key, so all handshakes would start with the same
// key and nonce.
static void mix_ephemeral(struct noise_handshake *handshake, const struct public_key *key)
{
    mix_hash(handshake, bytes_of(key->b, PUBLIC_KEY_SIZE));
    mix_key(handshake, key->b);
}

// Performs the Diffie-Hellman step for the Noise token ee, es or se (e = ephemeral key, s = static key). The
// first letter selects the initiator's key, the second the responder's.
static int mix_token(struct noise_handshake *handshake, enum token token)
{
    bool ours_is_identity = handshake->initiator ? token == TOKEN_SE : token == TOKEN_ES;
    bool theirs_is_identity = token != TOKEN_EE && !ours_is_identity;
    uint8_t shared[DH_SIZE];
    if (!dh_agree(ours_is_identity ? &handshake->identity : &handshake->ephemeral,
                  theirs_is_identity ? &handshake->remote_identity : &handshake->remote_ephemeral, shared))
        return NOISE_BAD_KEY;
    mix_key(handshake, shared);
    sodium_memzero(shared, sizeof shared);
    return 0;
}

static int seal_and_mix(struct noise_handshake *handshake, struct bytes plain, struct buffer *out)
{
    size_t start = out->size;
    int outcome = noise_cipher_seal(&handshake->cipher, transcript(handshake), plain, out);
    if (outcome == 0)
        mix_hash(handshake, bytes_of(out->data + start, out->size - start));
    return outcome;
}

static int open_and_mix(struct noise_handshake *handshake, struct bytes sealed, uint8_t *out)
{
    int outcome = noise_cipher_open(&handshake->cipher, transcript(handshake), sealed, out);
    if (outcome == 0)
        mix_hash(handshake, sealed);
    return outcome;
}

void noise_handshake_init(struct noise_handshake *handshake, const struct noise_options *options)
{
    static_assert(sizeof protocol_name - 1 <= NOISE_HASH_SIZE,
                  "the protocol name must be short enough to be padded");
    *handshake = (struct noise_handshake){.initiator = options->initiator,
                                          .identity = options->identity,
                                          .ephemeral = options->ephemeral,
                                          .identity_key = dh_public_of(&options->identity),
                                          .ephemeral_key = dh_public_of(&options->ephemeral)};
    memcpy(handshake->shared, options->shared, sizeof handshake->shared);
    memcpy(handshake->hash, protocol_name, sizeof protocol_name - 1);
    memcpy(handshake->chain, handshake->hash, sizeof handshake->chain);
    mix_hash(handshake, options->prologue);
}

void noise_handshake_deinit(struct noise_handshake *handshake)
{
    sodium_memzero(handshake, sizeof *handshake);
}

// --- messages ---

static int write_token(struct noise_handshake *handshake, enum token token, struct buffer *out)
{
    switch (token) {
    case TOKEN_PSK:
        mix_shared(handshake);
        return 0;
    case TOKEN_E:
        buffer_add(out, handshake->ephemeral_key.b, PUBLIC_KEY_SIZE);
        mix_ephemeral(handshake, &handshake->ephemeral_key);
        return 0;
    case TOKEN_S:
        return seal_and_mix(handshake, bytes_of(handshake->identity_key.b, PUBLIC_KEY_SIZE), out);
    default:
        return mix_token(handshake, token);
    }
}

static int read_token(struct noise_handshake *handshake, enum token token, struct reader *reader)
{
    struct bytes sealed;
    switch (token) {
    case TOKEN_PSK:
        mix_shared(handshake);
        return 0;
    case TOKEN_E:
        reader_copy(reader, handshake->remote_ephemeral.b, PUBLIC_KEY_SIZE);
        if (reader->failed)
            return NOISE_MALFORMED;
        mix_ephemeral(handshake, &handshake->remote_ephemeral);
        return 0;
    case TOKEN_S:
        sealed = reader_bytes(reader, PUBLIC_KEY_SIZE + NOISE_TAG_SIZE);
        if (reader->failed)
            return NOISE_MALFORMED;
        return open_and_mix(handshake, sealed, handshake->remote_identity.b);
    default:
        return mix_token(handshake, token);
    }
}

static bool is_writing(const struct noise_handshake *handshake)
{
    return handshake->initiator == (handshake->message % 2 == 0);
}

static bool is_live(const struct noise_handshake *handshake)
{
    return !handshake->failed && handshake->message < 3;
}

static int write_message(struct noise_handshake *handshake, struct bytes payload, struct buffer *out)
{
    const enum token *token = pattern[handshake->message];
    size_t start = out->size;
    for (; *token != NO_TOKEN; token++) {
        int outcome = write_token(handshake, *token, out);
        if (outcome)
            return outcome;
    }
    if (payload.size > NOISE_MESSAGE_SIZE_MAX - (out->size - start) - NOISE_TAG_SIZE)
        return NOISE_MALFORMED;
    return seal_and_mix(handshake, payload, out);
}

static int read_message(struct noise_handshake *handshake, struct bytes message, struct buffer *out)
{
    struct reader reader = reader_of(message);
    for (const enum token *token = pattern[handshake->message]; *token != NO_TOKEN; token++) {
        int outcome = read_token(handshake, *token, &reader);
        if (outcome)
            return outcome;
    }
    if (reader.rest.size < NOISE_TAG_SIZE)
        return NOISE_MALFORMED;
    size_t start = out->size, size = reader.rest.size - NOISE_TAG_SIZE;
    // Append the ciphertext only to reserve space; decryption overwrites it with the plaintext.
    buffer_add(out, reader.rest.data, size);
    return open_and_mix(handshake, reader.rest, size ? out->data + start : NULL);
}

static int finish_step(struct noise_handshake *handshake, int outcome, struct buffer *out, size_t start)
{
    if (outcome == 0) {
        handshake->message++;
        return 0;
    }
    handshake->failed = true;
    out->size = start;
    return outcome;
}

int noise_handshake_write(struct noise_handshake *handshake, struct bytes payload, struct buffer *out)
{
    size_t start = out->size;
    if (!is_live(handshake) || !is_writing(handshake))
        return NOISE_OUT_OF_TURN;
    return finish_step(handshake, write_message(handshake, payload, out), out, start);
}

int noise_handshake_read(struct noise_handshake *handshake, struct bytes message, struct buffer *out)
{
    size_t start = out->size;
    if (!is_live(handshake) || is_writing(handshake))
        return NOISE_OUT_OF_TURN;
    if (message.size > NOISE_MESSAGE_SIZE_MAX)
        return finish_step(handshake, NOISE_MALFORMED, out, start);
    return finish_step(handshake, read_message(handshake, message, out), out, start);
}

bool noise_handshake_is_done(const struct noise_handshake *handshake)
{
    return !handshake->failed && handshake->message == 3;
}

void noise_handshake_split(const struct noise_handshake *handshake, struct noise_cipher *ret_send,
                           struct noise_cipher *ret_receive)
{
    assert(noise_handshake_is_done(handshake));
    uint8_t keys[2][NOISE_HASH_SIZE]; // initiator's sending key, then the responder's
    hkdf(handshake->chain, bytes_of(NULL, 0), 2, keys);
    cipher_start(handshake->initiator ? ret_send : ret_receive, keys[0]);
    cipher_start(handshake->initiator ? ret_receive : ret_send, keys[1]);
    sodium_memzero(keys, sizeof keys);
}
