// file_problems.h - what has gone wrong with stored data on this node, for `status` on any node.
//
// A node announces each kind of problem like a feature, which nodes of any version pass on. Only the node
// itself can name the job.
#ifndef NODE_CORE_CONTENT_FILE_PROBLEMS_H
#define NODE_CORE_CONTENT_FILE_PROBLEMS_H

#include "node/core/content/content_state.h"
#include "proto/reason/reason.h"

enum file_problem {
    FILE_PROBLEM_NO_SPACE,
    FILE_PROBLEM_UNAVAILABLE,
    FILE_PROBLEM_DROPPED,
    FILE_PROBLEM_DAMAGED,
    FILE_PROBLEM_UNREADABLE, // a query of the database has failed
    FILE_PROBLEM_EXPIRED,    // one-off work was deleted unfinished
    FILE_PROBLEM_COUNT
};

enum { FILE_PROBLEM_LOSS_MS = 24 * 3600 * 1000 }; // how long something that cannot be undone is reported

// Reports the problem until the monotonic time `until_ms`. A time that has passed ends it.
void file_problems_set(struct contents *contents, enum file_problem kind, const char *job, uint64_t until_ms);
void file_problems_note_damage(struct contents *contents, const char *job, const struct node_id *holder);
// Returns the finding, or an empty reason if the node does not announce that problem.
struct reason file_problems_find(const struct contents *contents, const struct node_id *node,
                                 enum file_problem kind);
void file_problems_deinit(struct contents *contents);

#endif
