// sealed_files.h - encrypts the content of `cp`, so that only the command line and its nodes can read it.
//
// The command line makes an X25519 key for one copy, and signs the public half as `seal_key`. With the runner
// key of each node, that gives a pair key. The format is protocol:
//
//   content = slot ... | block ...
//   frame   = kind u8 | size u32 | nonce (24 bytes) | XChaCha20-Poly1305 ciphertext of `size` bytes
//
// A slot (kind 'k') holds the content key under one pair key. A block holds a part of the stream under
// the content key, as it is ('b') or as a Zstandard frame ('z'). The kind and the block's offset in the
// stream are associated data. The stream must mark its own end.
//
// Behind slots of kind 'm', the offsets are 0, so that equal blocks give equal frames wherever they are. That
// is only for content whose hash is signed. The nonce is a keyed hash of the plaintext, as in AES-GCM-SIV
// (RFC 8452).
#ifndef PROTO_RECORD_SEALED_FILES_H
#define PROTO_RECORD_SEALED_FILES_H

#include "proto/transport/diffie_hellman.h"

enum { SEALED_BLOCK_SIZE = 60 * 1024, SEALED_MALFORMED = 1 };

// Derives a pair key. It depends on the definition's signer and user, or any operator could copy `seal_key`
// and the content into a job, and have the node decrypt that. Returns false if `theirs` is unusable.
bool sealed_pair_key(const struct dh_secret *ours, const struct public_key *theirs,
                     const struct node_id *signer, const char *user, struct hash *ret_key) WARN_UNUSED;

// These append one frame to `out`. A block has 1 to SEALED_BLOCK_SIZE bytes.
void sealed_add_slot(const struct hash *pair_key, const struct hash *content_key, bool is_movable,
                     struct buffer *out);
void sealed_add_block(const struct hash *content_key, uint64_t offset, struct bytes block,
                      struct buffer *out);

struct sealed_reader {
    struct hash key; // the caller sets the pair key, and zeroes the rest
    bool is_movable;
    bool has_slot;   // `key` is now the content key
    uint64_t offset; // at most CONTENT_SIZE_MAX
    struct buffer frame, scratch;
};

// Takes at least one byte from the untrusted `input`, which must not be empty. If that completes a block,
// `ret_block` has it until the next call, and is otherwise empty. Returns 0, or SEALED_MALFORMED also if no
// slot was for this key.
int sealed_read(struct sealed_reader *reader, struct reader *input, struct bytes *ret_block) WARN_UNUSED;
void sealed_reader_deinit(struct sealed_reader *reader);

#endif
