// open_settlement.h - settles the occurrences of which this node could not know whether they ran
// (job/open_occurrences.h).
//
// A node with such occurrences queries all online nodes for their records. It does so after each takeover,
// whenever the job's horizon (job/evidence.h) moves, and otherwise at growing intervals.
//
//   a record is found                           the occurrence is dropped from the list; a record of a due
//                                                 time also accounts for the earlier ones of its range
//   none, and it lies after the horizon         it did not run: the owner applies the catch-up policy;
//   another
//                                                 node only records it as missed once it is too late
//   none, and the awaited nodes were expelled   `lost`, with the reason OUTCOME_UNKNOWN; the real result
//     or have been offline for a day              outranks this if it ever arrives
//   otherwise                                   it stays open
#ifndef NODE_CORE_INGEST_OPEN_SETTLEMENT_H
#define NODE_CORE_INGEST_OPEN_SETTLEMENT_H

#include "node/core/job/open_occurrences.h"

struct ingest;

enum { SETTLEMENT_QUERY_MAX = BOUND(8, 2) }; // history queries in progress at once

struct settlement_query {
    struct ingest *ingest; // NULL if the slot is free
    uint64_t incarnation;
    struct open_item item;
    uint64_t return_count; // of membership/contact_history.h; a node that returns meanwhile was not asked
};

struct settlement {
    struct settlement_query queries[SETTLEMENT_QUERY_MAX];
    bool has_backlog; // some job waits for a free query
    size_t next_job;  // where the search for that job continues
};

void settlement_tick_job(struct ingest *ingest, struct job *job); // call once per second for each job

#endif
