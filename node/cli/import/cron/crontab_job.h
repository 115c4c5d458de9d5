// crontab_job.h - builds the job that is equivalent to one crontab line.
//
// The job reproduces cron's behavior with explicit keys that the user can remove: no time limit, background
// processes survive, setuid programs work, runs overlap if the daemon allows it, no catch-up, and no rerun
// after a reboot. The shell, working directory, PATH and other variables are also the same as under cron.
#ifndef NODE_CLI_IMPORT_CRON_CRONTAB_JOB_H
#define NODE_CLI_IMPORT_CRON_CRONTAB_JOB_H

#include "node/cli/import/cron/crontab_parser.h"
#include "node/cli/import/import_result.h"

// Properties shared by all jobs of one crontab. All pointers are borrowed.
struct crontab_job_source {
    const struct crontab_dialect *dialect;
    const char *path; // path of the crontab, as shown in messages
    const char *user; // owner of a user crontab, or NULL if each line names a user
    // The machine that the jobs are for; its time zone applies unless the crontab sets CRON_TZ
    const struct import_result_machine *machine;
    bool is_installed;                     // the file is in a location that the cron daemon reads
    const struct crontab_setting *session; // default variables that the daemon sets before the crontab's own
};

// Returns the daemon's default environment: PATH and, for the local machine, /etc/environment and the locale.
const struct crontab_setting *crontab_job_read_session(const struct crontab_dialect *dialect, bool is_local,
                                                       struct arena *arena);
// Returns true if PAM sets resource limits for local cron commands. Imported jobs do not get these limits.
bool crontab_job_loses_limits(const struct crontab_dialect *dialect);
// Returns the reason why a setting is not passed to commands, or NULL if it is passed.
const char *crontab_job_check_setting(const struct crontab_dialect *dialect,
                                      const struct crontab_setting *setting);

// Returns true if cron starts the job several times at once when daylight saving time begins, as with `0 2,3
// * * *`. katydid starts it only once.
bool crontab_job_merges_starts(const struct crontab_dialect *dialect, const struct definition *definition,
                               int64_t now_ms);

// Fills in `job`, which import_result_begin() created, from one crontab line. Does not set the job's name.
// Returns NULL on success, or the reason why the line cannot become a job.
const char *crontab_job_make(const struct crontab_job_source *source, const struct crontab_item *item,
                             struct import_result_job *job) WARN_UNUSED;

#endif
