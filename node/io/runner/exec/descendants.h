// descendants.h - finds the processes of runs, wherever they went: by parent, and by KATYDID_RUN in their
// environment.
//
// The runner is a child subreaper: whatever a job leaves behind becomes a child of the runner, however
// it called setsid or forked twice. What of those names a run that has ended is killed. After a crash
// of the runner nothing is a child of the new one; then every process of the machine is looked at.
// A process that cleared its environment cannot be attributed; see descendants_sweep.
#ifndef NODE_IO_RUNNER_EXEC_DESCENDANTS_H
#define NODE_IO_RUNNER_EXEC_DESCENDANTS_H

#include <sys/types.h>

#include "proto/ids.h"

// Once at start. 0 or -errno.
int descendants_adopt(void) WARN_UNUSED;

struct descendants_judge {
    // A child of ours that we started as such: a job's leader or the network process.
    bool (*is_known)(const void *context, pid_t pid);
    // Whether this run is still going on.
    bool (*is_live)(const void *context, const struct run_id *run);
    const void *context;
};

// Kills every adopted child whose run is over, but those of background.h. One that names no run is killed
// when `any_live` is false: then no run is left it could belong to. Call again after each death until it
// returns 0; their own children come up then. Returns how many were killed.
size_t descendants_sweep(const struct descendants_judge *judge, bool any_live);

// Kills every process of the machine whose run is not live. Returns how many there were.
size_t descendants_kill_everywhere(const struct descendants_judge *judge);

struct descendants_process {
    pid_t pid;
    uint64_t born_ticks; // tells it from a later one with its number
};

struct descendants_list {
    struct descendants_process *items; // owned
    size_t count, capacity;
};

struct descendants_family {
    pid_t leader; // not reaped yet
    const struct run_id *run;
    const struct descendants_judge *judge; // its is_known saves reading the environments of other leaders
};

// Adds the processes of a live run that are not in `list` yet, parents before their children: those of its
// session, those we adopted that name it, and all that descend from one in the list. Looks at every process
// of the machine. False: there was no new one.
bool descendants_find_more(const struct descendants_family *family, struct descendants_list *list);
void descendants_signal(const struct descendants_process *process, int signal); // unless it is gone

size_t descendants_count_tasks(uid_t user); // processes and threads of that user, on the whole machine

#endif
