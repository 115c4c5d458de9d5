// pack_files.h - the files beside the database that hold the bytes of chunks: content-1, content-2 and so on.
//
// Chunks are appended to the newest pack, so that a batch of them costs one sync. A pack has no structure:
// the rows of chunk_table.h point into it, and are made durable after it. Each process begins a new pack, so
// a power cut leaves at most bytes that no row names. Functions that return int return 0, STORE_FULL or
// STORE_FAILED.
#ifndef NODE_IO_STORE_PACK_FILES_H
#define NODE_IO_STORE_PACK_FILES_H

#include "node/core/effect.h"

struct pack_files {
    int directory;           // borrowed
    uint64_t size_max_bytes; // the batch that takes a pack beyond this size is its last
    uint32_t newest;         // 0 if there has been no pack
    int fd;                  // of the newest pack while chunks are appended to it, otherwise -1
    uint32_t end_bytes, batch_start_bytes;
};

void pack_files_open(struct pack_files *packs, int directory, uint64_t size_max_bytes);
void pack_files_close(struct pack_files *packs); // between batches; a further chunk begins a new pack

int pack_append(struct pack_files *packs, struct bytes chunk, struct effect_extent *ret_extent) WARN_UNUSED;
int pack_sync(struct pack_files *packs) WARN_UNUSED; // does no I/O unless the batch has appended
// Ends a batch and returns its `outcome`. After STORE_FULL, which is followed by a retry, frees the batch's
// space.
int pack_end_batch(struct pack_files *packs, int outcome) WARN_UNUSED;

// Fills `out` with `extent->size` bytes. Those that the disk has lost are zero. Fails only for lack of
// descriptors or memory.
int pack_read(const struct pack_files *packs, const struct effect_extent *extent,
              struct buffer *out) WARN_UNUSED;
uint32_t *pack_list(const struct pack_files *packs,
                    size_t *ret_count) WARN_UNUSED;                        // the caller frees it
uint64_t pack_size_bytes(const struct pack_files *packs, uint32_t number); // 0 if it is missing
void pack_remove(struct pack_files *packs, uint32_t number);

#endif
