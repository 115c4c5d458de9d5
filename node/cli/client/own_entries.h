// own_entries.h - keeps the authority entries that the user's last command has stored in the fleet.
//
// A revocation wins a fork, so one that is signed on an agent that lacks or hides those entries would undo
// them everywhere. Earlier entries need no copy: trust_open() refuses an agent that lacks them.
#ifndef NODE_CLI_CLIENT_OWN_ENTRIES_H
#define NODE_CLI_CLIENT_OWN_ENTRIES_H

#include "node/cli/client/trust_verification.h"

// Replaces the file in the key directory if `records`, which an agent has confirmed, include authority
// entries. A failure is only printed.
void own_entries_save(const struct trust *trust, const struct bytes *records, size_t count);
// If the agent lacks the saved entries, submits them and adds them to the log of `trust`, which invalidates
// pointers into it. Returns a command_status and prints errors to stderr.
int own_entries_catch_up(struct client *client, struct trust *trust) WARN_UNUSED;

#endif
