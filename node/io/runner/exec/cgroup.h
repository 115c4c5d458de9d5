// cgroup.h - cgroups (v2) for runs, below the one the agent was started in.
//
//   OWN/katydid-TAG-PID-N   of a run: TAG stands for the agent's directory, PID is the runner's
//   OWN/katydid-agent       the agent itself, if it was alone in OWN
//
// Any cgroup freezes, kills and counts processor time. Limits need controllers, and the kernel hands those
// down only from a cgroup without processes (or from the root). So an agent that is alone in OWN, as one with
// a delegated subtree is, steps aside and turns them on until it ends. One that shares OWN changes nothing
// there and takes what is handed down already. Controllers that are bound to v1 are not used.
#ifndef NODE_IO_RUNNER_EXEC_CGROUP_H
#define NODE_IO_RUNNER_EXEC_CGROUP_H

#include <sys/types.h>

#include "proto/base.h"

enum { CGROUP_PATH_ROOM = 1024 };

struct cgroup_tree {                    // a zeroed one makes no cgroups
    const char *kind;                   // "v2", "hybrid", "v1" or "none"
    char own[CGROUP_PATH_ROOM - 256];   // "": none can be made
    char prefix[64];                    // of the names this runner gives
    bool has_memory, has_cpu, has_pids; // controllers that a new cgroup gets
    bool has_stepped_aside;
    uint64_t last_number;
    uint64_t *dying; // owned; killed, and not empty yet
    size_t dying_count, dying_capacity;
};

// `directory` is the agent's, and locked. Kills and removes what earlier runners of it left.
void cgroup_open(struct cgroup_tree *tree, int directory);
void cgroup_close(struct cgroup_tree *tree); // kills what is left; all is as it was found
// For who outlives the runner: the same, but it stays where it is.
void cgroup_abandon(const struct cgroup_tree *tree);

// A cgroup is known by its number. 0: none can be made.
uint64_t cgroup_add(struct cgroup_tree *tree);
void cgroup_release(const struct cgroup_tree *tree, uint64_t number); // all in it go to where the agent is
// Kills all in it; it goes as soon as they are gone, at one of the next cgroup_tidy.
void cgroup_remove(struct cgroup_tree *tree, uint64_t number);
void cgroup_tidy(struct cgroup_tree *tree);

struct cgroup {
    char path[CGROUP_PATH_ROOM];
};

struct cgroup cgroup_get(const struct cgroup_tree *tree, uint64_t number);
PRINTF_LIKE(3, 4) bool cgroup_write(const struct cgroup *cgroup, const char *file, const char *text, ...);
// The sum of the numbers behind each `key` that begins a word in the file; 0: there is none.
uint64_t cgroup_read(const struct cgroup *cgroup, const char *file, const char *key);
void cgroup_kill(const struct cgroup *cgroup);

#endif
