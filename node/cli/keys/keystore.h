// keystore.h - a user's key directory: the root and operator keys, and the last verified state of the fleet.
//
// `init` or `key request` creates the directory (0700) and its files (0600). The agent never opens it.
//   root.key        signs the authority log; should be kept on a separate machine or USB stick
//   spare-root.key  the recovery key, which can replace root.key and itself; should be kept in a third place
//   operator.key    signs jobs
//   seen            the newest authority log entry that this user's commands have verified, so that
//                   an agent cannot later present an older or a different log
//   versions        the newest version seen of each job and secret (seen_versions.h)
//   proven          cache of verified signatures (signature_cache.h); may be removed at any time
//   noted           exists once `add` has explained what a partition does to jobs
// A key file is text with `name value` lines. With a passphrase, the seed is encrypted with
// XChaCha20-Poly1305 under a key derived by Argon2id (crypto_pwhash). The passphrase comes from the terminal
// or from $KATYDID_PASSPHRASE. A file that other users can read is rejected, and the error shows the chmod
// command that fixes it.
//
// An operator key may be in ssh-agent. Its file then has the public key, and a seed that signs nothing and
// serves only keystore_decryption_key().
//
// Functions that return int return a command_status and print errors to stderr.
#ifndef NODE_CLI_KEYS_KEYSTORE_H
#define NODE_CLI_KEYS_KEYSTORE_H

#include "node/cli/command.h"
#include "proto/base/name_validation.h"
#include "proto/record/signed_envelope.h"
#include "proto/transport/diffie_hellman.h"

enum keystore_role {
    KEYSTORE_ROOT,
    KEYSTORE_OPERATOR,
};

struct keystore_key {
    enum keystore_role role;
    struct fleet_id fleet;
    char name[NAME_SIZE];
    uint8_t seed[32];
    struct public_key public_key; // derived from `seed`, unless `is_in_agent`
    bool is_in_agent;             // ssh-agent holds the private key
    bool is_sealed;               // true if the key file is encrypted with a passphrase
};

enum { KEYSTORE_FILE_SIZE = 4096 };

struct keystore_text { // contents of a key file; wipe with sodium_memzero() after use
    char text[KEYSTORE_FILE_SIZE];
};

struct keystore_seen {
    struct fleet_id fleet;
    uint64_t number; // number of the authority log entry, or 0 for the genesis record
    struct hash id;
    struct hash term; // id of the checkpoint or ranked genesis record that opens the entry's term, or zero
};

#define KEYSTORE_ROOT_FILE     "root.key"
#define KEYSTORE_SPARE_FILE    "spare-root.key"
#define KEYSTORE_OPERATOR_FILE "operator.key"

// Generates a new random key.
void keystore_generate(enum keystore_role role, const char *name, struct keystore_key *ret_key);
// Makes a newly generated operator key stand for the key in ssh-agent whose public key is in the file `path`.
// Does nothing if `path` is NULL.
int keystore_use_agent(struct keystore_key *key, const char *path) WARN_UNUSED;
void keystore_wipe(struct keystore_key *key);
// Returns a signer that uses `key`. The caller wipes it with sodium_memzero() after use.
struct envelope_signer keystore_signer(const struct keystore_key *key);
// Returns the X25519 key that decrypts what is sealed to the operator of a keystore_signer(). The caller
// wipes it. ssh-agent cannot decrypt, so for its keys this is the hash of a signature over a value from the
// key file: neither the file nor the agent is enough alone. Ed25519 is deterministic (RFC 8032,
// section 5.1.6).
struct dh_secret keystore_decryption_key(const struct envelope_signer *signer);

// Creates the key directory and its parents if needed. Fails if other users can access the directory.
int keystore_prepare(const char *directory) WARN_UNUSED;
// Like keystore_prepare(), for a new fleet. Fails if the directory already holds keys, so that no key is
// overwritten.
int keystore_create(const char *directory) WARN_UNUSED;
// Returns true if the key directory exists and is the user's own. Nothing is remembered in any other.
bool keystore_exists(const char *directory);
// Opens a file in the key directory for flock(). No other user can open it, and so hold the lock, as they
// could that of a readable directory. Returns the descriptor, or -1 with errno set.
int keystore_open_lock(const char *directory, const char *name) WARN_UNUSED;
// Fails if the directory exists but is not the user's own. Returns a command_status.
int keystore_check_owner(const char *directory) WARN_UNUSED;
// Records in the key folder that `add` has explained partitions. Returns false if that was recorded before.
bool keystore_mark_noted(const char *directory);

// Writes the key durably to a new file and never overwrites an existing one. If `passphrase` is NULL, the key
// is stored unencrypted, as the file of a key in ssh-agent always is.
int keystore_save(const char *path, const struct keystore_key *key, const char *passphrase) WARN_UNUSED;
int keystore_load(const char *path, struct keystore_key *ret_key) WARN_UNUSED;
// Asks for the key's present passphrase, if any, and for a new one if `is_sealed`. Then replaces the file
// atomically; for a symbolic link, its target.
int keystore_change_passphrase(const char *path, bool is_sealed) WARN_UNUSED;
// These functions are the individual steps of loading and saving a key, for callers that copy a key file
// unchanged. keystore_read() parses the public fields only and needs no passphrase. keystore_open() also
// decrypts the private key, and uses `name` in error messages.
int keystore_read(const char *path, struct keystore_text *ret_file, struct keystore_key *ret_key) WARN_UNUSED;
int keystore_open(const char *name, const struct keystore_text *file,
                  struct keystore_key *ret_key) WARN_UNUSED;
int keystore_write(const char *path, const struct keystore_text *file) WARN_UNUSED;
// Reads only the public fields of a key file.
int keystore_read_public(const char *path, struct keystore_key *ret_key) WARN_UNUSED;
// Returns the path of `file` in the key directory. The caller frees it.
char *keystore_path(const char *directory, const char *file);

// Loads the newest authority log entry that this user has verified. If there is none yet, the result is all
// zeroes.
int keystore_load_seen(const char *directory, struct keystore_seen *ret_seen) WARN_UNUSED;
int keystore_save_seen(const char *directory, const struct keystore_seen *seen) WARN_UNUSED;

#endif
