// crontab_place.h - where crontabs lie on a machine, what their place says of them, and how one is changed.
#ifndef NODE_CLI_JOB_CRONTAB_PLACE_H
#define NODE_CLI_JOB_CRONTAB_PLACE_H

#include "node/cli/job/crontab_dialect.h"
#include "proto/bytes.h"

#define CRONTAB_PLACE_SYSTEM "/etc/crontab"
#define CRONTAB_PLACE_DROPS  "/etc/cron.d"
#define CRONTAB_PLACE_OWN    "crontab -l" // as a path: one's own, in a spool that is closed to one

enum crontab_place_kind {
    CRONTAB_PLACE_ELSEWHERE, // no daemon looks there
    CRONTAB_PLACE_OF_SYSTEM, // its lines name users
    CRONTAB_PLACE_OF_PERSON, // it is called like its user
};

// Of a file; a folder counts like the files in it. `path` is from / on.
enum crontab_place_kind crontab_place_of(const char *path);
// The folder in which this machine keeps the crontabs of persons; NULL: there is none.
const char *crontab_place_spool(void);
// Why the daemon does not read this file, for who owns it or may write it; NULL: it does.
const char *crontab_place_why_ignored(const struct crontab_dialect *dialect, const char *path);

// Both give a command_status, said on stderr. "-" is read from standard input. A file is replaced whole or
// not at all, only while it holds `before`, and keeps owner, mode and attributes. All daemons but supercronic
// notice that by themselves.
int crontab_place_read(const char *path, struct buffer *ret_text) WARN_UNUSED;
int crontab_place_write(const char *path, struct bytes before, struct bytes text) WARN_UNUSED;

#endif
