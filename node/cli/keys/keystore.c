#include "node/cli/keys/keystore.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/files/safe_path.h"
#include "node/cli/keys/passphrase.h"
#include "node/cli/keys/ssh_agent.h"
#include "node/cli/keys/sudo_caller.h"
#include "node/cli/output/print.h"
#include "node/os/atomic_file_update.h"
#include "node/os/clock.h"
#include "node/os/file.h"

enum {
    KEY_FILE_VERSION = 1,
};

#define SEEN_FILE "seen"

void keystore_generate(enum keystore_role role, const char *name, struct keystore_key *ret_key)
{
    struct secret_key secret;
    *ret_key = (struct keystore_key){.role = role};
    snprintf(ret_key->name, sizeof ret_key->name, "%s", name);
    clock_entropy(ret_key->seed, sizeof ret_key->seed);
    envelope_keypair(ret_key->seed, &ret_key->public_key, &secret);
    sodium_memzero(&secret, sizeof secret);
}

int keystore_use_agent(struct keystore_key *key, const char *path)
{
    if (!path)
        return COMMAND_DONE;
    RETURN_IF_ERROR(ssh_agent_read_key(path, &key->public_key));
    key->is_in_agent = true;
    return ssh_agent_check(&key->public_key);
}

void keystore_wipe(struct keystore_key *key)
{
    sodium_memzero(key, sizeof *key);
}

struct envelope_signer keystore_signer(const struct keystore_key *key)
{
    struct envelope_signer signer = {.fleet = key->fleet};
    envelope_keypair(key->seed, &signer.key, &signer.secret);
    if (key->is_in_agent) {
        signer.key = key->public_key;
        signer.sign = ssh_agent_sign;
    }
    return signer;
}

struct dh_secret keystore_decryption_key(const struct envelope_signer *signer)
{
    struct dh_secret key;
    crypto_sign_ed25519_sk_to_curve25519(key.b, signer->secret.b);
    if (!signer->sign)
        return key;
    const struct hash message = hash_tagged("katydid-decryption-1", bytes_of(key.b, sizeof key.b));
    struct signature signature;
    envelope_sign_bytes(signer, bytes_of(message.b, sizeof message.b), &signature);
    crypto_generichash(key.b, sizeof key.b, signature.b, sizeof signature.b, NULL, 0);
    sodium_memzero(&signature, sizeof signature);
    return key;
}

char *keystore_path(const char *directory, const char *file)
{
    return print_new("%s/%s", directory, file);
}

bool keystore_exists(const char *directory)
{
    return safe_path_is_own_folder(directory);
}

int keystore_open_lock(const char *directory, const char *name)
{
    AUTO_FREE char *path = keystore_path(directory, name);
    SUDO_ENTER_KEYS(path);
    return open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
}

int keystore_check_owner(const char *directory)
{
    if (access(directory, F_OK) != 0 || keystore_exists(directory))
        return COMMAND_DONE;
    return print_failure("another user can change the key directory %s, or a link that leads to it; run "
                         "`chmod 700` on it if it is yours, or choose another with --keys",
                         directory);
}

// ---- files ----

// Checks that the file belongs to the current user and that no other user has access to it.
static int check_private(const char *path, const struct stat *status, const char *mode)
{
    if (status->st_uid != geteuid())
        return print_failure("%s: belongs to another user; key files must be owned by you", path);
    if (status->st_mode & 077)
        return print_failure("%s: accessible to other users; run: chmod %s %s", path, mode, path);
    return COMMAND_DONE;
}

bool keystore_mark_noted(const char *directory)
{
    AUTO_FREE char *path = keystore_path(directory, "noted");
    SUDO_ENTER_KEYS(path);
    CLEANUP(file_close_fd) int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return file >= 0 || errno != EEXIST;
}

int keystore_prepare(const char *directory)
{
    SUDO_ENTER_KEYS(directory);
    struct stat status;
    int error = file_make_parents(directory, 0700);
    if (!error && mkdir(directory, 0700) && errno != EEXIST)
        error = -errno;
    if (error)
        return print_failure("%s: %s; choose another directory with --keys", directory, strerror(-error));
    if (stat(directory, &status))
        return print_failure("%s: %s", directory, strerror(errno));
    return check_private(directory, &status, "700");
}

int keystore_create(const char *directory)
{
    static const char *const FILES[] = {KEYSTORE_ROOT_FILE, KEYSTORE_SPARE_FILE, KEYSTORE_OPERATOR_FILE,
                                        SEEN_FILE};
    for (size_t i = 0; i < COUNT_OF(FILES); i++) {
        AUTO_FREE char *path = keystore_path(directory, FILES[i]);
        if (access(path, F_OK) == 0)
            return print_failure("%s already contains keys; choose another directory with --keys", directory);
    }
    return keystore_prepare(directory);
}

static int read_file(const char *path, char out[KEYSTORE_FILE_SIZE])
{
    SUDO_ENTER_KEYS(path);
    struct stat status;
    int file = safe_path_open_file_with(path, O_NONBLOCK);
    if (file < 0 || fstat(file, &status)) {
        int error = errno;
        if (file >= 0)
            close(file);
        return print_failure("the key file %s cannot be read: %s", path, strerror(error));
    }
    int outcome = check_private(path, &status, "600");
    ssize_t size = outcome ? 0 : read(file, out, KEYSTORE_FILE_SIZE - 1);
    close(file);
    if (!outcome && (size <= 0 || !S_ISREG(status.st_mode)))
        return print_failure("%s: not a key file", path);
    out[MAX_OF(size, (ssize_t)0)] = '\0';
    return outcome;
}

// ---- key files ----

// Copies the value of the line that starts with `word` to `out`. Returns false if the line is missing or the
// value is too long.
static bool find_value(const char *text, const char *word, char *out, size_t out_size)
{
    size_t word_size = strlen(word);
    for (const char *line = text; line && *line; line = strchr(line, '\n') ? strchr(line, '\n') + 1 : NULL) {
        if (strncmp(line, word, word_size) != 0 || line[word_size] != ' ')
            continue;
        const char *value = line + word_size + 1;
        size_t size = strcspn(value, "\r\n");
        if (size >= out_size)
            return false;
        memcpy(out, value, size);
        out[size] = '\0';
        return true;
    }
    return false;
}

static bool find_hex(const char *text, const char *word, void *out, size_t size)
{
    char value[256];
    return size * 2 < sizeof value && find_value(text, word, value, sizeof value) &&
           hex_decode(value, out, size);
}

static int write_key(const char *path, const struct keystore_text *file, bool may_replace)
{
    SUDO_ENTER_KEYS(path);
    CLEANUP(safe_path_close)
    struct safe_path place = {.use = SAFE_PATH_WRITE, .creates = SAFE_PATH_NEVER, .is_for_user = true};
    if (!safe_path_open(&place, path))
        return print_failure("%s: %s", path, place.error);
    struct file_update update = {.directory = place.folder, .path = place.name, .must_be_new = !may_replace};
    const int error = file_update_write(&update, bytes_of_text(file->text), 0600, (uid_t)-1, (gid_t)-1);
    if (error == -EEXIST)
        return print_failure("%s already exists, and a key is never overwritten; move it away first", path);
    return error ? print_failure("%s: %s", path, strerror(-error)) : COMMAND_DONE;
}

int keystore_write(const char *path, const struct keystore_text *file)
{
    return write_key(path, file, false);
}

static int save(const char *path, const struct keystore_key *key, const char *passphrase, bool may_replace)
{
    char secret[2 * PASSPHRASE_SEALED_SIZE + 1];
    uint8_t sealed[PASSPHRASE_SEALED_SIZE];
    const char *plain_word = key->is_in_agent ? "ssh-agent" : "seed";
    if (key->is_in_agent)
        passphrase = NULL;
    if (passphrase && passphrase_seal(passphrase, PASSPHRASE_STRONG, key->seed, sealed) != COMMAND_DONE)
        return COMMAND_FAILED;
    if (passphrase)
        hex_encode(sealed, sizeof sealed, secret);
    else
        hex_encode(key->seed, sizeof key->seed, secret);
    struct keystore_text file;
    snprintf(file.text, sizeof file.text, "katydid-key %d\nrole %s\nfleet %s\nname %s\npublic %s\n%s %s\n",
             KEY_FILE_VERSION, key->role == KEYSTORE_ROOT ? "root" : "operator",
             print_hex(&key->fleet, HASH_SIZE).text, key->name,
             print_hex(&key->public_key, PUBLIC_KEY_SIZE).text, passphrase ? "sealed" : plain_word, secret);
    int status = write_key(path, &file, may_replace);
    sodium_memzero(secret, sizeof secret);
    sodium_memzero(&file, sizeof file);
    return status;
}

int keystore_save(const char *path, const struct keystore_key *key, const char *passphrase)
{
    return save(path, key, passphrase, false);
}

static int open_seed(const char *path, const char *text, struct keystore_key *key)
{
    uint8_t sealed[PASSPHRASE_SEALED_SIZE];
    char *passphrase = NULL;
    if (key->is_in_agent && find_hex(text, "ssh-agent", key->seed, sizeof key->seed))
        return ssh_agent_check(&key->public_key);
    if (find_hex(text, "seed", key->seed, sizeof key->seed))
        return COMMAND_DONE;
    if (!find_hex(text, "sealed", sealed, sizeof sealed))
        return print_failure("%s: not a key file that this version can read", path);
    RETURN_IF_ERROR(passphrase_ask("the key", false, &passphrase));
    int status = passphrase_open(path, passphrase, sealed, key->seed);
    passphrase_wipe(passphrase);
    return status;
}

static bool parse_key(const char *text, struct keystore_key *key)
{
    char version[16], role[16];
    if (!find_value(text, "katydid-key", version, sizeof version) || strcmp(version, "1") != 0 ||
        !find_value(text, "role", role, sizeof role) ||
        !find_hex(text, "fleet", key->fleet.hash.b, HASH_SIZE) ||
        !find_hex(text, "public", key->public_key.b, PUBLIC_KEY_SIZE) ||
        !find_value(text, "name", key->name, sizeof key->name) || !name_is_valid(bytes_of_text(key->name)))
        return false;
    key->is_sealed = strstr(text, "\nsealed ") != NULL;
    key->is_in_agent = strstr(text, "\nssh-agent ") != NULL;
    key->role = strcmp(role, "root") == 0 ? KEYSTORE_ROOT : KEYSTORE_OPERATOR;
    return key->role == KEYSTORE_ROOT || strcmp(role, "operator") == 0;
}

static int parse(const char *name, const struct keystore_text *file, struct keystore_key *ret_key)
{
    *ret_key = (struct keystore_key){0};
    return parse_key(file->text, ret_key)
               ? COMMAND_DONE
               : print_failure("%s: not a key file that this version can read", name);
}

int keystore_read(const char *path, struct keystore_text *ret_file, struct keystore_key *ret_key)
{
    RETURN_IF_ERROR(read_file(path, ret_file->text));
    return parse(path, ret_file, ret_key);
}

int keystore_open(const char *name, const struct keystore_text *file, struct keystore_key *ret_key)
{
    CLEANUP(keystore_wipe) struct keystore_key key = {0};
    RETURN_IF_ERROR(parse(name, file, &key));
    RETURN_IF_ERROR(open_seed(name, file->text, &key));
    struct envelope_signer signer = keystore_signer(&key);
    bool matches = memcmp(&signer.key, &key.public_key, sizeof signer.key) == 0;
    sodium_memzero(&signer, sizeof signer);
    if (!matches)
        return print_failure("%s: damaged: the public key does not match the private key", name);
    *ret_key = key;
    return COMMAND_DONE;
}

int keystore_load(const char *path, struct keystore_key *ret_key)
{
    struct keystore_text file;
    int status = read_file(path, file.text);
    if (status == COMMAND_DONE)
        status = keystore_open(path, &file, ret_key);
    sodium_memzero(&file, sizeof file);
    return status;
}

int keystore_read_public(const char *path, struct keystore_key *ret_key)
{
    struct keystore_text file;
    const int status = keystore_read(path, &file, ret_key);
    sodium_memzero(&file, sizeof file);
    return status;
}

int keystore_change_passphrase(const char *path, bool is_sealed)
{
    SUDO_ENTER_KEYS(path);
    CLEANUP(keystore_wipe) struct keystore_key key = {0};
    char *passphrase = NULL;
    struct stat named, found;
    CLEANUP(safe_path_close)
    struct safe_path safe = {.use = SAFE_PATH_READ, .is_for_user = true, .folder = -1};
    if (!safe_path_open(&safe, path))
        return print_failure("the key file %s cannot be read: %s", path, safe.error);
    AUTO_FREE char *target = realpath(path, NULL);
    if (!target || fstatat(safe.folder, safe.name, &named, AT_SYMLINK_NOFOLLOW))
        return print_failure("the key file %s cannot be read: %s", path, strerror(errno));
    if (lstat(target, &found) || found.st_dev != named.st_dev || found.st_ino != named.st_ino)
        return print_failure("%s was replaced while it was being opened; check who can write to its folder",
                             path);
    RETURN_IF_ERROR(keystore_load(target, &key));
    if (key.is_in_agent)
        return print_failure(
            "%s stands for a key in ssh-agent; change that key's passphrase with `ssh-keygen -p`", path);
    if (is_sealed)
        RETURN_IF_ERROR(passphrase_ask_next(&passphrase));
    const int status =
        passphrase && !passphrase[0]
            ? print_failure("the new passphrase is empty; to store the key unencrypted, add --remove")
            : save(target, &key, passphrase, true);
    passphrase_wipe(passphrase);
    return status;
}

// ---- the `seen` file ----

int keystore_load_seen(const char *directory, struct keystore_seen *ret_seen)
{
    AUTO_FREE char *path = keystore_path(directory, SEEN_FILE);
    char text[KEYSTORE_FILE_SIZE] = "", number[24];
    struct keystore_seen seen = {0};
    if (access(path, F_OK) == 0) {
        RETURN_IF_ERROR(read_file(path, text));
        if (!find_hex(text, "fleet", seen.fleet.hash.b, HASH_SIZE) ||
            !find_hex(text, "entry", seen.id.b, HASH_SIZE) ||
            !find_value(text, "number", number, sizeof number))
            return print_failure("%s: damaged; remove it to trust the agent's current authority log", path);
        seen.number = strtoull(number, NULL, 10);
        (void)find_hex(text, "term", seen.term.b, HASH_SIZE); // since 1.1.1
    }
    *ret_seen = seen;
    return COMMAND_DONE;
}

int keystore_save_seen(const char *directory, const struct keystore_seen *seen)
{
    AUTO_FREE char *path = keystore_path(directory, SEEN_FILE);
    char text[KEYSTORE_FILE_SIZE];
    snprintf(text, sizeof text, "fleet %s\nnumber %llu\nentry %s\nterm %s\n",
             print_hex(&seen->fleet, HASH_SIZE).text, (unsigned long long)seen->number,
             print_hex(&seen->id, HASH_SIZE).text, print_hex(&seen->term, HASH_SIZE).text);
    SUDO_ENTER_KEYS(path);
    const int error = file_update_write(&(struct file_update){.directory = AT_FDCWD, .path = path},
                                        bytes_of_text(text), 0600, (uid_t)-1, (gid_t)-1);
    if (error == -ENOSPC || error == -EDQUOT || error == -EROFS) { // must not block a revocation
        print_notice(
            "%s: %s; until it can be written, a rollback of the latest key changes would go unnoticed", path,
            strerror(-error));
        return COMMAND_DONE;
    }
    return error ? print_failure("%s: %s", path, strerror(-error)) : COMMAND_DONE;
}
