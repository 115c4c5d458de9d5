// anacrontab.h - the lines of an anacrontab become jobs.
//
//   7  10  cron.weekly  run-parts /etc/cron.weekly        period in days, delay in minutes, name, command
//
// anacron knows no time of day: it runs what is due when it is started, by Debian first at 07:30, by others
// in the first hour of START_HOURS_RANGE. A job is due then, after the line's delay, on the day on which
// anacron would have come to it by its time stamp; when the machine was off it is caught up. Like anacron's,
// the jobs of a machine run one after the other, as root, on mains only. Source: anacrontab(5) of Debian's
// anacron 2.3 and of cronie.
#ifndef NODE_CLI_JOB_ANACRONTAB_H
#define NODE_CLI_JOB_ANACRONTAB_H

#include "node/cli/job/carried.h"

#define ANACRONTAB_PATH "/etc/anacrontab"

// `user`: whose file it is. The time stamps in /var/spool/anacron count for root's. NULL, or why nothing was
// read.
const char *anacrontab_import(struct carried *carried, const char *path, const char *user);

#endif
