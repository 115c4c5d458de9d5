// anacrontab.h - imports the lines of an anacrontab as jobs.
//
//   7  10  cron.weekly  run-parts /etc/cron.weekly        period in days, delay in minutes, name, command
//
// anacron has no time of day: it runs overdue jobs whenever it is started. Debian first starts it at 07:30,
// other systems in the first hour of START_HOURS_RANGE. An imported job is scheduled at that time plus the
// line's delay, on the day that follows from anacron's timestamp file. Runs missed while the machine was off
// are caught up. As with anacron, the jobs of a machine run one at a time, as root, and only on mains power.
// Source: anacrontab(5) of Debian's anacron 2.3 and of cronie.
#ifndef NODE_CLI_IMPORT_CRON_ANACRONTAB_H
#define NODE_CLI_IMPORT_CRON_ANACRONTAB_H

#include "node/cli/import/import_result.h"

#define ANACRONTAB_PATH "/etc/anacrontab"

// Imports the anacrontab at `path`, which belongs to `user`. The timestamps in /var/spool/anacron are used
// for root only. Returns NULL, or an error message if the file cannot be read.
const char *anacrontab_import(struct import_result *imported, const char *path, const char *user);

#endif
