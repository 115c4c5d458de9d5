// retired_joins.h - finds the keys that a join left behind when its schedule was replaced or deleted, from
// the history of its upstream jobs.
//
// The list of open keys (triggers/sources/stored_joins.h) has only those that a running replica has seen
// open. The upstream jobs' records show the others, whenever they were written. The node that cleans up after
// the schedule queries the fleet for each upstream job in turn, and groups the results by key. The keys
// become causes (retired_causes.h), which get a skip record unless the join has a record for them.
#ifndef NODE_CORE_INGEST_RETIRED_JOINS_H
#define NODE_CORE_INGEST_RETIRED_JOINS_H

#include "node/core/triggers/sources/upstream_fan_in.h"

struct history;
struct ingest;
struct job;
struct retired_item;
struct zone;

enum { RETIRED_JOINS_RUN_COUNT = BOUND(256, 2) }; // latest runs of each upstream job that are searched

struct retired_joins_key {
    struct upstream_key key;
    struct hash cause;
    int64_t opened_ms; // wall time at which the first result ended
    int64_t last_ms;   // wall time at which the last upstream job got its first result
    uint32_t fitting;  // bit set of the upstream jobs that have a result with the awaited outcome
    bool has_own_task; // an upstream job on every node has a task with this key on this node
};

struct retired_joins { // the progress of the search; a zeroed struct is its start
    uint16_t trigger;  // index of the trigger that is being searched
    uint8_t upstream;  // index of its next upstream job
    // Per upstream job: the wall time before which its answer may lack runs
    int64_t known_ms[LIMIT_UPSTREAM_COUNT_MAX];
    struct retired_joins_key *keys; // owned; sorted by cause
    size_t count, capacity;
};

// Returns the upstream job whose history is needed next, or NULL if the search is over. `former` is the
// stand-in for the job under the retired definition, and owns the name.
const char *retired_joins_next(struct ingest *ingest, struct retired_item *item, const struct job *former);
// Takes the history of that job. After a join's last upstream job, adds the join's keys to item->causes.
void retired_joins_add(struct ingest *ingest, struct retired_item *item, const struct job *former,
                       const struct zone *zone, const struct history *history);

#endif
