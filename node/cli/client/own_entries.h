// own_entries.h - keeps the authority entries that the user's last command has sent.
//
// A host can hide them, or refuse them and hand them in later. A revocation that is signed without them forks
// the log, and the branch that loses is undone everywhere. Earlier entries need no copy: trust_open() refuses
// an agent that lacks them.
#ifndef NODE_CLI_CLIENT_OWN_ENTRIES_H
#define NODE_CLI_CLIENT_OWN_ENTRIES_H

#include "node/cli/client/trust_verification.h"

// Call before sending `records`, and again once an agent has confirmed them. Marks their authority entries as
// seen, and saves them in the key directory: a revocation at once, and any other change, which may add
// rights, only if it is confirmed. A failure is only printed.
void own_entries_save(const struct trust *trust, const struct bytes *records, size_t count,
                      bool is_confirmed);
// If the agent lacks the saved entries, submits them and adds them to the log of `trust`, which invalidates
// pointers into it. Returns a command_status and prints errors to stderr.
int own_entries_catch_up(struct client *client, struct trust *trust) WARN_UNUSED;

#endif
