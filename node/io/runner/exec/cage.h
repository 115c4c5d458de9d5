// cage.h - what holds all processes of one run: its limits, its freezing, and what it took.
//
// A plain run has nothing here and costs nothing. One with limits begins in a cgroup of its own (cgroup.h);
// any other is moved into one when it is first frozen. Where none can be had, the processes are looked for
// (descendants.h) and get SIGSTOP.
//
//   limit       with its controller                  without
//   memory      memory.max, no swap; all are killed  RLIMIT_DATA: each process alone is refused more
//   cpu         cpu.max                              not enforced
//   processes   pids.max                             RLIMIT_NPROC, beyond what the user has; root: not
//   enforced
//
// What is not enforced is said in the reason of each end, what an rlimit held in that of a failure.
#ifndef NODE_IO_RUNNER_EXEC_CAGE_H
#define NODE_IO_RUNNER_EXEC_CAGE_H

#include "node/io/runner/exec/spawn.h"
#include "node/io/runner/exec/warden.h"
#include "proto/definition.h"

struct cage_house { // what the cages of a runner share; a zeroed one has no cgroups
    struct cgroup_tree tree;
    struct warden warden;
};

enum cage_means { CAGE_NO_LIMIT, CAGE_CGROUP, CAGE_RLIMIT, CAGE_NOT_ENFORCED };

struct cage {
    uint64_t cgroup; // its number; 0: none
    enum cage_means memory, cpu, processes;
    uint64_t memory_limit_bytes;
    uint32_t process_limit, nice;
    bool has_outsiders;              // some could not be moved into its cgroup
    struct descendants_list stopped; // by SIGSTOP
};

// `directory` is the agent's, and locked. Says in the log what this machine offers.
void cage_open_house(struct cage_house *house, int directory);
void cage_close_house(struct cage_house *house); // kills all that is in a cage

// For a run that is about to start as `user`; `ret_limits` is what its command must take on itself.
void cage_init(struct cage *cage, struct cage_house *house, const struct definition *definition, uid_t user,
               struct spawn_limits *ret_limits);
void cage_deinit(struct cage *cage, struct cage_house *house); // kills what is known to be in it

// What is in it lives on without its limits.
void cage_release(const struct cage *cage, const struct cage_house *house);
void cage_freeze(struct cage *cage, struct cage_house *house, const struct descendants_family *family);
void cage_thaw(struct cage *cage, struct cage_house *house);
void cage_kill(struct cage *cage, struct cage_house *house); // what is known to be in it

// Completes an ENDED that is judged already: its figures, and what limits had to do with it.
void cage_report(const struct cage *cage, const struct cage_house *house, struct frame *ended);

#endif
