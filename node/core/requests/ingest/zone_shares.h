// zone_shares.h - charges each time zone name in the cache to the key whose job needed it first
// (crdt/fair_share.h). A job whose key has used up its share can still use the names that are in the cache.
#ifndef NODE_CORE_REQUESTS_INGEST_ZONE_SHARES_H
#define NODE_CORE_REQUESTS_INGEST_ZONE_SHARES_H

#include "node/core/jobs/job/jobs.h"

enum { ZONE_SHARES_RELEASE_MS = 60 * 1000 }; // how often refused jobs cause zone_shares_release()

// Puts the job's zone into the cache. Returns false if it does not fit into the share of the job's key.
bool zone_shares_acquire(struct jobs *jobs, const struct job *job);
// Frees the zones that no job names. Call only while the jobs match the job table.
void zone_shares_release(struct jobs *jobs);

#endif
