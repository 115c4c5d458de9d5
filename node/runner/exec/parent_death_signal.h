// parent_death_signal.h - parent-death signal that kills a command when the runner dies, but not when the
// runner calls exec.
//
// PR_SET_PDEATHSIG cannot distinguish the two: it fires when the thread that started the command exits, and
// exec ends all threads but one. Instead the runner holds both ends of an unused pipe, each set to send
// SIGKILL to the command when the other is closed (O_ASYNC, F_SETSIG). The ends stay open across a hot
// upgrade and close when the runner dies.
#ifndef NODE_RUNNER_EXEC_PARENT_DEATH_SIGNAL_H
#define NODE_RUNNER_EXEC_PARENT_DEATH_SIGNAL_H

#include "proto/base/base.h"

struct parent_death { // a zeroed struct means no pipe
    // Both ends of the pipe, close-on-exec. The command registers itself to get SIGKILL when they close
    // (spawn.c).
    int ends[2];
};

// Creates the pipe, or leaves it zeroed if the system lacks support. Returns false and sets errno if no
// descriptors are left.
bool parent_death_open(struct parent_death *ret_death) WARN_UNUSED;
void parent_death_close(struct parent_death *death); // kills the command if it is still running

#endif
