// manifest.h - lists the files and links of an archive with their hashes, to say how two archives differ.
//
//   manifest = entry ..., in the archive's order
//   entry    = path | NUL | hash of the type, mode, size and data
//
// Neither archives nor manifests are trusted.
#ifndef NODE_CLI_FILES_MANIFEST_H
#define NODE_CLI_FILES_MANIFEST_H

#include "node/cli/client/content_stream.h"

struct manifest {          // starts zeroed
    struct buffer entries; // the result
    enum manifest_state {
        MANIFEST_VERSION,
        MANIFEST_HEADER,
        MANIFEST_NAME,
        MANIFEST_EXTENT,
        MANIFEST_DATA,
        MANIFEST_COMPLETE,
        MANIFEST_FAILED
    } state;
    struct buffer field, folder;
    uint64_t left_bytes, sparse_bytes; // of the field, and of a sparse file after it
    struct hasher hasher;
};

// Takes the next bytes of an archive; the context is a struct manifest. Fails above 64 MiB of entries.
content_stream_consumer manifest_add;
void manifest_deinit(struct manifest *manifest);
// Appends a text like "changed a, added b, and 7 more": printable UTF-8, of less than LIMIT_TEXT_SIZE_MAX
// bytes.
void manifest_describe(struct bytes before, struct bytes after, struct buffer *out);

#endif
