// core_state.h - the complete state of one node: its modules, ordered from the lowest layer to the highest.
//
// Each module has pointers to the lower modules that it uses, and none to higher ones.
#ifndef NODE_CORE_CORE_STATE_H
#define NODE_CORE_CORE_STATE_H

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/groups/concurrency_groups.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/jobs/voting/voter.h"
#include "node/core/requests/api/api.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/routing/handlers/recall.h"
#include "node/core/routing/handlers/stall_detection.h"
#include "node/core/scheduling/ownership/takeover.h"
#include "node/core/scheduling/scheduler/schedule.h"

struct core {
    struct self self;
    struct fleet fleet;
    struct net net;
    struct jobs jobs;
    struct groups groups;
    struct voter voter;
    struct ledger ledger;
    struct answers answers;
    struct trigger_sources sources;
    struct runs runs;
    struct schedule schedule;
    struct takeovers takeovers;
    struct ingest ingest;
    struct api api;
    struct stall_detection stall_detection;

    // Owned; the runner's messages about runs that arrived before the database was loaded
    struct frame *early;
    size_t early_count, early_capacity;
    bool has_jobs_due;        // true if the last step hit its work limit before handling all due jobs
    uint64_t clock_check_ms;  // monotonic time of the next routine comparison with the clocks of the peers
    uint64_t fleet_changes;   // changes of the membership and the directory that fleet_pump() has passed on
    uint64_t housekeeping_ms; // monotonic time of the next maintenance round
    struct timeout prune_timer, clone_timer;
    struct recall recall;
    bool is_idle;          // the last complete round found a metered node with nothing in progress
    uint64_t key_validity; // fingerprint of which operator keys are outside their validity period
    struct core_round {
        bool is_open; // the round has yet to visit some jobs
        uint64_t began_ms;
        bool is_busy;  // something needs the next round on time
        bool is_stale; // an event has been handled since this round began
    } round;
};

#endif
