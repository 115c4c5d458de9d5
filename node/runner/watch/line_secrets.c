#include "node/runner/watch/line_secrets.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "node/os/clock.h"

#define SEPARATOR "\nencrypted:"

enum {
    NONCE_SIZE = crypto_aead_xchacha20poly1305_ietf_NPUBBYTES,
    TAG_SIZE = crypto_aead_xchacha20poly1305_ietf_ABYTES,
    BLOCK_SIZE = 64, // blurs the length of the secret
    SHOWN_SIZE_MAX = 4096,
    BASE64 = sodium_base64_VARIANT_ORIGINAL,
};

struct hash line_secrets_key(const struct hash *seal_key, const char *job, uint64_t incarnation)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-line-secrets");
    hasher_add(&hasher, seal_key, sizeof *seal_key);
    hasher_add_text(&hasher, job);
    hasher_add_u64(&hasher, incarnation);
    return hasher_finish(&hasher);
}

static void add_encrypted(const struct hash *key, struct bytes line, struct buffer *out)
{
    const size_t padded_size = (line.size / BLOCK_SIZE + 1) * BLOCK_SIZE;
    const size_t size = NONCE_SIZE + padded_size + TAG_SIZE,
                 text_size = sodium_base64_encoded_len(size, BASE64);
    AUTO_FREE uint8_t *box = base_alloc(1, size);
    AUTO_FREE char *text = base_alloc(1, text_size);
    uint8_t *body = box + NONCE_SIZE;
    clock_entropy(box, NONCE_SIZE);
    memcpy(body, line.data, line.size);
    body[line.size] = '\n';
    crypto_aead_xchacha20poly1305_ietf_encrypt(body, NULL, body, padded_size, NULL, 0, NULL, box, key->b);
    buffer_add_text(out, SEPARATOR);
    buffer_add_text(out, sodium_bin2base64(text, text_size, box, size, BASE64));
}

struct bytes line_secrets_hide(const struct hash *key, struct masker *masker, struct bytes line,
                               struct buffer *storage)
{
    if (!masker)
        return line;
    masker_feed(masker, &(struct masker_stream){0}, line, true, storage);
    if (bytes_equal(buffer_view(storage), line))
        return line;
    storage->size = MIN_OF(storage->size, (size_t)SHOWN_SIZE_MAX);
    add_encrypted(key, line, storage);
    return buffer_view(storage);
}

void line_secrets_reveal(const struct hash *key, struct bytes data, struct buffer *line)
{
    const uint8_t *text = data.size ? memmem(data.data, data.size, SEPARATOR, strlen(SEPARATOR)) : NULL;
    size_t size;
    if (!text)
        return;
    text += strlen(SEPARATOR);
    AUTO_FREE uint8_t *box = base_alloc(1, data.size);
    if (sodium_base642bin(box, data.size, (const char *)text, (size_t)(data.data + data.size - text), NULL,
                          &size, NULL, BASE64) ||
        size < NONCE_SIZE)
        return;
    uint8_t *body = box + NONCE_SIZE;
    if (!crypto_aead_xchacha20poly1305_ietf_decrypt(body, NULL, NULL, body, size - NONCE_SIZE, NULL, 0, box,
                                                    key->b))
        buffer_add(line, body, (size_t)((uint8_t *)memchr(body, '\n', size - NONCE_SIZE) - body));
    sodium_memzero(box, size);
}
