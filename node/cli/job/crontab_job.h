// crontab_job.h - the job that does what one line of a crontab did.
//
// It keeps the habits of its daemon, each by a key that can be seen and taken out: no time limit, what it
// leaves behind lives on, set-user-id programs work, runs overlap or not, nothing is caught up, a run that a
// reboot cut off is not begun again. And it finds the same: shell, folder, PATH and the other settings.
#ifndef NODE_CLI_JOB_CRONTAB_JOB_H
#define NODE_CLI_JOB_CRONTAB_JOB_H

#include "node/cli/job/carried.h"
#include "node/cli/job/crontab.h"

// What the jobs of one crontab have in common. Borrowed.
struct crontab_job_source {
    const struct crontab_dialect *dialect;
    const char *path;                      // as it stands in messages
    const char *user;                      // of a person's crontab; NULL: each line names one
    const struct carried_machine *machine; // its zone applies unless the crontab sets CRON_TZ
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

// Fills in a job from carried_begin, except for its name. Returns NULL, or why the line cannot become a job.
const char *crontab_job_make(const struct crontab_job_source *source, const struct crontab_item *item,
                             struct carried_job *job) WARN_UNUSED;

#endif
