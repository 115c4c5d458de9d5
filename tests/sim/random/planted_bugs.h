// planted_bugs.h - bugs planted in the core on purpose, to check that the simulator detects them.
//
// The core is not modified: the bugs wrap its functions with --wrap in one test program (planted.c). Each one
// imitates a small programming error that breaks a rule of the protocol or of the project.
#ifndef TESTS_SIM_RANDOM_PLANTED_BUGS_H
#define TESTS_SIM_RANDOM_PLANTED_BUGS_H

#include "tests/sim/random/sim_world.h"

enum {
    NOTHING,
    BAD_SIGNATURES_PASS,
    RECORDS_ARE_DROPPED,
    PAUSES_ARE_IGNORED,
    MANUAL_RUNS_REPEAT,
    DUE_TIMES_ARE_OFF,
    STARTS_ARE_EARLY,
    OUTCOMES_ARE_LOW,
    OUTCOMES_ARE_LOST,
    TAKEOVER_SKIPPED,
    PEERS_ASSUMED_DEAD,
    GAPS_ARE_IGNORED,
    OWNERS_STAY,
    PROMISES_ARE_NOT_KEPT,
    PROMISES_ARE_LOWERED,
    CLAIMS_ARE_NOT_WRITTEN,
    RUNNING_IS_FORGOTTEN,
    ATTEMPT_IS_ALWAYS_ONE,
    ACKS_DO_NOT_COUNT,
    STALE_STATE_WINS,
    NO_REPLICATION,
    NO_ANTI_ENTROPY,
    QUERIES_STAY_LOCAL,
    CLAIMS_ARE_TRUSTED,
    BEACONS_ARE_IGNORED,
    MOVES_ARE_IGNORED,
    OLD_DISKS_STAY_OLD,
    CLOCK_JUMPS_STAY,
    FORGERS_ARE_TRUSTED,
    CLONES_ARE_IGNORED,
    CLONE_STATE_LOST,
    DEMANDS_ARE_IGNORED,
    ALL_ARE_PREEMPTIBLE,
    THAWS_ARE_NOT_SENT,
    QUEUE_NOT_WOKEN,
    QUEUED_DO_NOT_COUNT,
    EXPIRY_NOT_RECORDED,
    NO_PERMIT_SURVEY,
    ADOPTED_HOLD_NOTHING,
    HOLDERS_ARE_NOT_LISTED,
    FAILED_TASKS_COUNT_AS_OK,
    DUPLICATES_ARE_HIDDEN,
    DEAD_NODES_ARE_AWAITED,
    HISTORY_IS_IGNORED,
    NOTHING_IS_OVERDUE,
    JOINS_NEVER_FIRE,
    PAUSES_DROP_FILES,
    EDITS_APPLY_AT_ONCE,
    VOTES_ARE_FORGOTTEN, // this and the following: planted_votes.c
    VOTES_ARE_NOT_LOADED,
    VOTES_ARE_NOT_SYNCED,
    VOTERS_NEVER_ABSTAIN,
    LISTS_ARE_NOT_SEALED,
    MARKS_ARE_IGNORED,
    MINORITIES_SUFFICE,
    ALL_VOTES_ARE_NEEDED,
};

struct plant {
    const char *name;
    unsigned rule; // number of the rule it breaks in docs/design/protocol.md
    const char *what;
    bool is_slow; // needs many seeds; skipped by --quick
    // If not 0, only this rule counts as finding the bug. This proves that the rule can fail.
    enum sim_rule found_by;
    uint64_t skipped_count; // seeds that --quick skips, because they did not find the bug when last tried
    // For a bug that random runs rarely meet: the directed run to use instead. Otherwise NULL.
    struct sim_world_result (*run)(uint64_t seed);
};

// planted_runs.c
struct sim_world_result planted_run_calm_takeover(uint64_t seed);
struct sim_world_result planted_run_forge_claim(uint64_t seed);
struct sim_world_result planted_run_restart_clone(uint64_t seed);
struct sim_world_result planted_run_restart_holder(uint64_t seed);

extern const struct plant plants[];
extern const size_t plant_count;

void plants_choose(const struct plant *plant); // enables one bug in this process, or none if NULL
bool plants_is_chosen(int plant);

#define WRAP(type, name, ...)                                                                                \
    type __real_##name(__VA_ARGS__);                                                                         \
    type __wrap_##name(__VA_ARGS__)

#endif
