// line_secrets.h - lets a line that contains a secret of its job reach the command unchanged, and nobody
// else.
//
// Such a line is stored as its masked beginning, a newline, which no other line has, and the whole line in
// base64, padded and encrypted with XChaCha20-Poly1305. Only this runner has the key, and only for the same
// job.
#ifndef NODE_RUNNER_WATCH_LINE_SECRETS_H
#define NODE_RUNNER_WATCH_LINE_SECRETS_H

#include "node/runner/masking/masker.h"
#include "proto/base/ids.h"

struct hash line_secrets_key(const struct hash *seal_key, const char *job, uint64_t incarnation);

// Returns what to store: `line` itself, or the contents of `storage`, which must be empty. `masker` may be
// NULL.
struct bytes line_secrets_hide(const struct hash *key, struct masker *masker, struct bytes line,
                               struct buffer *storage);

// Fills the empty `line` if `data` has been hidden with this key.
void line_secrets_reveal(const struct hash *key, struct bytes data, struct buffer *line);

#endif
