// sim_world.h - a random run: a fleet with nodes, jobs, operator actions and faults, all generated from a
// seed.
//
// About half of the seeds give a network run (network_run.h). The others give a mixed run, with busy
// jobs on up to 7 nodes. Each of those enables its own subset of the fault kinds, so some runs have only
// power cuts and others have everything. Faults are injected for a few minutes. Then everything is repaired
// and powered on, and the fleet must converge (see sim_world_run).
#ifndef TESTS_SIM_RANDOM_SIM_WORLD_H
#define TESTS_SIM_RANDOM_SIM_WORLD_H

#include "tests/sim/invariants/sim_rule.h"

enum sim_fault {
    SIM_POWER_CUTS = 1 << 0,
    SIM_KILLS = 1 << 1,
    SIM_NETWORK_KILLS = 1 << 2, // kills only the network process
    SIM_STOPS = 1 << 3,
    SIM_SLEEPS = 1 << 4,
    SIM_PARTITIONS = 1 << 5,
    SIM_LOSS = 1 << 6,
    SIM_CLOCK_STEPS = 1 << 7,
    SIM_FULL_DISKS = 1 << 8,
    SIM_BROKEN_DISKS = 1 << 9,
    SIM_DRAINS = 1 << 10,
    SIM_CHANGES = 1 << 11, // the operator pauses, edits, deletes and runs jobs
    SIM_SKEW = 1 << 12,    // every wall clock has a different offset
    SIM_JOINS = 1 << 13,
    SIM_LEAVES = 1 << 14,
    SIM_FORGERIES = 1 << 15,
    SIM_LOST_ZONES = 1 << 16, // a machine's time zone data disappears and returns
    SIM_ATTACKS = 1 << 17,    // one node sends forged messages
    SIM_MOVES = 1 << 18,      // machines get new addresses, one or all at once
    SIM_RESTORES = 1 << 19,   // disks are restored from older images
    // Machines boot with clocks that are hours to decades off, or in 1970, and are corrected a little later.
    SIM_CLOCK_JUMPS = 1 << 20,
    SIM_CLONES = 1 << 21, // a disk is cloned, and both machines run until the operator intervenes
    // Nodes have few slots and random queue disciplines; jobs have priorities and demands
    SIM_QUEUES = 1 << 22,
    SIM_GROUPS = 1 << 23, // most jobs are in one of two concurrency groups
    SIM_SPREAD = 1 << 24, // jobs fan out, are retried on other nodes and are run on named nodes
    // Only in network runs (network_run.h). The first four are lasting conditions.
    SIM_OUTBOUND_ONLY = 1 << 25,
    SIM_STAR = 1 << 26,
    SIM_MISSING_WIRES = 1 << 27,
    SIM_NO_UDP = 1 << 28,
    SIM_REBOOTS = 1 << 29,    // orderly ones, with or without a network afterwards
    SIM_HALF_ALIVE = 1 << 30, // a node is starved, or has UDP but no TCP
};

enum { SIM_FAULT_COUNT = 31, SIM_WORLD_TOTALS_MAX = 32 };
enum { SIM_WORLD_NODES_MIN = 4, SIM_WORLD_NODES_MAX = 63 }; // for a chosen size; sets of nodes are bit masks

const char *sim_fault_text(size_t bit);

struct sim_world_result {
    uint64_t trace;
    uint64_t step_count;
    uint64_t elapsed_ms; // simulated time
    uint64_t rules[SIM_RULE_COUNT], excused[EXEMPT_COUNT];
    size_t node_count, job_count, start_count, duplicate_count, fault_count;
    uint64_t totals[SIM_WORLD_TOTALS_MAX]; // further counts, whose meaning depends on the campaign
    unsigned faults;
    char summary[160];         // replaces the list of faults, unless ""
    enum sim_rule broken_rule; // the rule behind the failure, if there is one
    bool has_crashed;          // the process died without a result
    char failure[1024];        // failure message, or "" on success
};

bool sim_world_is_network_run(uint64_t seed); // otherwise the seed gives a mixed run

// Executes the random run for `seed` and checks the invariants listed in sim_rule.h.
// At every step: see sim_check.h. Periodically: no node is considered dead while all are connected, and no
// outcome regresses. At the end: all nodes see each other, all tables are equal, each job has one owner, all
// nodes report the same single outcome per due time, and every record is fully replicated. Duplicate runs are
// allowed only if nodes were separated. With a `node_count` of 0, the seed decides the size of the fleet.
struct sim_world_result sim_world_run(uint64_t seed, size_t node_count);
// Returns what a finished simulation knows of its result, which leaves out the jobs and faults.
struct sim_world_result sim_world_result_of(struct sim *sim);

#endif
