// crontab_dialect.h - the daemons that read crontabs, where they differ, and which of them a machine has.
//
//                      debian        cronie, bsd   busybox                supercronic
//   %                  begins input  begins input  itself                 itself
//   \\ in a command    one           cronie: two   two                    two
//   \ at a line's end  itself        itself        joins the next line    itself
//   # in a command     itself        itself        ends it                itself
//   a bad line         stops all     is skipped    is skipped             stops all
//   settings           all           all           MAILTO, SHELL, PATH    all, for the whole file
//   CRON_TZ            no            yes           no                     yes
//   a run goes on      starts too    starts too    is not started         is not started
//
// Time fields are in crontab_times.h. Source: what cron 3.0pl1-162 of Debian, cronie 1.7.2, busybox 1.35 and
// supercronic do (tools/check-crontabs); for bsd, crontab(5) of FreeBSD and OpenBSD.
#ifndef NODE_CLI_JOB_CRONTAB_DIALECT_H
#define NODE_CLI_JOB_CRONTAB_DIALECT_H

#include "proto/base.h"

#define CRONTAB_DIALECT_WORDS "debian|cronie|busybox|supercronic|bsd"

enum crontab_dialect_kind {
    CRONTAB_DIALECT_DEBIAN,
    CRONTAB_DIALECT_CRONIE,
    CRONTAB_DIALECT_BUSYBOX,
    CRONTAB_DIALECT_SUPERCRONIC,
    CRONTAB_DIALECT_BSD,
};

struct crontab_dialect {
    enum crontab_dialect_kind kind;
    const char *word;    // of --dialect
    const char *daemon;  // in a sentence
    const char *path;    // the PATH it gives; NULL: commands inherit the environment of the daemon
    const char *options; // letters that may stand before a command, like -n
    bool has_percent;
    bool has_zone;  // CRON_TZ
    bool is_strict; // one bad line, and nothing of the file runs
    bool overlaps;  // starts a line whose last run goes on
};

const struct crontab_dialect *crontab_dialect_find(const char *word); // NULL: none is called so
// That of this machine, for the crontab at `path` (NULL: any). *ret_sign is the file that tells; NULL: none
// does, and it is Debian's.
const struct crontab_dialect *crontab_dialect_detect(const char *path, const char **ret_sign);

// Does the daemon read a file of this name in /etc/cron.d?
bool crontab_dialect_reads(const struct crontab_dialect *dialect, const char *name);

#endif
