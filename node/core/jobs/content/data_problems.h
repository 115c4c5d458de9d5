// data_problems.h - what has gone wrong with stored data on this node, for `status` on any node.
//
// A node announces each kind of problem like a feature, which nodes of any version pass on. Only the node
// itself can name the job.
#ifndef NODE_CORE_JOBS_CONTENT_DATA_PROBLEMS_H
#define NODE_CORE_JOBS_CONTENT_DATA_PROBLEMS_H

#include "node/core/jobs/content/content_state.h"
#include "proto/reason/reason.h"

enum data_problem {
    DATA_PROBLEM_NO_SPACE,
    DATA_PROBLEM_UNAVAILABLE,
    DATA_PROBLEM_DROPPED,
    DATA_PROBLEM_DAMAGED,
    DATA_PROBLEM_UNREADABLE, // a query of the database has failed
    DATA_PROBLEM_EXPIRED, // one-off work was deleted unfinished, or a worker's event or request undelivered
    DATA_PROBLEM_COUNT
};

enum { DATA_PROBLEM_LOSS_MS = 24 * 3600 * 1000 }; // how long something that cannot be undone is reported

#define DATA_PROBLEM_EXPIRY_META "expired" // the Unix time at which that report ends, and its subject

// Reports the problem until the monotonic time `until_ms`. A time that has passed ends it.
void data_problems_set(struct contents *contents, enum data_problem kind, const char *job, uint64_t until_ms);
void data_problems_note_unreadable(struct contents *contents);
void data_problems_note_damage(struct contents *contents, const char *job, const struct node_id *holder);
// Logs and reports that the job or event `name` has expired. No other trace remains, so the report is stored.
void data_problems_note_expiry(struct contents *contents, const char *name);
void data_problems_load_expiry(struct contents *contents, struct bytes value);
// Returns the finding, or an empty reason if the node does not announce that problem.
struct reason data_problems_find(const struct contents *contents, const struct node_id *node,
                                 enum data_problem kind);
void data_problems_deinit(struct contents *contents);

#endif
