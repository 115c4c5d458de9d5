#include "tests/sim/invariants/sim_connectivity.h"

#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/world/sim_net.h"
#include "tests/sim/world/sim_node.h"

#include <string.h>

enum { SAMPLE_MS = 200 };

static uint64_t all_nodes(const struct sim *sim)
{
    return (uint64_t)((UINT64_C(1) << sim->node_count) - 1);
}

// Returns the nodes that `node` is connected to, including itself if it works.
static uint64_t connected_to(const struct sim_topology *topology, size_t node)
{
    uint64_t nodes = 0;
    for (size_t relay = 0; relay < SIM_CONNECTIVITY_NODES_MAX; relay++)
        if (topology->linked[node] >> relay & 1)
            nodes |= topology->linked[relay];
    return nodes;
}

static bool is_complete(const struct sim *sim, const struct sim_topology *topology, uint64_t nodes)
{
    for (size_t i = 0; i < sim->node_count; i++)
        if (nodes >> i & 1 && connected_to(topology, i) != nodes)
            return false;
    return true;
}

static void find_links(const struct sim *sim, struct sim_topology *topology)
{
    for (size_t i = 0; i < sim->node_count; i++)
        for (size_t k = 0; k < sim->node_count; k++)
            if (topology->working >> i & topology->working >> k & 1 &&
                (i == k || sim_net_can_dial(sim, i, k) || sim_net_can_dial(sim, k, i)))
                topology->linked[i] |= UINT64_C(1) << k;
}

static struct sim_topology observe(const struct sim *sim)
{
    struct sim_topology topology = {.since_ms = sim->now_ms};
    for (size_t i = 0; i < sim->node_count; i++) {
        const struct sim_node *node = sim->nodes[i];
        bool works =
            sim_node_is_up(node) && !node->is_starved && !sim->net->tcp_blocks[i] && !sim->net->segment_loss;
        topology.running |= (uint64_t)node->runner.is_running << i;
        topology.working |= (uint64_t)works << i;
        topology.break_count += node->process / 2 + node->moves;
    }
    find_links(sim, &topology);
    return topology;
}

static bool has_lost_something(const struct sim_topology *before, const struct sim_topology *now)
{
    bool has_lost = now->break_count != before->break_count || before->running & ~now->running;
    for (size_t i = 0; i < SIM_CONNECTIVITY_NODES_MAX; i++)
        has_lost |= (before->linked[i] & ~now->linked[i]) != 0;
    return has_lost;
}

static void sample(struct sim *sim, void *context, uint64_t number)
{
    struct sim_connectivity *timeline = &sim->check->connectivity;
    struct sim_topology now = observe(sim);
    const struct sim_topology *last = timeline->count ? &timeline->items[timeline->count - 1] : NULL;
    now.is_fault = last && has_lost_something(last, &now);
    if (!last || now.is_fault || now.running != last->running ||
        memcmp(now.linked, last->linked, sizeof now.linked) != 0)
        *APPEND(timeline->items, timeline->count, timeline->capacity) = now;
    if (!is_complete(sim, &now, now.running))
        sim_check_disturbed(sim);
    sim_after(sim, SAMPLE_MS, sample, context, number);
}

void sim_connectivity_start(struct sim *sim)
{
    assert(sim->node_count <= SIM_CONNECTIVITY_NODES_MAX);
    sample(sim, NULL, 0);
}

// Returns whether topology `index` may have been in effect at some time in the range.
static bool overlaps(const struct sim_connectivity *timeline, size_t index, uint64_t from_ms,
                     uint64_t until_ms)
{
    return timeline->items[index].since_ms <= until_ms + SAMPLE_MS &&
           (index + 1 == timeline->count || timeline->items[index + 1].since_ms > from_ms);
}

bool sim_connectivity_has_fault(const struct sim *sim, uint64_t from_ms, uint64_t until_ms)
{
    const struct sim_connectivity *timeline = &sim->check->connectivity;
    for (size_t i = 0; i < timeline->count; i++)
        if (timeline->items[i].is_fault && timeline->items[i].since_ms >= from_ms &&
            overlaps(timeline, i, from_ms, until_ms))
            return true;
    return false;
}

static uint64_t find_connected(const struct sim *sim, uint64_t from_ms, uint64_t until_ms, bool needs_all)
{
    const struct sim_connectivity *timeline = &sim->check->connectivity;
    uint64_t nodes = all_nodes(sim);
    for (size_t i = 0; i < timeline->count; i++) {
        const struct sim_topology *topology = &timeline->items[i];
        int running = __builtin_popcountll(topology->running);
        int needed = MAX_OF(needs_all ? running : running / 2 + 1, 1);
        for (size_t node = 0; overlaps(timeline, i, from_ms, until_ms) && node < sim->node_count; node++)
            if (__builtin_popcountll(connected_to(topology, node)) < needed)
                nodes &= ~(UINT64_C(1) << node);
    }
    return nodes;
}

uint64_t sim_connectivity_to_all(const struct sim *sim, uint64_t from_ms, uint64_t until_ms)
{
    return find_connected(sim, from_ms, until_ms, true);
}

uint64_t sim_connectivity_to_most(const struct sim *sim, uint64_t from_ms, uint64_t until_ms)
{
    return find_connected(sim, from_ms, until_ms, false);
}

bool sim_connectivity_is_whole(const struct sim *sim, uint64_t from_ms, uint64_t until_ms)
{
    return sim_connectivity_to_all(sim, from_ms, until_ms) == all_nodes(sim);
}

bool sim_connectivity_can_be_whole(const struct sim *sim)
{
    struct sim_topology topology = {.working = all_nodes(sim)};
    find_links(sim, &topology);
    return is_complete(sim, &topology, topology.working);
}

static bool is_impaired(const struct sim_node *node)
{
    const struct sim *sim = node->sim;
    for (size_t i = 0; i < sim->node_count; i++)
        if (sim->net->cuts[node->index * sim->node_count + i] ||
            sim->net->cuts[i * sim->node_count + node->index])
            return true;
    // A leaving node announces its departure first, and stays up while it hands over its records.
    return !sim_node_is_up(node) || sim_check_is_recent(sim, MAX_OF(node->up_ms, node->leaving_ms)) ||
           node->clone || node->firewall.kind || sim->net->tcp_blocks[node->index];
}

bool sim_connectivity_may_miss(const struct sim_node *node, const struct sim_node *peer)
{
    const struct sim *sim = node->sim;
    return sim_check_was_disturbed(sim, sim->now_ms) || sim->net->loss || sim->net->segment_loss ||
           is_impaired(node) || is_impaired(peer);
}
