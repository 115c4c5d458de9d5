// warden.h - a process that outlives the runner by a moment, so that nothing stays frozen.
//
// The kernel ends a command with the runner, but not the children of that command. Those that run are found
// by the next runner; frozen ones would hold their locks and their memory until somebody starts one. The
// warden waits for the end of a pipe from the runner, then kills all in the cgroups of runs and all it was
// told are stopped. An agent that never freezes or limits anything needs none.
#ifndef NODE_IO_RUNNER_EXEC_WARDEN_H
#define NODE_IO_RUNNER_EXEC_WARDEN_H

#include "node/io/runner/exec/cgroup.h"
#include "node/io/runner/exec/descendants.h"

struct warden {
    pid_t pid; // 0: there is none
    int pipe;
};

// Unless there is one. When none can be had, the next runner does its work.
void warden_open(struct warden *warden, const struct cgroup_tree *tree);
// One that an earlier program of this process made is replaced, and does not do its work.
void warden_renew(struct warden *warden, const struct cgroup_tree *tree);
void warden_close(struct warden *warden);            // it does its work, and is waited for
void warden_ended(struct warden *warden, pid_t pid); // this child was reaped, whoever it was
// Before a process is stopped, and after it was continued.
void warden_tell(const struct warden *warden, const struct descendants_process *process, bool is_stopped);

#endif
