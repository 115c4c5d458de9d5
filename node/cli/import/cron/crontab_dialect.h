// crontab_dialect.h - differences between cron daemons, and detection of the installed one.
//
//                      debian        cronie, bsd   busybox                supercronic
//   %                  begins input  begins input  itself                 itself
//   \\ in a command    one           cronie: two   two                    two
//   \ at a line's end  itself        itself        joins the next line    itself
//   # in a command     itself        itself        ends it                itself
//   a bad line         stops all     is skipped    is skipped             stops all
//   settings           all           all           MAILTO, SHELL, PATH    all, for the whole file
//   CRON_TZ            no            yes           no                     yes
//   overlapping run    is started    is started    is not started         is not started
//
// Time fields are in crontab_times.h. Source: tests of Debian's cron 3.0pl1-162, cronie 1.7.2, busybox 1.35
// and supercronic (tools/checks/crontabs); for bsd, crontab(5) of FreeBSD and OpenBSD.
#ifndef NODE_CLI_IMPORT_CRON_CRONTAB_DIALECT_H
#define NODE_CLI_IMPORT_CRON_CRONTAB_DIALECT_H

#include "proto/base/base.h"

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
    const char *word;    // value of --dialect
    const char *daemon;  // name of the daemon for messages
    const char *path;    // default PATH, or NULL if commands inherit the daemon's environment
    const char *options; // option letters allowed before a command, such as n for -n
    bool has_percent;
    bool has_zone;  // supports CRON_TZ
    bool is_strict; // one invalid line disables the entire file
    bool overlaps;  // starts a job even if its previous run is still active
};

// Returns the dialect named `word`, or NULL
const struct crontab_dialect *crontab_dialect_find(const char *word);
// Detects the local cron daemon that reads the crontab at `path` (NULL for any). Sets *ret_marker to the file
// that identified the daemon, or to NULL if Debian's cron is assumed by default.
const struct crontab_dialect *crontab_dialect_detect(const char *path, const char **ret_marker);

// Returns true if systemd-cron runs the crontabs of this machine. Its rules are not among the dialects.
bool crontab_dialect_has_systemd_cron(void);

// Returns true if the daemon reads a file with this name in /etc/cron.d.
bool crontab_dialect_reads(const struct crontab_dialect *dialect, const char *name);

#endif
