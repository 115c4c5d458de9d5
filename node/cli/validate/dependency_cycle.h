// dependency_cycle.h - detects dependency cycles between jobs before a definition is signed.
//
// The graph holds the fleet's job table plus the definitions that the command is about to sign. A pattern
// matches every job except the job itself, and `*` does not match hooks; the agents apply the same rule
// (node/core/jobs/causes/upstream_fan_in.h). Two users can still create a cycle by adding jobs at the
// same moment. The limit on starts per hour then contains it.
#ifndef NODE_CLI_VALIDATE_DEPENDENCY_CYCLE_H
#define NODE_CLI_VALIDATE_DEPENDENCY_CYCLE_H

#include "crdt/avl_tree.h"
#include "node/cli/client/session.h"

enum { CYCLE_TEXT_SIZE = 1024 };

struct cycle_job {
    struct tree_node by_name; // must be first: tree nodes are cast to jobs
    char name[NAME_JOB_SIZE];
    // Owned; name patterns of the jobs that this job depends on, as consecutive C strings
    struct buffer patterns;
    struct buffer old_patterns; // owned; those of the stored version that the command replaces
    bool is_hook;
    bool is_at_most_once;
    bool is_foreign;          // it is stored, and of a restricted key that is not the user's
    bool is_stored;           // the job comes from the agent's table, and the command does not change it
    const char *undated_kind; // a trigger whose runs have no date (node/ledger/guarantee.h), or NULL
    uint64_t search;          // number of the last search that visited this job
    struct cycle_job *back;   // the job from which the last cycle search reached this one
    struct cycle_job *queued; // next job in the queue of the breadth-first cycle search
};

struct cycle {        // a zeroed struct is an empty graph
    struct tree jobs; // owned
    uint64_t searches;
};

void cycle_deinit(struct cycle *cycle);
// Adds a job to the graph, replacing any job of the same name.
void cycle_add(struct cycle *cycle, const struct definition *definition);
void cycle_remove(struct cycle *cycle, const char *job);
// Finds a dependency cycle through `job` and formats it as "a -> b -> a" (b depends on a, and a on b).
// Returns false if there is none. A dependency that the stored version of `job` had does not count: another
// key can close a cycle through it, which must not prevent edits.
bool cycle_find(struct cycle *cycle, const char *job, char ret_text[CYCLE_TEXT_SIZE]);

// Finds the first job, in name order, that is part of a dependency cycle. Returns false if there is none.
bool cycle_find_any(struct cycle *cycle, const char **ret_job, char ret_text[CYCLE_TEXT_SIZE]);

// Fails if the command would make an at-most-once job depend, directly or not, on a job whose runs have no
// date. Returns a command_status.
int cycle_check_guarantees(struct cycle *cycle) WARN_UNUSED;
// Returns true if the job has to be checked against the other jobs of the fleet.
bool cycle_needs_table(const struct session *session, const struct definition *definition);
// Adds all jobs in the agent's job table to the graph. Returns a command_status and prints errors to stderr.
int cycle_add_table(struct cycle *cycle, struct session *session) WARN_UNUSED;
// Rejects the definition if it would form a dependency cycle with the agent's jobs. Returns a command_status.
int cycle_check(struct session *session, const struct definition *definition) WARN_UNUSED;
// Prints the dependency cycle error and returns COMMAND_FAILED.
int cycle_refuse(const char *job, const char *path);
// Warns about each job that `job` depends on but that does not exist. Otherwise a typo in the name would go
// unnoticed.
void cycle_notice_missing(const struct cycle *cycle, const char *job);

#endif
