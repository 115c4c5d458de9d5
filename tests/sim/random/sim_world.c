#include "tests/sim/random/sim_world.h"

#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/random/network_run.h"
#include "tests/sim/world/sim_net.h"
#include "tests/sim/world/sim_show.h"

#include <stdlib.h>
#include <string.h>

enum { MIXED_NODES_MAX = 7, MIXED_JOBS_MAX = 6 };

const char *sim_fault_text(size_t bit)
{
    static const char *const texts[SIM_FAULT_COUNT] = {
        "power cuts",      "kills",      "network kills", "stops",      "sleeps",
        "partitions",      "loss",       "clock steps",   "full disks", "broken disks",
        "drains",          "changes",    "skew",          "joins",      "leaves",
        "forgeries",       "lost zones", "attacks",       "moves",      "restored disks",
        "clock jumps",     "clones",     "queues",        "groups",     "fan-out",
        "outbound only",   "star",       "missing wires", "no UDP",     "reboots",
        "half-alive nodes"};
    return texts[bit];
}

static void run_fault_phase(struct random_run *world)
{
    struct sim *sim = world->sim;
    random_start_faults(world);
    while (sim->now_ms < world->end_ms && !sim->failure[0]) {
        sim_run(sim, sim_between(sim, 200, 20000));
        if (world->faults & SIM_CHANGES && sim_chance(sim, 600))
            random_change_job(world);
        if (world->faults & SIM_DRAINS && sim_chance(sim, 300))
            random_drain(world);
        if (world->faults & SIM_JOINS && sim_chance(sim, 150))
            random_join(world);
        if (world->faults & SIM_LEAVES && sim_chance(sim, 80))
            random_leave(world);
        if (world->faults & SIM_FORGERIES && sim_chance(sim, 200))
            random_forge_job(world);
        if (world->faults & SIM_MOVES && sim_chance(sim, 300))
            random_move(world);
        if (world->faults & SIM_LOST_ZONES && sim_chance(sim, 300))
            random_toggle_zones(world);
        if (world->faults & SIM_ATTACKS && sim_chance(sim, 500))
            random_attack(world);
        if (world->faults & SIM_CLONES && sim_chance(sim, 300))
            random_fix_clone(world);
        random_check(world);
    }
}

// Returns the start time of the simulation. One run in five starts just before a DST change.
static int64_t choose_start_ms(uint64_t random)
{
    static const int64_t changes_s[] = {1790955000,  // Lord Howe forward, 2026-10-03 15:30
                                        1792890000,  // Berlin back, 2026-10-25 01:00
                                        1793512800,  // New York back, 2026-11-01 06:00
                                        1806195600}; // Berlin forward, 2027-03-28 01:00
    if (random % 5 == 0)
        return (changes_s[random / 5 % COUNT_OF(changes_s)] - (int64_t)(random / 64 % 400)) * 1000 +
               (int64_t)(random / 4096 % 1000);
    return 1790000000000 + (int64_t)(random >> 20 & 0xffffff) * 1000 + (int64_t)(random >> 8 & 511);
}

static void choose_faults(struct random_run *world)
{
    struct sim *sim = world->sim;
    world->faults = (unsigned)sim_random(sim, SIM_RESTORES) & (unsigned)sim_random(sim, SIM_RESTORES);
    // These depend on the seed's value and draw no random numbers, so that older seeds still replay the same.
    if (sim->seed % 8 == 5 && sim->node_count > 2)
        world->faults |= SIM_RESTORES;
    if (sim->seed % 8 == 3 && sim->node_count > 1)
        world->faults |= SIM_CLONES;
    if (sim->seed % 3 == 1)
        world->faults |= SIM_CLOCK_JUMPS;
    if (sim->seed % 5 >= 3)
        world->faults |= SIM_QUEUES;
    if (sim->seed % 7 >= 4)
        world->faults |= SIM_SPREAD;
    if (sim->seed % 10 == 4 || sim->seed % 10 == 7)
        world->faults |= SIM_GROUPS | SIM_NETWORK_KILLS; // permits are held only in memory
    world->end_ms = sim_between(sim, RANDOM_MIN_MS, RANDOM_MAX_MS);
    world->joined_count = sim->node_count;
    if (world->faults & SIM_JOINS && sim->node_count > 1)
        world->joined_count -=
            (size_t)sim_between(sim, 1, MIN_OF(sim->node_count, (size_t)MIXED_NODES_MAX) - 1);
    else if (world->faults & SIM_CLONES)
        world->joined_count--; // reserve a machine for the clone
    sim_fleet_make_late(sim->fleet, world->joined_count);
    sim->check->propagation_ms = RANDOM_MAX_MS;
    sim->check->is_strict = true;
    if (world->faults & SIM_LOSS) {
        sim->net->loss = (unsigned)sim_random(sim, 150);
        sim->net->duplication = (unsigned)sim_random(sim, 50);
        sim->net->max_ms = sim_between(sim, 3, 150);
    }
}

static void choose_queue(struct sim *sim, struct sim_node *node)
{
    static const char *const disciplines[] = {
        NULL, "fifo", "priority:100ms", "sjf", "srtf", "round-robin:300ms", "round-robin:2s", "weighted"};
    static const struct resources_item capacities[][2] = {{{RESOURCES_SLOTS, 2}, {"gpu", 1}},
                                                          {{RESOURCES_SLOTS, 3}, {"gpu", 1}},
                                                          {{RESOURCES_SLOTS, 4}, {"gpu", 2}}};
    node->discipline = disciplines[sim_random(sim, COUNT_OF(disciplines))];
    node->capacity = (struct resources){capacities[sim_random(sim, COUNT_OF(capacities))], 2};
}

static void set_up(struct random_run *world, uint64_t seed, uint64_t random)
{
    size_t nodes = world->wanted_count ? world->wanted_count : 1 + (size_t)(random >> 33) % MIXED_NODES_MAX;
    struct sim *sim = world->sim = sim_new(seed, nodes, choose_start_ms(random >> 7));
    choose_faults(world);
    random_choose_profiles(world);
    if (world->faults & SIM_CLOCK_JUMPS) {
        sim->check->lag_ms = INT64_MAX / 4;
        sim->check->is_time_unknown = true;
    }
    for (size_t i = 0; world->faults & SIM_QUEUES && i < sim->node_count; i++)
        choose_queue(sim, sim->nodes[i]);
    for (size_t i = 0; i < world->joined_count; i++) {
        if (world->faults & SIM_SKEW)
            sim->nodes[i]->wall_offset_ms = (int64_t)sim_random(sim, 1600) - 800;
        sim_node_switch_on(sim->nodes[i]);
    }
    sim_run(sim, sim_between(sim, 2000, 10000));
    world->job_count = (size_t)sim_between(sim, world->faults & SIM_GROUPS ? 3 : 1, MIXED_JOBS_MAX);
    for (size_t i = 0; i < world->job_count; i++) {
        random_make_job(world, i);
        random_submit(world, sim_job_define(sim, &world->jobs[i].job));
    }
}

static void tear_down(struct random_run *world)
{
    for (size_t i = 0; i < world->job_count; i++)
        sim_outcomes_deinit(&world->jobs[i].reported);
    sim_free(world->sim);
    for (size_t i = 0; i < world->due_times_count; i++)
        free(world->due_times[i]);
    free(world->due_times);
    free(world);
}

static void mixed_run(struct random_run *world, uint64_t seed, uint64_t random)
{
    set_up(world, seed, random);
    run_fault_phase(world);
    world->end_ms = world->sim->now_ms;
    if (!world->sim->failure[0])
        random_recover(world);
    random_final_check(world);
}

bool sim_world_is_network_run(uint64_t seed)
{
    return seed % 11 >= 6; // 11 is coprime to the moduli in choose_faults()
}

struct sim_world_result sim_world_result_of(struct sim *sim)
{
    if (sim->failure[0] && sim->is_loud)
        sim_show(sim);
    struct sim_world_result result = {.trace = sim->trace,
                                      .step_count = sim->step_count,
                                      .elapsed_ms = sim->now_ms,
                                      .node_count = sim->node_count,
                                      .start_count = sim->check->start_count,
                                      .duplicate_count = sim->check->duplicate_count,
                                      .broken_rule = sim->broken_rule};
    memcpy(result.rules, sim->rules, sizeof result.rules);
    memcpy(result.excused, sim->excused, sizeof result.excused);
    memcpy(result.failure, sim->failure, sizeof result.failure);
    return result;
}

struct sim_world_result sim_world_run(uint64_t seed, size_t node_count)
{
    struct random_run *world = base_alloc(1, sizeof *world);
    uint64_t random = seed * 0x9e3779b97f4a7c15 + 1;
    world->wanted_count = node_count;
    if (sim_world_is_network_run(seed))
        network_run(world, seed, choose_start_ms(random >> 7));
    else
        mixed_run(world, seed, random);
    struct sim_world_result result = sim_world_result_of(world->sim);
    result.job_count = world->job_count;
    result.fault_count = world->fault_count;
    result.faults = world->faults;
    tear_down(world);
    return result;
}
