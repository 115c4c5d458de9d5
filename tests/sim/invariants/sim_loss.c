#include "tests/sim/invariants/sim_loss.h"

#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/world/sim_inspect.h"

enum {
    DROP_COUNT = 3,           // a ping, its repetition, and the suspicion or its refutation
    DETECTION_MS = 15 * 1000, // a probe and the longest suspicion timeout of a small fleet
};

struct sim_loss {                    // of one pair of nodes, in both directions; true times, or 0
    uint64_t dropped_ms[DROP_COUNT]; // the latest drops, oldest first
    uint64_t separated_ms;
};

static struct sim_loss *get_pair(const struct sim *sim, size_t one, size_t other)
{
    return &sim->check->losses[MIN_OF(one, other) * sim->node_count + MAX_OF(one, other)];
}

void sim_loss_dropped(struct sim *sim, size_t from, size_t to)
{
    if (!sim->check->losses)
        sim->check->losses = base_alloc(sim->node_count * sim->node_count, sizeof *sim->check->losses);
    struct sim_loss *pair = get_pair(sim, from, to);
    for (size_t i = 1; i < DROP_COUNT; i++)
        pair->dropped_ms[i - 1] = pair->dropped_ms[i];
    pair->dropped_ms[DROP_COUNT - 1] = sim->now_ms;
}

void sim_loss_stepped(const struct sim_node *node)
{
    const struct sim *sim = node->sim;
    if (!sim->check->losses || !sim_inspect_is_loaded(node))
        return;
    const uint64_t window_ms = DETECTION_MS + sim_check_slowness_ms(sim);
    for (size_t i = 0; i < sim->node_count; i++) {
        struct sim_loss *pair = get_pair(sim, node->index, i);
        const struct sim_node *other = sim->nodes[i];
        // Drops from before a restart do not count: that node was dead indeed.
        const bool is_lossy =
            pair->dropped_ms[0] > other->up_ms && pair->dropped_ms[0] + window_ms >= sim->now_ms;
        if (is_lossy && sim_node_is_up(other) && sim_inspect_state(node, other) == CONTROL_DEAD)
            pair->separated_ms = sim->now_ms;
    }
}

uint64_t sim_loss_separated_ms(const struct sim *sim, size_t node)
{
    uint64_t separated_ms = 0;
    for (size_t i = 0; sim->check->losses && i < sim->node_count; i++)
        separated_ms = MAX_OF(separated_ms, get_pair(sim, node, i)->separated_ms);
    return separated_ms;
}
