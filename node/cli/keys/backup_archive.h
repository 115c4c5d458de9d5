// backup_archive.h - the backup file format: a sequence of items, encrypted with a passphrase.
//
//   "katydid-backup-1\n" | a random key, sealed (passphrase.h) | header 24 | {size u32 | sealed item}*
//
// An item is a kind byte followed by data. The items are encrypted as one stream (libsodium's secretstream)
// with a tag on the final item, so modification, reordering and truncation are detected. Readers skip unknown
// kinds. Functions that return int return a command_status and print errors to stderr.
#ifndef NODE_CLI_KEYS_BACKUP_ARCHIVE_H
#define NODE_CLI_KEYS_BACKUP_ARCHIVE_H

#include <sodium.h>
#include <stdio.h>

#include "node/cli/command_line_parser.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"

enum archive_kind {
    // Header item: the fleet id, the id of the node that was backed up, and the creation time (u64)
    ARCHIVE_HEAD = 1,
    ARCHIVE_KEY, // an unmodified copy of an operator's key file
    // One signed record. Records are stored in this order: authority log, nodes, jobs, run history.
    ARCHIVE_RECORD,
    ARCHIVE_MEMBER, // the id of a node that had not left the fleet at backup time
    ARCHIVE_CHANGE, // an entry of the audit log
    // The Unix time in ms (u64) at which the next ARCHIVE_CHANGE reached the fleet. 1.1.0 writes none.
    ARCHIVE_ARRIVAL,
    // The Unix time in ms (u64) up to which changes may be missing, or 0. Without it, any may be.
    ARCHIVE_CHANGES_GAP,
};

struct archive_writer {
    FILE *file; // borrowed; the caller checks for write errors with ferror()
    crypto_secretstream_xchacha20poly1305_state stream;
};

// Reads the passphrase from the first line of --passphrase-file, or else calls passphrase_ask(). The caller
// releases the result with passphrase_wipe().
int archive_ask_passphrase(const struct command_line *line, bool is_new, char **ret_passphrase) WARN_UNUSED;

int archive_begin(struct archive_writer *writer, FILE *file, const char *passphrase) WARN_UNUSED;
void archive_add(struct archive_writer *writer, enum archive_kind kind, struct bytes item);
// Writes the final item. Without this call, readers reject the file as truncated.
void archive_end(struct archive_writer *writer);

// Returns true if the file is safe to overwrite: it is empty or is a backup of any version.
bool archive_may_replace(const char *path);

struct archive_item {
    enum archive_kind kind;
    struct bytes bytes;
};

struct archive {
    struct buffer memory;       // contents of the file, decrypted in place
    struct archive_item *items; // owned; the items point into `memory`
    size_t count, capacity;
};

// Reads the whole backup ("-" is stdin), asks for the passphrase and decrypts the items. Call archive_close()
// even after a failure.
int archive_open(const struct command_line *line, const char *path, struct archive *ret_archive) WARN_UNUSED;
void archive_close(struct archive *archive); // Wipes and frees the decrypted data. Safe on a zeroed struct.

#endif
