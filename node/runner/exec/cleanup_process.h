// cleanup_process.h - cleanup process that briefly outlives the runner, so that no process stays frozen.
//
// The kernel kills a command when the runner dies, but not the command's children. The next runner finds
// those, but until it starts, frozen ones would keep their locks and memory. The cleanup process waits for
// EOF on a pipe from the runner, then kills everything in the run cgroups and every process reported as
// stopped. It is started only when a run is first frozen or limited.
#ifndef NODE_RUNNER_EXEC_CLEANUP_PROCESS_H
#define NODE_RUNNER_EXEC_CLEANUP_PROCESS_H

#include "node/runner/exec/cgroup.h"
#include "node/runner/exec/process_descendants.h"

struct cleanup_process {
    pid_t pid; // 0 if not running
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
// Call for every reaped child, to detect that the cleanup process has exited.
void cleanup_process_ended(struct cleanup_process *cleanup, pid_t pid);
// Tells the cleanup process whether a process is stopped, and so must be killed if the runner dies. Call
// before stopping the process and after resuming it.
void cleanup_process_track(const struct cleanup_process *cleanup, const struct descendants_process *process,
                           bool is_stopped);

#endif
