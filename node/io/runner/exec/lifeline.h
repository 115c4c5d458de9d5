// lifeline.h - a command dies with the runner, and not when the runner becomes another program.
//
// The kernel's own death signal cannot tell the two apart: it comes when the thread that started the command
// ends, and an exec ends all threads but one. So the runner holds both ends of a pipe that nobody uses, each
// of which sends SIGKILL to the command when the other is closed (O_ASYNC, F_SETSIG). An exec keeps them
// open; any death closes them.
#ifndef NODE_IO_RUNNER_EXEC_LIFELINE_H
#define NODE_IO_RUNNER_EXEC_LIFELINE_H

#include "proto/base.h"

struct lifeline { // a zeroed one is none
    int ends[2];  // close-on-exec. The command names itself as their owner (spawn.c)
};

// None where the system has no such pipes. False: no descriptors are left, and errno says so.
bool lifeline_open(struct lifeline *ret_lifeline) WARN_UNUSED;
void lifeline_close(struct lifeline *lifeline); // kills the command, if it still runs

#endif
