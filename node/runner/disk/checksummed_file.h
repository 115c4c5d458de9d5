// checksummed_file.h - small checksummed files that are replaced atomically.
//
// Format: a 16-byte type tag, the payload, and a 16-byte BLAKE2b of both. Errors are returned as -errno:
// -ENOENT if the file is missing, -EBADMSG if it is corrupt or has another tag.
#ifndef NODE_RUNNER_DISK_CHECKSUMMED_FILE_H
#define NODE_RUNNER_DISK_CHECKSUMMED_FILE_H

#include <sys/types.h>

#include "proto/base/bytes.h"

enum {
    CHECKSUMMED_FILE_TAG_SIZE = 16,
    CHECKSUMMED_FILE_SIZE_MAX = 4096,
};

// Describes the file `name` in `directory`. It is written durably with mode 0600 and owned by `user` and
// `group`; (uid_t)-1 means the current user.
struct checksummed_file {
    int directory;
    const char *name;
    const char *tag; // shorter than CHECKSUMMED_FILE_TAG_SIZE
    uid_t user;
    gid_t group;
};
int checksummed_file_write(const struct checksummed_file *file, struct bytes payload) WARN_UNUSED;
// Appends the payload to `ret_payload`. Does not check the file's owner; the directory's owner is checked
// elsewhere.
int checksummed_file_read(const struct checksummed_file *file, struct buffer *ret_payload) WARN_UNUSED;
// Reads a payload of exactly `size` bytes, and wipes the temporary copy.
int checksummed_file_read_secret(const struct checksummed_file *file, void *ret_secret,
                                 size_t size) WARN_UNUSED;
// Keeps the copy NAME.spare, which reads use if the file is damaged, and restores either from the other,
// space permitting. A deleted file stays deleted. Returns true if one of the two was damaged.
bool checksummed_file_repair(const struct checksummed_file *file);

#endif
