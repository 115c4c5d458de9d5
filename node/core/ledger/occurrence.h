// occurrence.h - what a due time and a run are called, the same on every node.
//
// An occurrence is one due time of one job. Its id depends on the job's name, life and schedule
// version, so editing anything else never changes it and nothing re-fires. A run is one attempt of
// an occurrence by one node in one generation (start) of its agent. Occurrences meet, runs do not.
#ifndef NODE_CORE_LEDGER_OCCURRENCE_H
#define NODE_CORE_LEDGER_OCCURRENCE_H

#include "proto/ids.h"

struct ledger_occurrence;

enum {
    OCCURRENCE_ORDER = 0xffff, // the trigger index of a run that an order asked for
};

struct occurrence_id occurrence_id_of(const struct ledger_occurrence *occurrence);
// `node` runs it, in this generation; attempts count from 1.
struct run_id run_id_of(const struct occurrence_id *occurrence, const struct node_id *node,
                        uint64_t generation, uint32_t attempt);
// What rendezvous hashing ranks: the job's name and life.
struct hash job_hash_of(const char *job, uint64_t life);

#endif
