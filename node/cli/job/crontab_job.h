// crontab_job.h - the job that does what one line of a crontab did.
//
// It keeps the habits of its daemon, each by a key that can be seen and taken out: no time limit, what it
// leaves behind lives on, set-user-id programs work, runs overlap or not, nothing is caught up, a run that a
// reboot cut off is not begun again. And it finds the same: shell, folder, PATH and the other settings.
#ifndef NODE_CLI_JOB_CRONTAB_JOB_H
#define NODE_CLI_JOB_CRONTAB_JOB_H

#include "node/cli/job/crontab.h"
#include "proto/definition.h"

// What the jobs of one crontab have in common. Borrowed.
struct crontab_job_source {
    const struct crontab_dialect *dialect;
    const char *path;                      // as it stands in messages
    const char *user;                      // of a person's crontab; NULL: each line names one
    const char *machine;                   // the node it is of
    const char *zone;                      // unless a CRON_TZ says otherwise
    bool is_anywhere;                      // its jobs are not pinned to the machine
    bool is_here;                          // this is the machine: its users and files count
    bool is_installed;                     // it lies where the daemon looks
    const struct crontab_setting *session; // what the daemon sets before the crontab does
};

// What the daemon gives its commands: a PATH, and where it is this machine's /etc/environment and the locale.
const struct crontab_setting *crontab_job_read_session(const struct crontab_dialect *dialect, bool is_here,
                                                       struct arena *arena);
// Does PAM set limits for the commands of this machine's daemon? Jobs do not get those.
bool crontab_job_loses_limits(const struct crontab_dialect *dialect);
// Why a setting does not reach the commands; NULL: it does.
const char *crontab_job_judge_setting(const struct crontab_dialect *dialect,
                                      const struct crontab_setting *setting);

// Does the daemon start it several times at once when summer time begins, as with `0 2,3 * * *`? A job starts
// once.
bool crontab_job_merges_starts(const struct crontab_dialect *dialect, const struct definition *definition,
                               int64_t now_ms);

// All but its name. NULL, or why there is none. Both live in `arena`.
const char *crontab_job_make(const struct crontab_job_source *source, const struct crontab_item *item,
                             struct arena *arena, struct definition *ret) WARN_UNUSED;

#endif
