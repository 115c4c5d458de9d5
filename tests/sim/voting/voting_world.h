// voting_world.h - the state that the parts of a voting run share (voting_run.h).
//
// Times are true Unix times. Sets of nodes are bit masks, in which bit i stands for node i.
#ifndef TESTS_SIM_VOTING_VOTING_WORLD_H
#define TESTS_SIM_VOTING_VOTING_WORLD_H

#include "proto/record/ballot.h"
#include "tests/sim/voting/voting_run.h"
#include "tests/sim/world/scenario.h"

enum {
    VOTING_NODE_COUNT_MAX = 7,
    VOTING_JOB_COUNT = 10,
    VOTING_SHARD_COUNT_MAX = 3,
    VOTING_LIST_COUNT_MAX = 16,
    VOTING_SKEW_MS = 300,     // healthy clocks are at most this far ahead
    VOTING_SETTLE_MS = 15000, // time for connected nodes to find each other and exchange their records
};

enum voting_trigger { BY_INTERVAL, BY_CRON, BY_ONE_TIME, BY_EVENT, BY_REQUEST, BY_UPSTREAM, BY_JOIN };
enum voting_moment { AT_NO_MOMENT, AT_BALLOT, AT_VOTE, AT_START };

struct voting_occurrence { // a run that is due, or would be after a success of its upstream runs
    int64_t date_ms;
    int64_t ready_ms;           // when it could first start, or 0 if it never could
    unsigned origin;            // the node on which its event, request or upstream result arose, if any
    unsigned executors;         // the nodes whose runners drew a ballot
    int64_t ballot_ms, vote_ms; // the first ballot and the first vote, or 0
    int64_t last_ballot_ms;
    int64_t started_ms, ended_ms;               // the first start and the last end, or 0
    uint32_t shard_count;                       // as of the first start
    size_t last_starts[VOTING_SHARD_COUNT_MAX]; // per task: 1 + index in sim_check.starts, or 0
    bool was_too_old;                           // `runs` says that the voters refused its date
    bool was_overtaken;        // a runner was asked for it when sim_check_is_overtaken() held
    bool is_rescheduled;       // it got a new schedule when it was due by some clocks only
    bool lacked_votes;         // at one of its starts, the vote was not on the disks of a majority
    enum ledger_status status; // as `runs` lists it
    enum reason_code reason;
    enum ledger_status task_status; // the highest of its shards
};

struct voting_job {
    enum voting_trigger trigger;
    struct sim_job options;
    char cron[32];
    unsigned nodes;  // where it may run
    int64_t next_ms; // of the next event or request
    int64_t paused_until_ms;
    int64_t edited_ms;              // the last edit of its schedule, or 0
    struct voting_occurrence *runs; // owned
    size_t run_count, run_capacity;
};

struct voting_list {
    struct hash id;
    struct hash parent; // the entry of the authority log that the operator extended
    unsigned voters, origin;
    int64_t set_ms;
    int64_t settled_ms; // when every node must have had it, or 0
};

struct voting_network { // the state of the fleet from a time on, or throughout a period
    int64_t from_ms;
    unsigned paused; // set of jobs
    // Per node, including itself: the nodes that it reaches in both directions, if both are healthy
    unsigned linked[VOTING_NODE_COUNT_MAX];
    unsigned touched[VOTING_NODE_COUNT_MAX]; // the running nodes that it reaches in any direction
};

struct voting_node {
    int64_t skew_ms; // the normal offset of its clock
    int64_t clock_wrong_until_ms;
    int64_t restored_ms;
    uint64_t filled_process; // the last process whose vote store was filled
};

struct voting_cause {
    struct hash id;
    int64_t date_ms;
};

struct voting_vote {
    struct ballot_value value;
    char key[128]; // in the meta table
};

struct voting_world {
    struct sim *sim;
    struct sim_witness witness;
    unsigned all;                  // all nodes
    int64_t from_ms, until_ms;     // jobs are triggered in this period
    int64_t clock_repaired_ms;     // the last time at which a clock was corrected
    int64_t far_clock_repaired_ms; // the same for a clock that was wrong by hours, which ends any wait
    bool was_time_lost;            // half of the clocks were wrong together, one of them by hours
    size_t vote_limit;             // votes that a voter has space for, or 0 for the real limit
    struct voting_job jobs[VOTING_JOB_COUNT];
    struct voting_node nodes[VOTING_NODE_COUNT_MAX];
    struct voting_list lists[VOTING_LIST_COUNT_MAX];
    size_t list_count;
    unsigned restorable;        // nodes whose disk image is within the limits of the guarantee
    unsigned recovering;        // restored nodes that may not have copied the votes yet
    enum voting_moment awaited; // the witness clears it at that moment, and sets `actor`
    unsigned targets;           // only these nodes count for `awaited`
    size_t actor;
    struct voting_network *networks; // owned, as are the following; oldest first
    struct voting_cause *causes;
    struct voting_vote *votes;
    size_t network_count, network_capacity, cause_count, cause_capacity, vote_count, vote_capacity;
    uint64_t totals[VOTING_TOTAL_COUNT];
};

// voting_run.c
void voting_advance(struct voting_world *world, uint64_t for_ms); // also emits events and requests runs
unsigned voting_pick(struct voting_world *world, unsigned set, int count);   // a random subset
struct sim_node *voting_pick_node(struct voting_world *world, unsigned set); // NULL if the set is empty
bool voting_is_majority(unsigned nodes, unsigned voters);

// voting_faults.c
void voting_set_voters(struct voting_world *world, struct sim_node *at);
void voting_play_episode(struct voting_world *world); // injects a few faults, and repairs them

// voting_witness.c
void voting_witness_init(struct voting_world *world);
// Returns the run with this due time or cause, or NULL.
struct voting_occurrence *voting_find_run(struct voting_world *world, const char *job, int64_t due_ms,
                                          const struct hash *cause);

// voting_liveness.c
void voting_observe(struct voting_world *world); // records the state of the fleet; call after each change
unsigned voting_healthy_nodes(const struct voting_world *world);
bool voting_is_calm(const struct voting_world *world, int64_t for_ms); // all were healthy and connected
bool voting_was_restored(const struct voting_world *world, unsigned nodes, int64_t since_ms);
void voting_check_liveness(struct voting_world *world, const struct voting_job *job,
                           const struct voting_occurrence *run);

// voting_check.c
struct voting_verdict {
    bool holds;
    enum sim_exemption exemption;
};
// Fails the simulation with a description of the run, unless the rule holds or is excused.
void voting_expect(struct voting_world *world, enum sim_rule rule, const struct voting_job *job,
                   const struct voting_occurrence *run, struct voting_verdict verdict);
// Returns the nodes of the last attempts of the run's tasks.
unsigned voting_nodes_of(const struct sim *sim, const struct voting_occurrence *run);
void voting_check(struct voting_world *world);

#endif
