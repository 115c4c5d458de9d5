#include "node/cli/keys/ssh_agent.h"

#include <arpa/inet.h>
#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>

#include "node/cli/files/safe_path.h"
#include "node/cli/output/print.h"
#include "node/os/file.h"
#include "proto/base/text.h"

enum {
    REQUEST_IDENTITIES = 11,
    SIGN_REQUEST = 13,
    SIGN_RESPONSE = 14,
    MESSAGE_SIZE_MAX = 256 * 1024, // as in OpenSSH
    ANSWER_TIMEOUT_S = 120,
};

#define KEY_TYPE "ssh-ed25519"
#define KEY_HEAD "\0\0\0\x0b" KEY_TYPE "\0\0\0\x20"

struct key_blob { // a public key as ssh encodes it
    uint8_t head[sizeof KEY_HEAD - 1];
    struct public_key key;
};

static struct key_blob blob_of(const struct public_key *key)
{
    struct key_blob blob = {.key = *key};
    memcpy(blob.head, KEY_HEAD, sizeof blob.head);
    return blob;
}

// Returns the name under which `ssh-add -l` lists the key.
static struct print_text fingerprint_of(const struct public_key *key)
{
    const struct key_blob blob = blob_of(key);
    uint8_t hash[crypto_hash_sha256_BYTES];
    char text[2 * sizeof hash];
    crypto_hash_sha256(hash, (const uint8_t *)&blob, sizeof blob);
    sodium_bin2base64(text, sizeof text, hash, sizeof hash, sodium_base64_VARIANT_ORIGINAL_NO_PADDING);
    return print_format("SHA256:%s", text);
}

int ssh_agent_read_key(const char *path, struct public_key *ret_key)
{
    CLEANUP(buffer_deinit) struct buffer file = {0};
    struct key_blob blob;
    size_t size = 0;
    const int error = safe_path_load(path, MESSAGE_SIZE_MAX, &file);
    if (error)
        return print_failure("the ssh key %s cannot be read: %s", path, strerror(-error));
    buffer_add_u8(&file, 0);
    if (text_starts_with((const char *)file.data, "-----BEGIN OPENSSH PRIVATE"))
        return print_failure("%s is a private key; pass the public one, usually %s.pub", path, path);
    const char *text = text_after((const char *)file.data, KEY_TYPE " ");
    if (!text ||
        sodium_base642bin((uint8_t *)&blob, sizeof blob, text, strcspn(text, " \t\r\n"), NULL, &size, NULL,
                          sodium_base64_VARIANT_ORIGINAL) != 0 ||
        size != sizeof blob || memcmp(blob.head, KEY_HEAD, sizeof blob.head) != 0)
        return print_failure("%s is not an " KEY_TYPE " public key, and RSA, ECDSA and -sk keys do not work; "
                             "create one with `ssh-keygen -t ed25519`",
                             path);
    const char *rest = text + strcspn(text, "\n");
    if (rest[strspn(rest, " \t\r\n")])
        return print_failure("%s has several lines; pass a file with only the key to use", path);
    *ret_key = blob.key;
    return COMMAND_DONE;
}

static void add_string(struct buffer *out, struct bytes content)
{
    const uint32_t size = htonl((uint32_t)content.size);
    buffer_add(out, &size, sizeof size);
    buffer_add(out, content.data, content.size);
}

// Sends or receives exactly `size` bytes. Returns 0 or -errno.
static int transfer(int fd, bool is_sending, void *data, size_t size)
{
    for (uint8_t *at = data, *end = at + size; at < end;) {
        const size_t left = (size_t)(end - at);
        const ssize_t count = is_sending ? send(fd, at, left, MSG_NOSIGNAL) : recv(fd, at, left, 0);
        if (count > 0)
            at += count;
        else if (count == 0)
            return -ECONNRESET;
        else if (errno != EINTR)
            return errno == EAGAIN ? -ETIMEDOUT : -errno;
    }
    return 0;
}

// Sends one request to the socket `path`, and fills the empty buffer `reply`. Returns 0 or -errno.
static int exchange(const char *path, struct bytes request, struct buffer *reply)
{
    const struct timeval timeout = {.tv_sec = ANSWER_TIMEOUT_S};
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (strlen(path) >= sizeof address.sun_path)
        return -ENAMETOOLONG;
    memcpy(address.sun_path, path, strlen(path) + 1);
    CLEANUP(file_close_fd) int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) ||
        connect(fd, (const struct sockaddr *)&address, sizeof address))
        return -errno;
    CLEANUP(buffer_deinit) struct buffer frame = {0};
    uint32_t size = 0;
    add_string(&frame, request);
    RETURN_IF_ERROR(transfer(fd, true, frame.data, frame.size));
    RETURN_IF_ERROR(transfer(fd, false, &size, sizeof size));
    size = ntohl(size);
    if (!size || size > MESSAGE_SIZE_MAX)
        return -EPROTO;
    *reply = (struct buffer){base_alloc(size, 1), size, size};
    return transfer(fd, false, reply->data, size);
}

static int ask(const struct public_key *key, struct bytes request, struct buffer *reply)
{
    const char *path = getenv("SSH_AUTH_SOCK");
    if (!path || !path[0])
        return print_failure("the key %s needs ssh-agent, but SSH_AUTH_SOCK is not set; %s",
                             fingerprint_of(key).text,
                             getenv("SUDO_USER") ? "keep it with `sudo --preserve-env=SSH_AUTH_SOCK`"
                                                 : "run `eval $(ssh-agent)` and `ssh-add`");
    const int error = exchange(path, request, reply);
    if (error)
        return print_failure("ssh-agent at %s does not answer: %s; check SSH_AUTH_SOCK with `ssh-add -l`",
                             path, strerror(-error));
    return COMMAND_DONE;
}

int ssh_agent_check(const struct public_key *key)
{
    const struct key_blob blob = blob_of(key);
    CLEANUP(buffer_deinit) struct buffer reply = {0};
    RETURN_IF_ERROR(ask(key, bytes_of(&(uint8_t){REQUEST_IDENTITIES}, 1), &reply));
    if (reply.data && memmem(reply.data, reply.size, &blob, sizeof blob))
        return COMMAND_DONE;
    // A locked agent answers like an empty one.
    return print_failure("ssh-agent does not have the key %s, or is locked; add the key with `ssh-add FILE`, "
                         "or unlock the agent with `ssh-add -X`",
                         fingerprint_of(key).text);
}

static int sign(const struct public_key *key, struct bytes message, struct signature *ret_signature)
{
    const struct key_blob blob = blob_of(key);
    CLEANUP(buffer_deinit) struct buffer request = {0}, reply = {0};
    buffer_add_u8(&request, SIGN_REQUEST);
    add_string(&request, bytes_of(&blob, sizeof blob));
    add_string(&request, message);
    buffer_add_u32(&request, 0); // flags
    RETURN_IF_ERROR(ask(key, buffer_view(&request), &reply));
    if (reply.size <= SIGNATURE_SIZE || reply.data[0] != SIGN_RESPONSE) {
        RETURN_IF_ERROR(ssh_agent_check(key));
        return print_failure(
            "ssh-agent refused to sign %zu bytes with the key %s; confirm its prompt, or add "
            "the key again without the options -c and -h of `ssh-add`",
            message.size, fingerprint_of(key).text);
    }
    const uint8_t *signature = reply.data + reply.size - SIGNATURE_SIZE; // the reply's last field
    if (crypto_sign_verify_detached(signature, message.data, message.size, key->b) != 0)
        return print_failure(
            "ssh-agent made an invalid signature with the key %s; try again, or use OpenSSH's agent",
            fingerprint_of(key).text);
    memcpy(ret_signature->b, signature, SIGNATURE_SIZE);
    sodium_memzero(reply.data, reply.size); // see keystore_decryption_key()
    return COMMAND_DONE;
}

void ssh_agent_sign(const struct public_key *key, struct bytes message, struct signature *ret_signature)
{
    if (sign(key, message, ret_signature) != COMMAND_DONE)
        exit(print_failure(
            "the command was not completed; `katydid history` lists what it has changed, if anything"));
}
