// path_warning.h - the warning on a job that is held up by a live node without a path (transport/paths.h).
//
// Only the waiting node notices that it has no path. A job warning is part of its reply to `status`, so the
// problem is shown on every node that reaches the waiting one.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_PATH_WARNING_H
#define NODE_CORE_SCHEDULING_SCHEDULER_PATH_WARNING_H

#include "proto/base/base.h"

struct job;
struct schedule;

enum {
    PATH_WARNING_MS = 15000
}; // a permit, result or alert that is held up for this long raises the warning

// Sets or clears job->path_warning, and logs a new warning. Returns the monotonic time of the next call,
// which may have passed, or UINT64_MAX for none.
uint64_t path_warning_maintain(struct schedule *schedule, struct job *job);

#endif
