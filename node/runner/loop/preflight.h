// preflight.h - preflight checks: reports what would prevent a newly defined job from starting on this node.
//
//     FRAME_PREFLIGHT --> is the job authorized here? --> dry run (exec/spawn.h) --> FRAME_PREFLIGHT
//
// Any node can request a check, so a request names only a definition, which must be operator-signed, current
// and targeted at this node. Files are examined with the permissions of the job's user and nothing is
// executed, so the reply reveals no more than the first run would. Requests over the rate limit get an empty
// reply.
#ifndef NODE_RUNNER_LOOP_PREFLIGHT_H
#define NODE_RUNNER_LOOP_PREFLIGHT_H

#include "node/runner/authorize/start_check.h"
#include "node/runner/exec/children.h"
#include "node/runner/sandbox/network_child_supervisor.h"

enum {
    PREFLIGHT_COUNT_MAX = 4,      // concurrent checks
    PREFLIGHT_PER_BEAT_MAX = 100, // maximum number of checks started between two heartbeats (one second)
    PREFLIGHT_LIMIT_MS = 2000,    // time limit of a check; the requesting node does not wait longer than this
};

struct preflight_item {
    struct children_entry *dry_run; // borrowed; the pending dry run, or NULL if the slot is free
    struct frame_preflight query;
    char node[NAME_SIZE];
    uint64_t until_ms; // monotonic deadline
};

struct preflight {             // To initialize, set `child` and `children` and zero the other fields.
    struct child *child;       // borrowed; the network process, to which replies are sent
    struct children *children; // borrowed
    struct preflight_item items[PREFLIGHT_COUNT_MAX];
    unsigned started_count; // checks started since the last heartbeat
};

// Starts checking whether a job could start on this node. Replies immediately if the job is denied, too many
// checks are running, or the runner is stopping.
void preflight_start(struct preflight *preflight, const struct check_context *context,
                     const struct frame_preflight *query, bool is_stopping);
void preflight_tick(struct preflight *preflight, uint64_t now_ms); // call on each heartbeat

#endif
