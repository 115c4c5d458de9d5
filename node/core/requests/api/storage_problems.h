// storage_problems.h - finds the history that this node has lost or refused, for `katydid status`.
#ifndef NODE_CORE_REQUESTS_API_STORAGE_PROBLEMS_H
#define NODE_CORE_REQUESTS_API_STORAGE_PROBLEMS_H

#include "node/core/requests/api/problem_list.h"

void storage_problems_find(const struct api *api, struct problem_list *found);

#endif
