// runner_key.h - the runner's X25519 key in DIR/runner/key, to which secrets are sealed.
//
// `init` and `join` create it before a network process exists, and that process can never read it. The public
// half is in the node's admission or operator-signed node record, which the network process cannot sign.
#ifndef NODE_RUNNER_DISK_RUNNER_KEY_H
#define NODE_RUNNER_DISK_RUNNER_KEY_H

#include "proto/transport/diffie_hellman.h"

#define RUNNER_KEY_FILE "key"

// Save and load the key file (mode 0600) in `runner_directory` (DIR/runner). Both return 0 or -errno: -ENOENT
// if the file is missing, -EBADMSG if it is corrupt. Wipe the secret with sodium_memzero after use.
int runner_key_save(int runner_directory, const struct dh_secret *secret) WARN_UNUSED;
int runner_key_load(int runner_directory, struct dh_secret *ret_secret) WARN_UNUSED;
bool runner_key_repair(int runner_directory); // see checksummed_file_repair

#endif
