// problem_list.h - collects the problems that `katydid status` shows, and counts those that do not fit.
#ifndef NODE_CORE_REQUESTS_API_PROBLEM_LIST_H
#define NODE_CORE_REQUESTS_API_PROBLEM_LIST_H

#include "node/core/requests/api/status_problems.h"

struct problem_list {
    const struct api *api;
    struct problems *problems;
    struct node_id
        keys[PROBLEMS_COUNT_MAX]; // of each line: the restricted key that has signed its job, or zero
    uint64_t *unlisted;           // owned; hashes of the problems that did not fit; may contain duplicates
    size_t unlisted_count, unlisted_capacity;
};

// Return a problem's topic and subject. The subject is borrowed.
struct control_problem problem_about(enum control_topic topic, const char *subject);
struct control_problem problem_about_node(const struct api *api, const struct node_id *id);

// Lists a problem, unless its reason is listed already.
void problem_add(struct problem_list *found, struct control_problem finding, struct reason reason);
// Adds the line that counts the unlisted problems, and frees the list's memory.
void problem_list_finish(struct problem_list *found);

#endif
