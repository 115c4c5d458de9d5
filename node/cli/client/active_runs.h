// active_runs.h - tells the user which runs of a job go on after the job is changed or removed.
#ifndef NODE_CLI_CLIENT_ACTIVE_RUNS_H
#define NODE_CLI_CLIENT_ACTIVE_RUNS_H

#include "node/cli/client/job_view.h"

struct definition;

enum active_runs_change {
    ACTIVE_RUNS_EDITED,
    ACTIVE_RUNS_REMOVED,
    ACTIVE_RUNS_RECREATED, // a job was added under the name of a removed one
};

struct active_runs {
    int64_t due_ms;             // of the newest run that was listed
    uint32_t running_count;     // commands that are running, counting each task
    uint32_t open_count;        // runs that have not ended: running, queued, awaiting a retry or rolling out
    uint32_t retry_count;       // tasks that have failed and await another attempt
    char retry_node[NAME_SIZE]; // where one of them failed
    bool may_be_starting;       // a run is due and claimed, and its node may not have reported the start yet
    char node[NAME_SIZE];       // where one of the commands is running
};

struct active_join {
    char awaited[NAME_JOB_SIZE]; // an upstream job that the join waits for, or "" if no join is waiting
    bool is_removed;
    bool is_continued; // the next version of the job has the same join
};

// Counts the unfinished runs among the job's recent ones, on all nodes. Call before an edit, or after a
// removal. Uses a separate connection, so the last response of `origin` stays valid. Errors are ignored.
struct active_runs active_runs_fetch(const struct client *origin, const char *job);
// The same for each of the sorted `names`, but on the connection of `client`, and `open_count` may lack a
// halted rollout. The caller frees the result.
struct active_runs *active_runs_fetch_each(struct client *client, const struct job_view_names *names);
// Prints a notice if any of the runs goes on after the change.
void active_runs_notice(const struct active_runs *runs, const char *job, enum active_runs_change change);
// Prints a notice if retries were pending. `runs` must have been fetched before the change.
void active_runs_notice_retries(const struct active_runs *runs, const char *job,
                                enum active_runs_change change);

// Finds a join of `before` whose latest window or chain is incomplete. `after` is the job's next version, or
// NULL if the job is to be removed. Uses a separate connection, and ignores errors.
struct active_join active_runs_find_join(const struct client *origin, const struct definition *before,
                                         const struct definition *after);
// Prints what the change does to the join, if one was waiting.
void active_runs_notice_join(const struct active_join *join, const char *job);

#endif
