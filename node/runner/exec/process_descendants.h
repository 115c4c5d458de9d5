// process_descendants.h - finds the processes of a run, by parentage and by KATYDID_RUN in their environment.
//
// The runner is a child subreaper, so every process that a job leaves behind is reparented to it, even after
// setsid or a double fork. Those that belong to a finished run are killed. After a crash the new runner has
// no such children, so it scans all processes on the machine. A process that cleared its environment cannot
// be attributed to a run; see descendants_sweep.
#ifndef NODE_RUNNER_EXEC_PROCESS_DESCENDANTS_H
#define NODE_RUNNER_EXEC_PROCESS_DESCENDANTS_H

#include <sys/types.h>

#include "proto/base/ids.h"

enum { DESCENDANTS_NAME_SIZE = 16 }; // size of a process name in the kernel

// Makes this process a child subreaper. Call once at startup. Returns 0 or -errno.
int descendants_adopt(void) WARN_UNUSED;

struct descendants_filter {
    // Returns true for a child that the runner started itself, such as a run's first process or the network
    // process.
    bool (*is_tracked)(const void *context, pid_t pid);
    // Returns true if the run is still in progress.
    bool (*is_live)(const void *context, const struct run_id *run);
    const void *context;
    bool denies_background; // no process may outlive its run, even if it is marked (background_processes.h)
};

// Kills the orphans that ended runs have left behind, except those of jobs with `background: keep`, and
// returns their number. An orphan without KATYDID_RUN is killed only if no run is in progress (`any_live` is
// false). Call again after each death until it returns 0, because the children of killed processes become our
// children in turn.
size_t descendants_sweep(const struct descendants_filter *filter, bool any_live);

// Kills every process on the machine whose run is no longer in progress. Returns the number killed.
size_t descendants_kill_everywhere(const struct descendants_filter *filter);

struct descendants_process {
    pid_t pid;
    uint64_t start_ticks; // start time, which detects pid reuse
};

struct descendants_list {
    struct descendants_process *items; // owned
    size_t count, capacity;
};

struct descendants_family {
    pid_t leader; // the run's first process, not yet reaped
    const struct run_id *run;
    // Recognizes the main processes of other runs, so that the scan skips them
    const struct descendants_filter *filter;
};

// Sets `ret_name` to the name of a live process that the exited leader left behind, or to "". An orphan
// without KATYDID_RUN in another session counts only if descendants_sweep would now kill it, that is, if
// `is_only_run`.
void descendants_name_leftover(const struct descendants_family *family, bool is_only_run,
                               char ret_name[DESCENDANTS_NAME_SIZE]);

// Scans /proc and appends the run's processes that are not yet in `list`, parents first: members of its
// session, adopted processes with its run id, and their descendants. Returns false if none was added.
bool descendants_find_more(const struct descendants_family *family, struct descendants_list *list);
// Sends a signal to the process, unless it has exited or its pid has been reused.
void descendants_signal(const struct descendants_process *process, int signal);

size_t descendants_count_tasks(uid_t user); // counts the user's processes and threads on the machine

#endif
