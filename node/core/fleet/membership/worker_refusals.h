// worker_refusals.h - what this node has refused from each worker, for `status`, and the limit on the history
// that a worker may deliver. Nothing here is stored; the first refusal is also written to the agent's log.
#ifndef NODE_CORE_FLEET_MEMBERSHIP_WORKER_REFUSALS_H
#define NODE_CORE_FLEET_MEMBERSHIP_WORKER_REFUSALS_H

#include "node/core/fleet/membership/worker_rules.h"
#include "proto/base/name_validation.h"
#include "proto/base/rate_limiter.h"

enum {
    WORKER_REPORT_MS = 24 * 3600 * 1000, // how long `status` reports a refusal
    WORKER_THROTTLED_MS = 5 * 60 * 1000, // how long `status` reports that a limit below was reached
    WORKER_NEW_ROLE_MS = 60 * 1000,      // time for a former peer to learn that it is a worker now
    WORKER_RUN_BYTES_PER_S = 16 * 1024,  // claims, results, skip records and cursors
    WORKER_OUTPUT_BYTES_PER_S = 64 * 1024,
    WORKER_BURST_S = 512, // either rate may be saved up for this long
};

struct worker_refusal {            // all times are monotonic, or 0 for never
    struct node_id node;           // must be the first member
    const char *kind;              // the latest kind that was refused outright (worker_rule_name())
    uint64_t first_ms, refused_ms; // the first and the latest such refusal
    char job[NAME_JOB_SIZE];       // a job that the worker spoke of although it does not run there, or ""
    uint64_t job_ms;
    struct rate_limiter limiters[2]; // of the bytes of runs, and of output
    uint64_t throttled_ms;
    struct node_id full_key; // the key whose share had no room for a record of the worker
    uint64_t full_ms;
};

struct worker_refusals {
    struct worker_refusal *items; // owned, sorted by node; at most one per worker in the directory
    size_t count, capacity;
};

// Returns the worker's entry, adding it if needed. The pointer is valid until the next call.
struct worker_refusal *worker_refusals_get(struct fleet *fleet, const struct node_id *worker);
// Notes that the worker sent something that an honest worker never sends.
void worker_refuse(struct fleet *fleet, const struct node_id *worker, enum worker_traffic traffic,
                   uint8_t kind);
// Returns false, and notes the refusal, if the table refuses this kind from `node` outright.
bool worker_may_send(struct fleet *fleet, const struct node_id *node, enum worker_traffic traffic,
                     uint8_t kind);
// Counts `size` bytes of history against the worker's rate. Returns false if they exceed it, in which case
// the worker must send them again later. Source: the generic cell rate algorithm (ITU-T I.371).
bool worker_is_within_rate(struct fleet *fleet, const struct node_id *worker, bool is_output, size_t size);

#endif
