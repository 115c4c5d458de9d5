// cgroup.h - per-run cgroups (v2), created below the cgroup in which the agent was started (OWN).
//
//     OWN/katydid-TAG-PID-N   one run; TAG identifies the agent's directory, PID is the runner's
//     OWN/katydid-agent       the agent itself, if it was alone in OWN
//
// Every cgroup can freeze, kill and count CPU time. Limits need controllers, which the kernel enables only
// for the children of the root or of a cgroup without processes. An agent that is alone in OWN, as in a
// delegated subtree, therefore moves into a leaf cgroup and enables the controllers until it exits. An agent
// that shares OWN changes nothing and uses the controllers already enabled. Controllers bound to cgroup v1
// are not used.
#ifndef NODE_RUNNER_EXEC_CGROUP_H
#define NODE_RUNNER_EXEC_CGROUP_H

#include <sys/types.h>

#include "proto/base/base.h"

enum { CGROUP_PATH_SIZE = 1024 };

struct cgroup_tree {  // the cgroups of all runs; if the struct is zeroed, no cgroups are created
    const char *kind; // "v2", "hybrid", "v1" or "none"
    // Path of the cgroup in which the agent was started, or "" if cgroups cannot be created
    char own[CGROUP_PATH_SIZE - 256];
    char prefix[64];                    // name prefix of this runner's cgroups
    bool has_memory, has_cpu, has_pids; // whether a new cgroup gets the memory, cpu and pids controllers
    bool is_in_leaf;
    uint64_t last_number;
    uint64_t *dying; // owned; cgroups that were killed but are not yet empty
    size_t dying_count, dying_capacity;
};

// Detects cgroup support, and kills and removes the cgroups of earlier runners. `directory` is the agent's
// locked state directory.
void cgroup_open(struct cgroup_tree *tree, int directory);
// Kills the remaining runs and restores the cgroup setup that the agent started with.
void cgroup_close(struct cgroup_tree *tree);
// Like cgroup_close, but does not move the calling process. Used by the cleanup process after the runner has
// died, so it must not allocate memory.
void cgroup_abandon(const struct cgroup_tree *tree);

// Creates a cgroup and returns its number, or 0 on failure.
uint64_t cgroup_add(struct cgroup_tree *tree);
// Moves all processes in cgroup `number` to the agent's own cgroup.
void cgroup_release(const struct cgroup_tree *tree, uint64_t number);
// Kills all processes in the cgroup and removes it. If it is not empty yet, a later cgroup_tidy removes it.
void cgroup_remove(struct cgroup_tree *tree, uint64_t number);
void cgroup_tidy(struct cgroup_tree *tree);

struct cgroup {
    char path[CGROUP_PATH_SIZE];
};

struct cgroup cgroup_get(const struct cgroup_tree *tree, uint64_t number);
PRINTF_LIKE(3, 4) bool cgroup_write(const struct cgroup *cgroup, const char *file, const char *format, ...);
// Returns the sum of the numbers that follow `key` at the start of a word in the file, or 0 if there are
// none.
uint64_t cgroup_read(const struct cgroup *cgroup, const char *file, const char *key);
// Moves the process into the cgroup, unless it has left the agent's for another, whose limits it would lose.
void cgroup_adopt(const struct cgroup *cgroup, pid_t pid);
void cgroup_kill(const struct cgroup *cgroup);

#endif
