// line_seal.h - the MAC by which the runner recognizes a line of a stream that the network process has
// stored.
//
// A seal has two halves of 128 bits, each BLAKE2b of the key, the line's event and one fact about the command
// that printed it: its settings, and the operator who signed them. Either half proves the line, so the runner
// can tell after any number of edits and reboots whether its origin is still trusted.
#ifndef NODE_RUNNER_WATCH_LINE_SEAL_H
#define NODE_RUNNER_WATCH_LINE_SEAL_H

#include "crdt/authority_log.h"
#include "proto/record/change_records.h"
#include "proto/record/definition.h"

struct line_seal_origin {
    struct hash settings; // line_seal_hash_settings()
    struct node_id signer;
};

// Derives the key from the runner's key in DIR/runner. Returns 0 or -errno.
int line_seal_load_key(int runner_directory, struct hash *ret_key) WARN_UNUSED;
// Hashes the settings that the definition's stream command runs with. An edit of any other leaves it running.
struct hash line_seal_hash_settings(const struct definition *definition);
struct hash line_seal_make(const struct hash *key, const struct event_record *line,
                           const struct line_seal_origin *origin);
// Returns true if the line was printed by a stream command like that of `definition`.
bool line_seal_is_of(const struct hash *key, const struct event_record *line,
                     const struct definition *definition);
// Returns the operator whose stream command printed the line, or NULL if the seal is false.
const struct authority_log_operator *line_seal_find_signer(const struct hash *key,
                                                           const struct event_record *line,
                                                           const struct authority_log *authority);

#endif
