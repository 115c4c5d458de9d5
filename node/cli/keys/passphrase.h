// passphrase.h - prompts for a passphrase and uses it to encrypt (seal) a 32-byte key.
//
// Sealed format: {operations u32, memory in KiB u32, salt 16, nonce 24, ciphertext and tag 48}. Argon2id
// derives the encryption key with the stored cost parameters, which are bounds-checked on reading. The cipher
// is XChaCha20-Poly1305.
#ifndef NODE_CLI_KEYS_PASSPHRASE_H
#define NODE_CLI_KEYS_PASSPHRASE_H

#include "proto/base/base.h"

enum {
    PASSPHRASE_SEALED_SIZE = 4 + 4 + 16 + 24 + 32 + 16,
    PASSPHRASE_SIZE_MAX = 1024,
};

// Returns $KATYDID_PASSPHRASE, or else prompts on the terminal (twice if `is_new`). `what` names the
// protected object in the prompt, like "the key". Returns a command_status.
int passphrase_ask(const char *what, bool is_new, char **ret_passphrase) WARN_UNUSED;
// The same for the passphrase that replaces a key's present one, with $KATYDID_NEW_PASSPHRASE.
int passphrase_ask_next(char **ret_passphrase) WARN_UNUSED;
// Reads one line of at most PASSPHRASE_SIZE_MAX bytes from /dev/tty without echo, leaving stdin untouched.
// Returns false if there is no terminal or no input.
bool passphrase_prompt(const char *question, char **ret_answer) WARN_UNUSED;
void passphrase_wipe(char *passphrase); // Zeroes and frees the passphrase. Accepts NULL.

enum passphrase_cost {
    PASSPHRASE_PORTABLE, // opens with 9 MiB of memory, so that a router can restore any backup
    PASSPHRASE_STRONG,   // needs 65 MiB, if this machine has 512 MiB available; otherwise like the above
};

// Encrypts `seed` with the passphrase. Returns a command_status, and prints an error if memory is short.
int passphrase_seal(const char *passphrase, enum passphrase_cost cost, const uint8_t seed[32],
                    uint8_t ret_sealed[PASSPHRASE_SEALED_SIZE]) WARN_UNUSED;
// Decrypts a sealed seed from the file `path`. Returns a command_status, and prints an error if the
// passphrase is wrong, the data is damaged or memory is short.
int passphrase_open(const char *path, const char *passphrase, const uint8_t sealed[PASSPHRASE_SEALED_SIZE],
                    uint8_t ret_seed[32]) WARN_UNUSED;

#endif
