// planted_runs.c - directed runs for the planted bugs that need a rare coincidence of faults. They assert
// nothing themselves: the invariants that every simulation checks must find the bug.
#include "tests/sim/invariants/sim_outcome.h"
#include "tests/sim/random/planted_bugs.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_clone.h"
#include "tests/sim/world/sim_inspect_job.h"
#include "tests/sim/world/sim_malicious.h"

#define START_TIME "2026-09-22 10:00:00"

static struct sim_world_result finish(struct sim *sim)
{
    sim_run(sim, MINUTES(1));
    const struct sim_world_result result = sim_world_result_of(sim);
    sim_free(sim);
    return result;
}

// Adds a job to a fleet in which no fault excuses a missing promise.
struct sim_world_result planted_run_calm_takeover(uint64_t seed)
{
    struct sim *sim = scenario_begin(seed, 4, START_TIME);
    sim_run(sim, MINUTES(2));
    (void)sim_client_put(sim, sim->nodes[0],
                         sim_job_define(sim, &(struct sim_job){.name = "tick", .every_ms = SECONDS(10)}));
    return finish(sim);
}

// Sends the owner's successor a forged claim of a later due time, and then lets it take over.
struct sim_world_result planted_run_forge_claim(uint64_t seed)
{
    struct sim *sim = scenario_begin(seed, 3, START_TIME);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "tick", .every_ms = SECONDS(10)});
    sim_run(sim, SECONDS(30));
    const struct sim_inspect_rank rank = sim_inspect_replicas(sim->nodes[0], "main/tick");
    struct sim_node *successor = rank.nodes[1], *forger = rank.nodes[2];
    const int64_t due_ms = scenario_time("2026-09-22 10:03:00");
    sim_malicious_claim(forger, successor,
                        &(struct ledger_claim){.occurrence = sim_malicious_due(forger, "main/tick", due_ms),
                                               .epoch.number = 9});
    sim_run(sim, SECONDS(1));
    sim_node_power_cut(rank.nodes[0]);
    sim_run(sim, MINUTES(1));
    struct sim_outcomes outcomes = sim_outcomes_check(sim, successor, "tick", sim_wall_ms(sim) - 15000);
    sim_outcomes_deinit(&outcomes);
    return finish(sim);
}

// Restarts a clone after it has become passive.
struct sim_world_result planted_run_restart_clone(uint64_t seed)
{
    struct sim *sim = sim_new(seed, 3, scenario_time(START_TIME));
    struct sim_node *copy = sim->nodes[2];
    sim_fleet_make_late(sim->fleet, copy->index);
    for (size_t i = 0; i < copy->index; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, SECONDS(30));
    sim_clone_make(copy, sim->nodes[0]);
    sim_node_switch_on(copy);
    sim_run(sim, MINUTES(1));
    scenario_partition(sim, 3, 4); // no peer can remind the clone
    sim_node_kill_network(copy);
    return finish(sim);
}

// Restarts the network process of a node whose run holds the only permit of a group, while another run waits.
struct sim_world_result planted_run_restart_holder(uint64_t seed)
{
    static const char *const NODES[] = {"n1", "n2"};
    struct sim *sim = scenario_begin(seed, 3, START_TIME);
    for (size_t i = 0; i < COUNT_OF(NODES); i++) {
        scenario_define(sim->nodes[i], &(struct sim_job){.name = NODES[i],
                                                         .node = NODES[i],
                                                         .at_ms = sim_wall_ms(sim) + 5000,
                                                         .group = {"one", 1, ""},
                                                         .work = {"for=60000"}});
        sim_run(sim, SECONDS(10));
    }
    sim_node_kill_network(sim->nodes[0]);
    return finish(sim);
}
