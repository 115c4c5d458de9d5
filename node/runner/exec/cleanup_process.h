// cleanup_process.h - cleanup process that briefly outlives the runner, to remove its cgroups.
//
// It waits for EOF on a pipe from the runner, then kills everything in the run cgroups and restores the
// agent's own, in which a service manager could otherwise start no new runner. It is started only when
// cgroups are first used.
#ifndef NODE_RUNNER_EXEC_CLEANUP_PROCESS_H
#define NODE_RUNNER_EXEC_CLEANUP_PROCESS_H

#include "node/runner/exec/cgroup.h"
#include "node/runner/exec/children.h"

struct cleanup_process {
    struct children *children;    // borrowed; set by the caller
    struct children_entry *child; // borrowed
    pid_t pid;                    // 0 if not running
    int pipe;
};

// Starts the cleanup process unless it is running. If that fails, the next runner cleans up instead.
void cleanup_process_open(struct cleanup_process *cleanup, const struct cgroup_tree *tree);
// After the runner has been upgraded in place, replaces the old executable's cleanup process with a new one.
// The old one exits without killing any processes.
void cleanup_process_renew(struct cleanup_process *cleanup, const struct cgroup_tree *tree);
// Kills and reaps the cleanup process without letting it clean up. A runner that stops in order does that
// work itself, so that its exit never depends on another process making progress.
void cleanup_process_close(struct cleanup_process *cleanup);

#endif
