// departed_claims.h - closes the claims of departed nodes that no owner is responsible for.
//
// A node has departed if it was expelled or replaced, or has been offline for EVIDENCE_WAIT_MS. The owner of
// a job closes such a node's claims (scheduler/failover_recovery.h). But a job that runs on every node has no
// owner other than the node itself, and a deleted job has none at all.
//
// After a node departs, and after startup if one has, each node therefore sweeps those jobs, one at a time.
// It reads the open claims from its own disk, asks the online nodes about each, and records `lost` if none
// knows an outcome. A result that arrives later outranks that.
#ifndef NODE_CORE_INGEST_DEPARTED_CLAIMS_H
#define NODE_CORE_INGEST_DEPARTED_CLAIMS_H

#include "node/ledger/attempts_and_outcomes.h"
#include "proto/base/name_validation.h"

struct ingest;

enum {
    // Delay before a sweep, in which the departed node's last records arrive. Each node adds up to the same
    // again, so that the replicas seldom close a claim twice.
    DEPARTED_DELAY_MS = 10 * 1000,
    DEPARTED_RETRY_MS = 60 * 1000, // delay before a sweep is repeated that could not close every claim
};

struct departed_claim {
    uint64_t incarnation;
    struct attempts_key key;
};

struct departed_claims {
    size_t node_count; // departed nodes at the last tick
    uint64_t count_ms; // monotonic time at which they are counted again
    uint64_t sweep_ms; // monotonic time of the next sweep, or 0 if none is planned
    bool is_sweeping;
    char job[NAME_JOB_SIZE];      // the job being swept
    struct departed_claim *items; // owned; its claims that remain to be checked, the current one last
    size_t count, capacity;
};

void departed_deinit(struct departed_claims *departed);
void departed_tick(struct ingest *ingest); // call once per second

#endif
