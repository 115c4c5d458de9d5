// sim_check.h - the invariant checker: safety properties checked at every step, and final checks.
//
// At every step:
// - No start is requested before its due time by the node's clock, or while the node knows that the job is
//   paused, deleted or changed.
// - The runner never has to deny a start for breaking an authorization rule.
// - No node starts the same attempt twice.
// - An owner that starts a run has taken the job over since its process started and since it was last
//   suspended, and has not promised the job to another node. Promises made in a takeover hold forever.
// - A takeover has the promises of the previous owner and of as many nodes as the job has other replicas.
// - Duplicate runs are counted, unless the first run was lost. In strict mode they are failures unless a
//   fault separated the nodes.
//
// At the end, every due time of the oracle has one outcome on the queried node, no outcome is invented, and
// the reported results match what the runs did.
#ifndef TESTS_SIM_INVARIANTS_SIM_CHECK_H
#define TESTS_SIM_INVARIANTS_SIM_CHECK_H

#include "node/ledger/occurrence_id.h"
#include "proto/local/runner_frame.h"
#include "proto/record/ledger_records.h"
#include "tests/sim/invariants/sim_connectivity.h"
#include "tests/sim/invariants/sim_propagation.h"

struct sim;
struct sim_loss;
struct sim_node;
struct sim_run;

struct sim_start { // a run that was started
    struct hash occurrence;
    struct hash definition;
    struct run_id run;
    char job[NAME_JOB_SIZE];
    int64_t due_ms;
    struct node_id target;
    struct hash cause;
    uint16_t attempt;
    int64_t fence; // the fencing token, or 0 if the job is not at-most-once
    size_t node;
    struct node_id id; // node identity at the time; a clone may later rejoin with a new one
    uint64_t generation;
    bool uses_fleet_time; // started by fleet time, because the node distrusted its own clock
    int64_t started_wall_ms, ended_wall_ms; // by the node's clock
    uint64_t started_ms, ended_ms;          // true time; ended_ms is 0 while running
    enum ledger_status status;              // as reported by the runner; open while running
    bool is_judged;                         // the job's success rules may override `status`
    bool is_acknowledged;                   // the network process has stored the result
    uint64_t acknowledged_ms; // can be much later than the end: results of frequent jobs are batched
    bool is_lost;             // the run died with its runner or machine
    bool is_forgotten;        // the runner has no record of the run
    bool is_end_lost;         // a power cut erased the result before any node had stored it
};

struct sim_ownership { // one node's ownership state for one job
    uint64_t incarnation;
    struct ledger_epoch promised; // highest completed takeover that the node answered
    struct ledger_epoch epoch;    // the node's own epoch
    uint64_t asked_ms;            // true time at which its takeover started
    uint64_t taking_ms;           // true time since which it has been taking the job over, in any epoch
    uint64_t asked;          // bit set of the nodes that it says it waits for; this only adds to its duties
    uint64_t answered;       // bit set of the nodes that have sent a promise for `epoch`
    struct run_id asked_run; // the last run that the node requested from its runner
    bool is_owner;
    bool is_restored;   // a revocation has undone the deletion of this incarnation
    bool was_withdrawn; // from the view of this worker
    uint64_t process;   // network process that took the job over
    uint64_t taken_ms;  // true time of the takeover
    uint64_t lost_ms;   // true time at which the node last lost ownership
};

struct sim_run_ids {
    struct run_id *items; // owned
    size_t count, capacity;
};

struct sim_check {
    struct sim_start *starts; // owned; in start order
    size_t start_count, start_capacity;
    size_t asked_count, denied_count; // START frames sent by cores; denials under rules 1-8
    size_t duplicate_count; // due times started again although the first run was alive or had succeeded
    int64_t lag_ms;         // tolerated time error of an isolated node with a wrong clock
    int64_t clock_error_ms; // the largest error that any running node's clock has had
    bool is_time_unknown;   // a majority of clocks may be wrong, so fleet time may be wrong too
    int64_t propagation_ms; // maximum time for a change to reach every node
    bool is_strict;         // a duplicate run is a failure while all nodes are connected
    uint64_t disturbed_ms;  // true time of the last fault that may have separated nodes
    uint64_t cloned_ms;     // last true time at which two machines acted as one node (sim_clone.h)
    uint64_t split_ms;      // last true time at which a fault made a running node seem dead (sim_group.h)
    struct sim_propagation propagation;   // uptime intervals of all nodes
    struct sim_connectivity connectivity; // empty unless sim_connectivity_start() was called
    struct sim_loss *losses;              // owned; by pair of nodes, or NULL before the first drop
    struct sim_ownership *holds;          // owned; indexed by job, then node
    size_t hold_count;
    struct sim_run_ids dispatched; // runs that a node was seen to send to another
    struct sim_run_ids claimed;    // runs that a node was seen to claim for itself
    struct sim_run_ids balloted;   // runs for which a runner was seen to draw a ballot
};

void sim_check_deinit(struct sim_check *check);

void sim_check_booted(struct sim *sim, struct sim_node *node);
void sim_check_exited(struct sim *sim, struct sim_node *node);
// Records that a fault is disturbing the fleet now: a partition, a stopped process or a clock jump.
void sim_check_disturbed(struct sim *sim);
// Returns whether such a fault, or its aftermath, may have separated nodes since true time `since_ms`.
bool sim_check_was_disturbed(const struct sim *sim, uint64_t since_ms);
// Returns whether the aftermath of a fault at true time `at_ms` may still last.
bool sim_check_is_recent(const struct sim *sim, uint64_t at_ms);
// Records that the node's disk was restored from an image, which erases its later promises.
void sim_check_restored(struct sim *sim, const struct sim_node *node);
// Records that `copy` has a clone of the disk of `of`, and so inherits its promises.
void sim_check_cloned(struct sim *sim, const struct sim_node *copy, const struct sim_node *of);
void sim_check_stepped(struct sim *sim, struct sim_node *node);
void sim_check_requested(struct sim *sim, struct sim_node *node, const struct frame *start);
// Returns whether the node has a tiny journal, and has started so many later due times that it may deny this
// one.
bool sim_check_is_overtaken(const struct sim_node *node, const struct frame_start *start);
void sim_check_denied(struct sim *sim, struct sim_node *node, const struct frame *denied);
void sim_check_started(struct sim *sim, struct sim_node *node, const struct sim_run *run,
                       const struct ledger_occurrence *occurrence);
void sim_check_ended(struct sim *sim, struct sim_node *node, const struct sim_run *run);
void sim_check_acknowledged(struct sim *sim, struct sim_node *node, const struct sim_run *run);
// Records that the runner lost all trace of a run because its journal was not synced.
void sim_check_forgotten(struct sim *sim, const struct sim_node *node, const struct sim_run *run);
// Records that the runner discarded a run as started in the future, and so would start it again.
void sim_check_undone(struct sim *sim, const struct sim_node *node, const struct sim_run *run);
// Records that the runner lost the result of a run, but still knows that it started.
void sim_check_end_forgotten(struct sim *sim, const struct sim_node *node, const struct sim_run *run);
void sim_check_jobs_died(struct sim *sim, struct sim_node *node);

// Returns how much longer than lan nodes this fleet may take to notice a fault or its end: two probe
// intervals and four timeouts of its slowest profile, or 0 if all nodes are lan.
uint64_t sim_check_slowness_ms(const struct sim *sim);
// Returns how many nodes must store a job's history, with its owner: 3, or 2 if the third may be metered.
size_t sim_check_replica_count(const struct sim *sim);
// Returns the job's most recent start on any node, or NULL.
const struct sim_start *sim_check_last_start(const struct sim *sim, const char *name);
const struct sim_start *sim_check_find_start(const struct sim *sim, const struct run_id *run);
// Returns whether the run started before its true due time because a clock was ahead.
bool sim_check_was_early(const struct sim *sim, const struct sim_start *start);

#endif
