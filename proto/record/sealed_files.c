#include "proto/record/sealed_files.h"

#include <sodium.h>
#include <string.h>

#include "proto/record/body_compression.h"
#include "proto/record/content_ref.h"

enum { KIND_SLOT = 'k', KIND_MOVABLE_SLOT = 'm', KIND_BLOCK = 'b', KIND_COMPRESSED = 'z' };
enum { NONCE_AT = 5, NONCE_SIZE = 24, HEADER_SIZE = NONCE_AT + NONCE_SIZE, TAG_SIZE = 16 };

bool sealed_pair_key(const struct dh_secret *ours, const struct public_key *theirs,
                     const struct node_id *signer, const char *user, struct hash *ret_key)
{
    uint8_t shared[DH_SIZE];
    struct hasher hasher;
    if (!dh_agree(ours, theirs, shared))
        return false;
    hasher_start(&hasher, "katydid-files-pair-1");
    hasher_add(&hasher, shared, sizeof shared);
    hasher_add(&hasher, signer, sizeof *signer);
    hasher_add_text(&hasher, user);
    *ret_key = hasher_finish(&hasher);
    sodium_memzero(shared, sizeof shared);
    return true;
}

static struct buffer associated_of(uint8_t kind, uint64_t offset)
{
    struct buffer data = {0};
    buffer_add_u8(&data, kind);
    buffer_add_u64(&data, offset);
    return data;
}

static void add_frame(const struct hash *key, uint8_t kind, uint64_t offset, struct bytes plain,
                      struct buffer *out)
{
    CLEANUP(buffer_deinit) struct buffer associated = associated_of(kind, offset);
    // Poly1305 serves as a universal hash. Its key can be used again, because the digest stays secret.
    uint8_t digest[crypto_onetimeauth_BYTES];
    crypto_onetimeauth(digest, plain.data, plain.size,
                       hash_tagged("katydid-files-digest-1", bytes_of(key, sizeof *key)).b);
    struct hasher hasher;
    hasher_start(&hasher, "katydid-files-nonce-1");
    hasher_add(&hasher, key, sizeof *key);
    hasher_add(&hasher, associated.data, associated.size);
    hasher_add(&hasher, digest, sizeof digest);
    const struct hash nonce = hasher_finish(&hasher);
    buffer_add_u8(out, kind);
    buffer_add_u32(out, (uint32_t)plain.size + TAG_SIZE);
    buffer_add(out, nonce.b, NONCE_SIZE);
    GROW(out->data, out->size + plain.size + TAG_SIZE, out->capacity);
    crypto_aead_xchacha20poly1305_ietf_encrypt(out->data + out->size, NULL, plain.data, plain.size,
                                               associated.data, associated.size, NULL, nonce.b, key->b);
    out->size += plain.size + TAG_SIZE;
}

void sealed_add_slot(const struct hash *pair_key, const struct hash *content_key, bool is_movable,
                     struct buffer *out)
{
    add_frame(pair_key, is_movable ? KIND_MOVABLE_SLOT : KIND_SLOT, 0, bytes_of(content_key->b, HASH_SIZE),
              out);
}

void sealed_add_block(const struct hash *content_key, uint64_t offset, struct bytes block, struct buffer *out)
{
    CLEANUP(buffer_deinit) struct buffer packed = {0};
    assert(block.size && block.size <= SEALED_BLOCK_SIZE);
    compression_pack(block, &packed);
    add_frame(content_key, packed.size < block.size ? KIND_COMPRESSED : KIND_BLOCK, offset,
              buffer_view(&packed), out);
}

// Decrypts the frame in place. `size` is that of its ciphertext.
static int open_frame(struct sealed_reader *reader, size_t size, struct bytes *ret_block)
{
    uint8_t *frame = reader->frame.data, *body = frame + HEADER_SIZE;
    CLEANUP(buffer_deinit)
    struct buffer associated = associated_of(frame[0], reader->is_movable ? 0 : reader->offset);
    struct bytes plain = bytes_of(body, size - TAG_SIZE);
    const bool is_open =
        crypto_aead_xchacha20poly1305_ietf_decrypt(body, NULL, NULL, body, size, associated.data,
                                                   associated.size, frame + NONCE_AT, reader->key.b) == 0;
    if (frame[0] == KIND_SLOT || frame[0] == KIND_MOVABLE_SLOT) {
        if (is_open && plain.size == HASH_SIZE) {
            memcpy(reader->key.b, body, HASH_SIZE);
            reader->has_slot = true;
            reader->is_movable = frame[0] == KIND_MOVABLE_SLOT;
        }
        return 0;
    }
    if (!is_open || !reader->has_slot)
        return SEALED_MALFORMED;
    if (frame[0] == KIND_COMPRESSED ? !compression_unpack(plain, &reader->scratch, &plain)
                                    : frame[0] != KIND_BLOCK)
        return SEALED_MALFORMED;
    if (plain.size > CONTENT_SIZE_MAX - reader->offset)
        return SEALED_MALFORMED;
    reader->offset += plain.size;
    *ret_block = plain;
    return 0;
}

// Moves input to `frame` until that has `size` bytes. Returns true if it has.
static bool fill(struct buffer *frame, size_t size, struct reader *input)
{
    if (frame->size < size) {
        const struct bytes part = reader_bytes(input, MIN_OF(size - frame->size, input->rest.size));
        buffer_add(frame, part.data, part.size);
    }
    return frame->size >= size;
}

int sealed_read(struct sealed_reader *reader, struct reader *input, struct bytes *ret_block)
{
    *ret_block = (struct bytes){0};
    if (!fill(&reader->frame, HEADER_SIZE, input))
        return 0;
    const size_t size = (size_t)bytes_load(reader->frame.data + 1, 4);
    if (size <= TAG_SIZE || size > SEALED_BLOCK_SIZE + TAG_SIZE)
        return SEALED_MALFORMED;
    if (!fill(&reader->frame, HEADER_SIZE + size, input))
        return 0;
    reader->frame.size = 0;
    return open_frame(reader, size, ret_block);
}

void sealed_reader_deinit(struct sealed_reader *reader)
{
    sodium_memzero(&reader->key, sizeof reader->key);
    buffer_deinit(&reader->frame);
    buffer_deinit(&reader->scratch);
}
