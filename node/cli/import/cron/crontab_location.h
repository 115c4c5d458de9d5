// crontab_location.h - locates a machine's crontabs, checks whether cron reads them, and rewrites them
// safely.
#ifndef NODE_CLI_IMPORT_CRON_CRONTAB_LOCATION_H
#define NODE_CLI_IMPORT_CRON_CRONTAB_LOCATION_H

#include "node/cli/import/cron/crontab_dialect.h"
#include "proto/base/bytes.h"

#define CRONTAB_LOCATION_SYSTEM "/etc/crontab"
#define CRONTAB_LOCATION_CRON_D "/etc/cron.d"
#define CRONTAB_LOCATION_OWN    "crontab -l" // pseudo-path: the caller's crontab, via crontab(1)

enum crontab_location_kind {
    CRONTAB_LOCATION_ELSEWHERE, // not read by any cron daemon
    CRONTAB_LOCATION_OF_SYSTEM, // system crontab: each line names a user
    CRONTAB_LOCATION_OF_USER,   // user crontab: the file name is the user name
};

// Classifies an absolute path. A directory is classified like the files in it.
enum crontab_location_kind crontab_location_of(const char *path);
// Returns the directory that holds this machine's user crontabs, or NULL if there is none.
const char *crontab_location_spool(void);
// Returns the reason why the daemon ignores this file (its owner, mode, links or name), or NULL if the daemon
// reads it.
const char *crontab_location_why_ignored(const struct crontab_dialect *dialect, const char *path);

// Read and replace a crontab. Both return a command_status and print errors to stderr. The path "-" reads
// standard input. A file is replaced atomically, only if it still contains `before`, and keeps its owner,
// mode and attributes. All daemons except supercronic reload it automatically.
int crontab_location_read(const char *path, struct buffer *ret_text) WARN_UNUSED;
int crontab_location_write(const char *path, struct bytes before, struct bytes text) WARN_UNUSED;

#endif
