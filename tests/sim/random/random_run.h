// random_run.h - internals of a random run (sim_world.h): its jobs, operator actions, faults and final
// checks.
#ifndef TESTS_SIM_RANDOM_RANDOM_RUN_H
#define TESTS_SIM_RANDOM_RANDOM_RUN_H

#include "tests/sim/invariants/sim_outcome.h"
#include "tests/sim/random/sim_world.h"
#include "tests/sim/world/sim.h"
#include "tests/sim/world/sim_client.h"
#include "tests/sim/world/sim_job.h"
#include "tests/sim/world/sim_node.h"

enum {
    RANDOM_NODES_MAX = SIM_WORLD_NODES_MAX,
    RANDOM_JOBS_MAX = 9,
    RANDOM_WORD_SIZE = 24,
    RANDOM_MIN_MS = 120 * 1000, // length of the fault phase
    RANDOM_MAX_MS = 420 * 1000,
    RANDOM_RECOVERY_MS = 90 * 1000, // time allowed for recovery after the faults end
};

struct random_job {
    struct sim_job job;
    char name[8], node[NAME_SIZE];
    char words[SIM_JOB_WORD_MAX][RANDOM_WORD_SIZE];
    char cron[RANDOM_WORD_SIZE];
    struct sim_outcomes reported; // owned; the last complete set of reported outcomes
};

struct random_run {
    struct sim *sim;
    size_t wanted_count; // number of nodes, or 0 if the seed decides
    unsigned faults;
    uint64_t end_ms;
    bool is_over;
    unsigned cut_count; // one-way partitions now in effect
    size_t fault_count;
    struct random_job jobs[RANDOM_JOBS_MAX];
    size_t job_count;
    int64_t **due_times; // owned, with the arrays; due times of every cron job so far
    size_t due_times_count;
    size_t joined_count;    // nodes below this index have joined
    bool is_joining;        // the next machine is being admitted
    struct sim_node *clone; // the next machine to join, if it is running a cloned disk, else NULL
    uint64_t leaving_ms;    // true time of the last leave request, or 0; leaving takes a while
};

// random_jobs.c
void random_make_job(struct random_run *world, size_t index);
void random_change_job(struct random_run *world); // a random operator action
void random_forge_job(struct random_run *world);  // submits a forged definition
void random_submit(struct random_run *world, struct sim_record record);
struct sim_node *random_node(struct random_run *world);     // picks a random node of the fleet
void random_admit(struct random_run *world, size_t number); // submits a node's admission records

// random_faults.c
void random_start_faults(struct random_run *world);
void random_drain(struct random_run *world);
void random_move(struct random_run *world);
void random_join(struct random_run *world);
void random_leave(struct random_run *world);
void random_toggle_zones(struct random_run *world); // removes or restores a node's time zone data
void random_attack(struct random_run *world);       // the first node sends a forged message to all others
void random_recover(struct random_run *world);
bool random_is_member(const struct random_run *world, size_t node); // has joined and not left

// random_clone.c
void random_start_clones(struct random_run *world);
void random_fix_clone(struct random_run *world);  // rejoins a reported clone as a new node
void random_end_clones(struct random_run *world); // at the end: waits until no clone is left

// random_check.c
void random_check(struct random_run *world);       // periodic checks
void random_final_check(struct random_run *world); // final checks

// Gives each node a random profile in three of thirteen runs. Call before the nodes are switched on.
void random_choose_profiles(struct random_run *world);

#endif
