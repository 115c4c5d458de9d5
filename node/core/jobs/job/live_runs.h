// live_runs.h - what the nodes have reported that they run of one job (scheduler/live_run_reports.h).
//
// The ledger cannot tell: it closes a run as lost when its node is cut off, although the command goes on. The
// table is soft state on the job's replicas, with at most one entry for each node.
#ifndef NODE_CORE_JOBS_JOB_LIVE_RUNS_H
#define NODE_CORE_JOBS_JOB_LIVE_RUNS_H

#include "node/core/fleet/state/timer_queue.h"
#include "proto/peer/live_run_message.h"
#include "proto/reason/reason.h"

struct job;
struct jobs;

struct live_run {
    struct live_run_report report;
    uint64_t incarnation; // of the job
    uint64_t generation;  // of the node's agent
    // Monotonic times. The run may have started before this node did, hence the sign.
    int64_t started_ms;
    uint64_t changed_ms, expires_ms; // when the state was first reported, and when the lease ends
    bool is_expelled;                // the node can report no more, so the lease covers the grace period
    bool is_trusted;                 // the node is a peer, or the run's claim is known
};

struct live_reporter { // this node as an executor of the job
    bool is_active;
    struct live_run_report sent;
    uint32_t send_count; // since it or the view changed
    uint64_t next_ms;    // monotonic time of the next report, or UINT64_MAX
};

struct live_runs { // exists only while it is needed
    struct job *job;
    struct timeout timer;
    struct live_run *items; // owned
    size_t count, capacity;
    int64_t seen_ms;      // Unix time at which a run was last known to be in progress, or 0
    bool has_predecessor; // a copy of a removed service of this name is stopping on this node
    bool is_arbiter;      // this node decides which copies stop

    struct hash view; // digest of the nodes that get the reports

    struct live_reporter reporter;
};

struct live_runs *live_runs_get(struct job *job); // allocates the job's table if there is none
void live_runs_free(struct job *job);             // the caller stops the timer
// Replaces the entry of the reporting node. `from` is that node, or a peer that passes the report on.
void live_runs_update(struct jobs *jobs, struct job *job, const struct node_id *from,
                      const struct live_run_message *message);
// Removes the entries that no longer hold. Returns true if there were any.
bool live_runs_prune(struct jobs *jobs, struct job *job);

// Returns on how many nodes the job is reported to be running or stopping. Tasks do not count.
uint32_t live_runs_count_nodes(const struct jobs *jobs, const struct job *job);
// Returns the trusted entry in this state whose run is the oldest, or NULL.
const struct live_run *live_runs_find_oldest(const struct jobs *jobs, const struct job *job,
                                             enum live_run_state state);

// Finds runs that overlap although the job forbids it, or an edit that has stopped rolling out. Returns the
// Unix time since which that has been so, or 0.
int64_t live_runs_find_problem(const struct jobs *jobs, const struct job *job, struct reason *ret);

#endif
