// network_faults.c - the lasting conditions and the faults of a network run (network_run.h).
#include "node/core/core_state.h"
#include "node/core/jobs/job/jobs.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/random/network_run.h"
#include "tests/sim/world/sim_net.h"

enum { LOSS_PER_MILLE = 300, SHORT_TCP_IDLE_MS = 20000, START_WAIT_MS = 30000 };

// --- lasting conditions ---

static void restore_wires(struct network_run *run)
{
    struct sim *sim = run->world->sim;
    sim_net_heal_all(sim);
    sim->net->loss = sim->net->segment_loss = 0;
    for (size_t i = 0; i < sim->node_count; i++) {
        if (run->without_udp >> i & 1)
            sim_net_block_udp(sim, i);
        for (size_t k = 0; k < sim->node_count; k++)
            if (run->missing_wires[i] >> k & 1)
                sim_net_cut_wire(sim, i, k);
    }
}

// Removes a wire for good, unless two nodes would then need more than one relay.
static void remove_wire(struct network_run *run, size_t one, size_t other)
{
    struct sim *sim = run->world->sim;
    if (one == other)
        return;
    sim_net_cut_wire(sim, one, other);
    if (sim_connectivity_can_be_whole(sim)) {
        run->missing_wires[one] |= UINT64_C(1) << other;
        if (!(run->world->faults & SIM_STAR))
            sim_log(sim, "no wire between n%zu and n%zu", one + 1, other + 1);
    }
    restore_wires(run);
}

static void add_firewalls(struct sim *sim, size_t open)
{
    static const unsigned shares[] = {0, 400, 1000}; // one node, some, or all but one
    unsigned share = shares[sim_random(sim, COUNT_OF(shares))];
    for (size_t i = 0; i < sim->node_count; i++) {
        struct sim_node *node = sim->nodes[i];
        if (i == open || (i != (open + 1) % sim->node_count && !sim_chance(sim, share)))
            continue;
        sim_firewall_set(
            node, (enum sim_firewall_kind)sim_between(sim, SIM_FIREWALL_DROP, SIM_FIREWALL_SYMMETRIC_NAT));
        if (!sim_chance(sim, 150))
            continue;
        sim_log(sim, "%s: idle connections are forgotten after 20 s", node->identity->name);
        node->firewall.tcp_idle_ms = SHORT_TCP_IDLE_MS;
    }
}

void network_choose_conditions(struct network_run *run)
{
    static const unsigned choices[] = {0,
                                       SIM_OUTBOUND_ONLY,
                                       SIM_OUTBOUND_ONLY,
                                       SIM_OUTBOUND_ONLY,
                                       SIM_STAR,
                                       SIM_STAR | SIM_OUTBOUND_ONLY,
                                       SIM_MISSING_WIRES,
                                       SIM_MISSING_WIRES | SIM_OUTBOUND_ONLY,
                                       SIM_NO_UDP};
    struct sim *sim = run->world->sim;
    unsigned conditions = choices[sim_random(sim, COUNT_OF(choices))];
    size_t count = sim->node_count, hub = (size_t)sim_random(sim, count);
    run->world->faults |= conditions;
    sim->net->max_ms = sim_chance(sim, 300) ? sim_between(sim, 3, 80) : sim->net->max_ms;
    sim_log(sim, "the hub, if there is one, is n%zu; latency up to %u ms", hub + 1,
            (unsigned)sim->net->max_ms);
    if (conditions & SIM_OUTBOUND_ONLY)
        add_firewalls(sim, hub);
    for (size_t i = 0; conditions & SIM_STAR && i < count * count; i++)
        if (i / count != hub && i % count != hub)
            remove_wire(run, i / count, i % count);
    for (uint64_t i = conditions & SIM_MISSING_WIRES ? sim_between(sim, 1, 2 * count) : 0; i > 0; i--) {
        size_t one = (size_t)sim_random(sim, count);
        remove_wire(run, one, (size_t)sim_random(sim, count));
    }
    if (conditions & SIM_NO_UDP)
        run->without_udp = sim_chance(sim, 500) ? UINT64_MAX : UINT64_C(1) << hub;
    restore_wires(run);
}

// --- faults ---

// Picks a node, with a preference for the owners of jobs.
static struct sim_node *choose_victim(struct random_run *world)
{
    struct sim *sim = world->sim;
    const char *name = sim_jobs_find(sim, world->jobs[sim_random(sim, world->job_count)].name)->full;
    bool wants_owner = sim_chance(sim, 600);
    for (size_t i = 0; i < sim->node_count && wants_owner; i++) {
        const struct job *job = sim->nodes[i]->core ? jobs_find(&sim->nodes[i]->core->jobs, name) : NULL;
        if (job && job->ownership.role == OWNER_STATE_OWNER)
            return sim->nodes[i];
    }
    return random_node(world);
}

static bool has_new_start(struct sim *sim, void *count)
{
    return sim->check->start_count > *(size_t *)count;
}

// Waits for a run to start and returns its node a moment later, or `otherwise` if none starts.
static struct sim_node *await_executor(struct sim *sim, struct sim_node *otherwise)
{
    size_t count = sim->check->start_count;
    if (!sim_run_until(sim, has_new_start, &count, START_WAIT_MS))
        return otherwise;
    sim_run(sim, sim_random(sim, 1500));
    return sim->nodes[sim->check->starts[count].node];
}

static void split(struct sim *sim, uint64_t side)
{
    sim_log(sim, "partition: side %llx", (unsigned long long)side);
    for (size_t i = 0; i < sim->node_count; i++)
        for (size_t k = 0; k < sim->node_count; k++)
            if ((side >> i & 1) != (side >> k & 1))
                sim_net_cut(sim, i, k);
}

static void cut_network(struct sim *sim, const struct sim_node *node)
{
    uint64_t choice = sim_random(sim, 3);
    if (choice < 2) {
        split(sim, choice ? UINT64_C(1) << node->index : sim_random(sim, UINT64_C(1) << sim->node_count));
        return;
    }
    sim_log(sim, "the switch is off");
    for (size_t i = 0; i < sim->node_count; i++)
        sim_net_isolate(sim, i);
}

static void cut_power(struct sim *sim, struct sim_node *node)
{
    uint64_t choice = sim_random(sim, 5);
    if (choice < 4) {
        sim_node_power_cut(choice < 2 ? node : await_executor(sim, node));
        return;
    }
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_power_cut(sim->nodes[i]);
}

static void reboot(struct sim_node *node, bool has_network)
{
    struct sim *sim = node->sim;
    sim_node_shut_down(node);
    sim_run(sim, sim_between(sim, 3000, 30000));
    if (!has_network)
        split(sim, UINT64_C(1) << node->index);
    sim_node_switch_on(node);
}

// Reboots several nodes in turn, as a rolling update does.
static void reboot_some(struct sim *sim, struct sim_node *node)
{
    for (uint64_t left = sim_between(sim, 1, 3); left > 0; left--) {
        reboot(node, true);
        if (left > 1)
            node = await_executor(sim, sim->nodes[(node->index + 1) % sim->node_count]);
    }
}

static void lose_packets(struct sim *sim)
{
    bool has_udp = sim_chance(sim, 500);
    sim_log(sim, "30%% loss, %s UDP", has_udp ? "with" : "without");
    sim->net->loss = has_udp ? LOSS_PER_MILLE : 1000;
    sim->net->segment_loss = LOSS_PER_MILLE;
}

void network_inject_fault(struct network_run *run)
{
    static const enum sim_fault faults[] = {SIM_PARTITIONS, SIM_PARTITIONS,    SIM_PARTITIONS, SIM_POWER_CUTS,
                                            SIM_POWER_CUTS, SIM_NETWORK_KILLS, SIM_REBOOTS,    SIM_REBOOTS,
                                            SIM_HALF_ALIVE, SIM_HALF_ALIVE,    SIM_LOSS,       SIM_MOVES};
    struct sim *sim = run->world->sim;
    enum sim_fault fault = faults[sim_random(sim, COUNT_OF(faults))];
    struct sim_node *node = choose_victim(run->world);
    run->world->faults |= fault;
    run->world->fault_count++;
    sim_log(sim, "fault: %s, %s", sim_fault_text((size_t)__builtin_ctzll(fault)), node->identity->name);
    if (fault == SIM_PARTITIONS)
        cut_network(sim, node);
    else if (fault == SIM_POWER_CUTS)
        cut_power(sim, node);
    else if (fault == SIM_NETWORK_KILLS)
        sim_node_kill_network(node);
    else if (fault == SIM_REBOOTS && sim_chance(sim, 500))
        reboot_some(sim, node);
    else if (fault == SIM_REBOOTS)
        reboot(node, false);
    else if (fault == SIM_HALF_ALIVE && sim_chance(sim, 500))
        sim_node_starve(node, true);
    else if (fault == SIM_HALF_ALIVE)
        sim_net_block_tcp(sim, node->index);
    else if (fault == SIM_LOSS)
        lose_packets(sim);
    else if (node->firewall.kind)
        sim_firewall_flush(node);
    else
        sim_net_cut_wire(sim, node->index, (node->index + 1) % sim->node_count);
}

void network_end_faults(struct network_run *run)
{
    struct sim *sim = run->world->sim;
    size_t heal_at =
        (size_t)sim_random(sim, sim->node_count + 1); // nodes may boot before the network is back
    for (size_t i = 0; i <= sim->node_count; i++) {
        if (i == heal_at) {
            sim_log(sim, "the network heals");
            restore_wires(run);
        }
        struct sim_node *node = i < sim->node_count ? sim->nodes[i] : NULL;
        if (!node || (node->is_on && !node->is_starved))
            continue;
        sim_node_starve(node, false);
        sim_node_switch_on(node);
        sim_run(sim, sim_random(sim, sim_chance(sim, 300) ? 20000 : 1000));
    }
}
