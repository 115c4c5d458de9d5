// key.h - `key`: who may sign what in the fleet, as its root has written it into the authority log.
//
// A person makes a key where it will be used (`request`), the holder of the root key enters its public half
// (`grant`), so no private key ever travels. `revoke` takes all power from it again.
#ifndef NODE_CLI_COMMANDS_KEY_H
#define NODE_CLI_COMMANDS_KEY_H

#include "node/cli/agent/keystore.h"
#include "node/cli/agent/trust.h"
#include "node/cli/command_line.h"

// Each runs one `key ...` and returns a command_status.
int key_request(const struct command_line *line); // key_grant.c
int key_grant(const struct command_line *line);   // key_grant.c
int key_revoke(const struct command_line *line);  // key_revoke.c

// The operator of this name, or whose id begins so; of several one name the one that is not revoked. NULL:
// none.
const struct authority_log_operator *key_find_operator(const struct trust *trust, const char *text);

// The root key at work: signs entries that follow the authority log a person has verified.
struct key_root {
    struct keystore_key key;
    uint64_t number; // of the last entry: of the log, then of what was signed here
    struct hash previous;
};

// --root FILE, else root.key among the keys of this person. A command_status, said on stderr.
int key_root_open(const struct command_line *line, const struct trust *trust,
                  struct key_root *ret_root) WARN_UNUSED;
void key_root_close(struct key_root *root); // wipes it; safe on a zeroed one

// Gives the entry its place after the last one, signs it and appends the envelope.
void key_root_sign(struct key_root *root, struct authority_entry *entry, struct buffer *out);

#endif
