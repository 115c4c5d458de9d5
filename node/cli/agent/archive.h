// archive.h - the file of a backup: items one behind the other, sealed under a passphrase.
//
//   "katydid-backup-1\n" | a random key, sealed (passphrase.h) | header 24 | {size u32 | sealed item}*
//
// An item is its kind and its bytes. They are sealed as one stream (libsodium's secretstream), so none can be
// changed, moved or left out, and the last says that it is the last. Kinds that a reader does not know are
// passed over. Functions that return int give a command_status, said on stderr.
#ifndef NODE_CLI_AGENT_ARCHIVE_H
#define NODE_CLI_AGENT_ARCHIVE_H

#include <sodium.h>
#include <stdio.h>

#include "node/cli/command_line.h"
#include "proto/bytes.h"
#include "proto/ids.h"

enum archive_kind {
    ARCHIVE_HEAD = 1, // fleet id, id of the node it was made at, when (u64)
    ARCHIVE_KEY,      // the file of an operator's key, as it was
    ARCHIVE_RECORD,   // an envelope: the authority log in order, then nodes, the table, history
    ARCHIVE_MEMBER,   // the id of a node that had not left
};

struct archive_writer {
    FILE *file; // borrowed; whether all was written, ferror says
    crypto_secretstream_xchacha20poly1305_state stream;
};

// The first line of --passphrase-file, else as passphrase_ask. passphrase_wipe it.
int archive_ask_passphrase(const struct command_line *line, bool is_new, char **ret_passphrase) WARN_UNUSED;

int archive_begin(struct archive_writer *writer, FILE *file, const char *passphrase) WARN_UNUSED;
void archive_add(struct archive_writer *writer, enum archive_kind kind, struct bytes item);
void archive_end(struct archive_writer *writer); // without it the file is one that was cut short

bool archive_may_replace(const char *path); // it is empty, or a backup of any version

struct archive_item {
    enum archive_kind kind;
    struct bytes bytes;
};

struct archive {
    struct buffer memory;       // the file, opened in place
    struct archive_item *items; // owned; into `memory`
    size_t count, capacity;
};

// Reads all of it ("-": stdin), and asks for the passphrase. archive_close is needed either way.
int archive_open(const struct command_line *line, const char *path, struct archive *ret_archive) WARN_UNUSED;
void archive_close(struct archive *archive); // wipes; safe on a zeroed one

#endif
