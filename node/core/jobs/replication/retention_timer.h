// retention_timer.h - history retention: prunes old runs, a few jobs at a time.
//
// jobs_retention.h defines how much is kept and the store does the deleting. This module only cycles through
// the job names, including deleted ones, a share per minute. That avoids a flash write for every run that
// expires. With up to 2,500 jobs a cycle takes at most ten minutes.
#ifndef NODE_CORE_JOBS_REPLICATION_RETENTION_TIMER_H
#define NODE_CORE_JOBS_REPLICATION_RETENTION_TIMER_H

#include "node/core/jobs/replication/jobs_retention.h"
#include "proto/base/name_validation.h"

struct ledger;
struct trigger_sources;

enum {
    RETENTION_ROUND_MINUTES = 10,
    RETENTION_COUNT_MAX = BOUND(256, 2), // maximum number of jobs pruned per minute
};

struct retention {
    char next[NAME_JOB_SIZE]; // name of the next job to prune, or "" to start a new cycle
};

// Prunes one job out of turn, and tells the store which of its records are still needed.
void retention_trim(struct ledger *ledger, struct trigger_sources *sources, const char *name);
// Call once per minute.
void retention_trim_next(struct ledger *ledger, struct trigger_sources *sources);

#endif
