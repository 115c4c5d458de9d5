// direct_copy.h - decides when the files of a `cp` need no copy on the job's replicas.
#ifndef NODE_CORE_JOBS_CONTENT_DIRECT_COPY_H
#define NODE_CORE_JOBS_CONTENT_DIRECT_COPY_H

#include "node/core/jobs/job/jobs.h"

// Returns true for a `cp` to or from one online node, which does not wait for offline ones. Accepts a NULL
// job.
bool copy_is_direct(const struct jobs *jobs, const struct job *job);

#endif
