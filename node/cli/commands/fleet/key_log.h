// key_log.h - shows the entries of the authority log that a rotation will accept or void.
#ifndef NODE_CLI_COMMANDS_FLEET_KEY_LOG_H
#define NODE_CLI_COMMANDS_FLEET_KEY_LOG_H

#include <stdio.h>

#include "node/cli/client/session.h"
#include "node/cli/output/result.h"

enum { KEY_LOG_ID_SIZE = 8 }; // bytes of an entry's id that are shown; a thief must not be able to match them

// Returns a new array of the entries from the one with `number` on.
json_t *key_log_list(struct session *session, uint64_t number);
// Prints such an array as a table.
void key_log_print(const json_t *rows, FILE *out);
// Returns the number of the user's last checkpoint up to `entry`, or 0. With `is_recovery`, only one that
// replaced the recovery key counts, because that key's thief can sign checkpoints too.
uint64_t key_log_find_reviewed(const struct trust *trust, const struct authority_log_entry *entry,
                               bool is_recovery);
// Warns and returns true if the log lacks an entry that the user has signed since their last checkpoint.
bool key_log_warn_of_missing(const struct trust *trust);
// Finds the one entry whose id starts with `text`, the value of `option`. Returns a command_status, and
// prints errors to stderr.
int key_log_find_entry(const struct authority_log *log, const char *option, const char *text,
                       const struct authority_log_entry **ret) WARN_UNUSED;

#endif
