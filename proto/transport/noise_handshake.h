// noise_handshake.h - the Noise handshake, which authenticates two nodes and gives them one key per
// direction.
//
// Implements Noise_XXpsk0_25519_ChaChaPoly_BLAKE2b (Noise Protocol Framework, revision 34,
// noiseprotocol.org):
//
//   -> psk, e            the initiator's ephemeral key; any holder of the pre-shared key can read the payload
//   <- e, ee, s, es      the responder's ephemeral key, then its encrypted identity
//   -> s, se             the initiator's identity, encrypted to the authenticated responder
//
// The pre-shared key is mixed in first, so every payload is encrypted and a party without that key gets no
// reply. Reading a message successfully proves that both sides have the same transcript so far. The caller
// supplies the ephemeral secret and must never reuse it. noise_handshake_deinit erases all keys.
#ifndef PROTO_TRANSPORT_NOISE_HANDSHAKE_H
#define PROTO_TRANSPORT_NOISE_HANDSHAKE_H

#include "proto/transport/diffie_hellman.h"

enum {
    NOISE_KEY_SIZE = 32,
    NOISE_HASH_SIZE = 64,
    NOISE_TAG_SIZE = 16,
    NOISE_MESSAGE_SIZE_MAX = 65535, // the specification's limit for a handshake message
};

enum {
    NOISE_MALFORMED = 1, // too short, or longer than NOISE_MESSAGE_SIZE_MAX
    NOISE_BAD_KEY,       // the peer's key is a low-order point
    NOISE_FORGED,        // decryption failed: the message was modified or belongs to another handshake
    NOISE_OUT_OF_TURN,   // it is the other side's turn, or the handshake has failed or finished
    NOISE_EXHAUSTED,     // the 64-bit nonce is exhausted
};

// Cipher state for one direction: the key and the next nonce.
struct noise_cipher {
    uint8_t key[NOISE_KEY_SIZE];
    uint64_t nonce;
};

// Encrypts `plain` and appends the ciphertext and tag to `out`. `associated` is authenticated but not sent.
// Returns 0, or NOISE_EXHAUSTED with nothing changed.
int noise_cipher_seal(struct noise_cipher *cipher, struct bytes associated, struct bytes plain,
                      struct buffer *out) WARN_UNUSED;
// Decrypts `sealed` into `out`, which needs sealed.size - NOISE_TAG_SIZE bytes and may be sealed.data.
// Returns 0, NOISE_MALFORMED, NOISE_FORGED or NOISE_EXHAUSTED. On failure the nonce is unchanged and `out` is
// undefined.
int noise_cipher_open(struct noise_cipher *cipher, struct bytes associated, struct bytes sealed,
                      uint8_t *out) WARN_UNUSED;

struct noise_options {
    bool initiator;
    struct dh_secret identity;      // static (long-term) key
    struct dh_secret ephemeral;     // ephemeral key, fresh for this handshake
    uint8_t shared[NOISE_KEY_SIZE]; // pre-shared key
    struct bytes prologue;          // data that must be equal on both sides; it is hashed, not stored
};

struct noise_handshake {
    bool initiator;
    bool failed;
    int message; // index of the next message, 0 to 2, or 3 when done
    struct dh_secret identity;
    struct dh_secret ephemeral;
    uint8_t shared[NOISE_KEY_SIZE];
    struct public_key identity_key;
    struct public_key ephemeral_key;
    // The peer's static public key; the initiator learns it from handshake message 2, the responder from
    // message 3
    struct public_key remote_identity;
    struct public_key remote_ephemeral;
    uint8_t chain[NOISE_HASH_SIZE];
    uint8_t hash[NOISE_HASH_SIZE]; // transcript hash; identifies the connection once the handshake is done
    struct noise_cipher cipher;
};

void noise_handshake_init(struct noise_handshake *handshake, const struct noise_options *options);
void noise_handshake_deinit(struct noise_handshake *handshake); // erases the keys; safe on a zeroed struct

// Appends the next handshake message, carrying `payload`. Returns 0 or a NOISE_* error, after which `out` is
// unchanged and the handshake is unusable.
int noise_handshake_write(struct noise_handshake *handshake, struct bytes payload,
                          struct buffer *out) WARN_UNUSED;
// Reads the peer's next message and appends its payload to `out`. Returns 0 or a NOISE_* error, after which
// `out` is unchanged and the handshake is unusable, because the ephemeral key must not be tried twice.
int noise_handshake_read(struct noise_handshake *handshake, struct bytes message,
                         struct buffer *out) WARN_UNUSED;

bool noise_handshake_is_done(const struct noise_handshake *handshake);
// Derives the send and receive ciphers. The handshake must be done.
void noise_handshake_split(const struct noise_handshake *handshake, struct noise_cipher *ret_send,
                           struct noise_cipher *ret_receive);

#endif
