// open_joins.h - keeps the upstream results that a join still needs, and says what the join waits for.
//
// A join (upstream_fan_in.h) has no state of its own: it is open for a key while some of its upstream jobs
// have a result with that key and others have none. It may stay open for weeks, so on every node that has
// them, the first result of each upstream job for each key is
//
// - pinned, so that the results of busy jobs do not evict it from job_completions.h;
// - read from disk again after a restart (stored_joins.h);
// - offered to the nodes that become the join's owner or replicas.
//
// The results of the newest complete keys are kept too. They show that the key was completed long ago, so
// that a further result with that key does not start the job again.
//
// Beyond JOINS_OPEN_MAX open keys, the owner gives up the oldest and records each as missed. A key can also
// look open because its other results and its run have left memory. Only keys that a replica has seen open
// while it knew all of the join's runs are therefore recorded. Each node that runs a per-node join is the
// owner of its own keys.
//
// A key is expected if a schedule or an event should complete it. Only such a key makes the job overdue. Any
// other, such as a chain that a manual run has opened, is recorded as skipped instead of missed.
#ifndef NODE_CORE_TRIGGERS_SOURCES_OPEN_JOINS_H
#define NODE_CORE_TRIGGERS_SOURCES_OPEN_JOINS_H

#include "proto/base/base.h"
#include "proto/base/name_validation.h"

struct job;
struct stored_joins_key;
struct trigger_sources;
struct upstream_key;
struct upstream_trigger;

enum {
    // Open keys per trigger that wait without a time limit; the newest are preferred
    JOINS_OPEN_MAX = BOUND(64, 2),
    JOINS_BURST_MAX = BOUND(1024, 4), // open keys per trigger, including those that wait for an hour only
    JOINS_NEWEST_COUNT = BOUND(4, 2), // the newest keys, open or not, whose results are pinned and offered
    JOINS_ADOPT_MS = 3600 * 1000,     // a new join takes over the open chains up to this age
};

struct joins {
    uint64_t serial;    // completions up to this sequence number have been pinned where needed
    uint64_t update_ms; // monotonic time at which to look at all joins again, even without new results
};

struct joins_wait {
    char upstream[NAME_JOB_SIZE];
    bool is_missing;  // there is no such job; both times are then 0
    int64_t since_ms; // wall time at which the first of the other upstream jobs ended
    // Wall time after which the upstream job can no longer be due for this key: the end of the window, which
    // may be INT64_MAX, or `since_ms` for a join by root. The run itself may still take its usual time.
    int64_t due_ms;
    bool has_window;
};

// Returns true if `job` names an upstream job that does not exist, or else has a join that is waiting. The
// oldest key since the last complete one is reported. Keys that are not expected are ignored. Takes constant
// time.
bool joins_find_wait(const struct trigger_sources *sources, const struct job *job, struct joins_wait *ret);

// Returns true if the join answers for an open key, so that the key gets a record when it is given up. Of the
// keys opened before the join was defined, these are the window in progress, and the recent chains in which
// upstream job number `missing`, which has no result, could take part. `opened_ms` is when the first result
// ended.
bool joins_is_own_key(const struct trigger_sources *sources, const struct upstream_trigger *of,
                      const struct upstream_key *key, int64_t opened_ms, size_t missing);

// Returns the keys to give up: the open keys beyond the limits, which stay pinned until the job has a record
// for each, and those that a restart has lost. The caller must free the list.
struct stored_joins_key *joins_list_excess(struct trigger_sources *sources, const struct job *job,
                                           uint16_t trigger, size_t *ret_count);

// Pins the results that joins need, releases all others, and updates what each join waits for.
void joins_update(struct trigger_sources *sources);
void joins_tick(struct trigger_sources *sources); // call once per second

#endif
