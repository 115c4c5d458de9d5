// run_parts.h - recognizes run-parts commands and lists the programs in directories such as /etc/cron.daily.
//
// Source: Debian's run-parts(8), which runs the programs whose names consist of letters, digits, underscores
// and hyphens, in name order.
#ifndef NODE_CLI_IMPORT_CRON_RUN_PARTS_H
#define NODE_CLI_IMPORT_CRON_RUN_PARTS_H

#include "proto/base/base.h"

enum {
    RUN_PARTS_PATH_SIZE = 256,
};

// Extracts the directory from a command such as "cd / && run-parts --report /etc/cron.daily". Returns false
// if the command does not call run-parts or the directory needs shell expansion.
bool run_parts_folder(const char *command, char ret_path[RUN_PARTS_PATH_SIZE]);
// Returns true if run-parts (and cron, in /etc/cron.d) accepts this file name.
bool run_parts_is_name(const char *name);
// Writes the names of the directory's programs to `out`, as in "a, b and 3 more". The text is empty if there
// are none or the directory is unreadable. `size` must be at least 1.
void run_parts_list(const char *folder, char *out, size_t size);

#endif
