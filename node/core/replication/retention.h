// retention.h - old history is dropped, job after job.
//
// How much of it stays jobs_history says, and the store does the work. Here it is only whose turn it is: a
// part of all names each minute, deleted ones too, so that a flash card is not written to for each run that
// grows old. Up to 2,500 jobs a round takes ten minutes at most.
#ifndef NODE_CORE_REPLICATION_RETENTION_H
#define NODE_CORE_REPLICATION_RETENTION_H

#include "proto/name.h"

struct ledger;

enum {
    RETENTION_ROUND_MINUTES = 10,
    RETENTION_COUNT_MAX = 256, // of names in one minute
};

struct retention {
    char next[NAME_JOB_ROOM]; // "": a new round begins
};

void retention_tick(struct ledger *ledger); // each minute

#endif
