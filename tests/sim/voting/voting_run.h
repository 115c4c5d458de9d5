// voting_run.h - a random run of at-most-once jobs on 3 to 7 nodes, under faults that are aimed at their
// votes.
//
// The judge sees only what runners start, what is written to disks, and what `runs` lists at the end.
// voting_check.c has its rules for safety and outcomes, and voting_liveness.c says which runs must start.
//
// The faults stay within the limits of the guarantee (rules 9 and 10): no voter lies or is cloned, no list is
// forced, only a minority is restored at a time, and no restore goes back across a list change or a clock
// jump.
#ifndef TESTS_SIM_VOTING_VOTING_RUN_H
#define TESTS_SIM_VOTING_VOTING_RUN_H

#include "tests/sim/random/sim_world.h"

enum voting_total { // indexes of sim_world_result.totals
    VOTING_RUNS,
    VOTING_STARTED,
    VOTING_DEMANDED,
    VOTING_CONTENDED,
    VOTING_BLOCKED,
    VOTING_LOST,
    VOTING_LOST_UNSTARTED,
    VOTING_STARTS,
    VOTING_DUPLICATES,
    VOTING_IDLE_FLEETS,
    VOTING_FORGOTTEN,
    VOTING_MINORITIES,
    VOTING_AIMED,
    VOTING_PARTITIONS, // this and the following count faults
    VOTING_ONE_WAY_CUTS,
    VOTING_CRASHES,
    VOTING_POWER_CUTS,
    VOTING_FREEZES,
    VOTING_FULL_DISKS,
    VOTING_RESTORES,
    VOTING_CLOCK_JUMPS,
    VOTING_LIST_CHANGES,
    VOTING_EDITS,
    VOTING_PAUSES,
    VOTING_TOTAL_COUNT
};

const char *voting_total_text(enum voting_total total);
struct sim_world_result voting_run(uint64_t seed);

#endif
