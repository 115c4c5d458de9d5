// own_entries.h - keeps the authority entries that the user's last command has sent.
//
// A host can hide them, or refuse them and hand them in later. A revocation that is signed without them forks
// the log, and the branch that loses is undone everywhere. Earlier entries need no copy: trust_open() refuses
// an agent that lacks them.
#ifndef NODE_CLI_CLIENT_OWN_ENTRIES_H
#define NODE_CLI_CLIENT_OWN_ENTRIES_H

#include "node/cli/client/trust_verification.h"

// Call before sending `records`. If they include authority entries, saves those in the key directory and
// marks them as seen. A failure is only printed.
void own_entries_save(const struct trust *trust, const struct bytes *records, size_t count);
// If the agent lacks a saved revocation or change of scope, submits it and adds it to the log of `trust`,
// which invalidates pointers into it. Returns a command_status and prints errors to stderr.
int own_entries_catch_up(struct client *client, struct trust *trust) WARN_UNUSED;

#endif
