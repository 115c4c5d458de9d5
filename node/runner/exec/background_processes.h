// background_processes.h - lets the background processes of a job with `background: keep` outlive the run, as
// under cron.
//
// Daemons change their session, parent and environment, but not an unused resource limit. The command
// therefore starts with a marker value in RLIMIT_LOCKS, which Linux has not enforced since 2.4, and all its
// descendants inherit it. This needs no state, so it outlasts the run and the runner. The marker is not a
// privilege: any process can set it on itself, so it is ignored where the local policy denies `keep`.
#ifndef NODE_RUNNER_EXEC_BACKGROUND_PROCESSES_H
#define NODE_RUNNER_EXEC_BACKGROUND_PROCESSES_H

#include <sys/types.h>

#include "proto/base/base.h"

#define BACKGROUND_MARK 1801548921 // "katy"

// Returns true if the process may outlive its run, which a marker value in its RLIMIT_LOCKS indicates.
// `has_run_id` says whether its environment has KATYDID_RUN. sudo and su can reset both the marker and that
// variable, so a process without the variable also qualifies if no_new_privs is off. That cannot spare an
// ordinary job's processes, which always have no_new_privs on.
bool background_is_kept(pid_t pid, bool has_run_id);

// If either pipe still has a writer, forks a small process that discards their output, so that the writer
// does not die of SIGPIPE. The caller keeps ownership of the descriptors; pass -1 for none.
void background_drain(int output, int errors);

#endif
