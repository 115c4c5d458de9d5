// job_problems.h - finds the problems of jobs for `katydid status`.
#ifndef NODE_CORE_REQUESTS_API_JOB_PROBLEMS_H
#define NODE_CORE_REQUESTS_API_JOB_PROBLEMS_H

#include "node/core/requests/api/problem_list.h"

// Lists the unhealthy jobs, and those that lack a feature or secret. Reports from other nodes count only if
// they answer `query` or a later one.
void job_problems_find(const struct api *api, uint64_t query, struct problem_list *found);
// Lists the records that this node does not load, and the jobs and keys that any node has quarantined.
void job_problems_find_quarantined(const struct api *api, struct problem_list *found);

#endif
