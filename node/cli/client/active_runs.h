// active_runs.h - tells the user which runs of a job go on after the job is changed or removed.
#ifndef NODE_CLI_CLIENT_ACTIVE_RUNS_H
#define NODE_CLI_CLIENT_ACTIVE_RUNS_H

#include "node/cli/client/client.h"

struct definition;

enum active_runs_change {
    ACTIVE_RUNS_EDITED,
    ACTIVE_RUNS_REMOVED,
    ACTIVE_RUNS_RECREATED, // a job was added under the name of a removed one
};

struct active_runs {
    uint32_t running_count; // commands that are running, counting each task
    uint32_t open_count;    // runs that have not ended: running, queued, awaiting a retry or rolling out
    bool may_be_starting;   // a run is due and claimed, and its node may not have reported the start yet
    char node[NAME_SIZE];   // where one of the commands is running
};

// Counts the unfinished runs among the job's recent ones, on all nodes. Call before an edit, or after a
// removal. Uses a separate connection, so the last response of `origin` stays valid. Errors are ignored.
struct active_runs active_runs_fetch(const struct client *origin, const char *job);
// Prints a notice if any of the runs goes on after the change.
void active_runs_notice(const struct active_runs *runs, const char *job, enum active_runs_change change);

#endif
