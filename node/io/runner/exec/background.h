// background.h - what a job with `background: keep` leaves behind lives on, as under cron.
//
// Daemons change their session, their parent and their environment, but not a limit that nothing looks at:
// so the command begins with a mark in RLIMIT_LOCKS, which Linux has not enforced since 2.4, and all that
// descend from it carry that. Nothing is remembered, so it holds beyond the run and beyond this runner. The
// mark is no privilege, and any process can give it to itself.
#ifndef NODE_IO_RUNNER_EXEC_BACKGROUND_H
#define NODE_IO_RUNNER_EXEC_BACKGROUND_H

#include <sys/types.h>

#include "proto/base.h"

#define BACKGROUND_MARK 1801548921 // "katy"

// Does it carry the mark? A session of PAM, as sudo and su open one, sets all limits anew; so one that names
// no run counts too if it may gain privileges, which nothing of an ordinary job ever may.
bool background_is_kept(pid_t pid, bool names_run);

// Who writes to a pipe that nobody reads any more is killed. So where these still have a writer, a small
// process reads and drops what comes until they have none. The descriptors stay the caller's; -1: none.
void background_drain(int output, int errors);

#endif
