#include "tests/sim/world/sim_clone.h"

#include "node/core/core_state.h"
#include "proto/base/ids.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/world/sim_net.h"
#include "tests/sim/world/sim_node.h"

enum { KEPT_MS = 5000 }; // state this old has been written to disk

void sim_clone_make(struct sim_node *copy, struct sim_node *of)
{
    struct sim *sim = of->sim;
    assert(!copy->is_on && !copy->clone && !of->clone);
    sim_log(sim, "the disk of %s is copied to machine %zu", of->identity->name, copy->index + 1);
    sim_fleet_identify(sim->fleet, copy->index, of->identity->number);
    sim_disk_copy(&copy->disk, &of->disk);
    sim_runner_copy(&copy->runner, &of->runner);
    sim_check_cloned(sim, copy, of);
    copy->joined_ms = of->joined_ms;
    copy->has_lost_data = of->has_lost_data;
    copy->is_malicious = of->is_malicious;
    copy->clone = of;
    of->clone = copy;
}

void sim_clone_rejoin(struct sim_node *node, size_t number)
{
    struct sim *sim = node->sim;
    sim_node_kill(node);
    sim_disk_erase(&node->disk);
    sim_runner_erase(&node->runner);
    sim_check_restored(sim, node);
    sim_fleet_identify(sim->fleet, node->index, number);
    sim_log(sim, "machine %zu becomes %s", node->index + 1, node->identity->name);
    node->joined_ms = sim->now_ms;
    node->has_left = false;
    if (node->clone)
        node->clone->clone = NULL;
    node->clone = NULL;
    node->passive_ms = 0;
    sim_node_start(node);
}

// Returns whether the passive state must be on disk: the disk lost no data and had time to write it.
static bool remembers(const struct sim_node *node)
{
    return !node->disk.is_broken && !node->has_lost_data && node->disk.changed_ms < node->passive_ms &&
           node->passive_until_ms >= node->passive_ms + KEPT_MS;
}

void sim_clone_stepped(struct sim_node *node)
{
    struct sim *sim = node->sim;
    if (!node->clone || !node->core->self.is_ready)
        return;
    if (node->core->fleet.clone.is_passive) {
        node->passive_ms = node->passive_ms ? node->passive_ms : sim->now_ms;
        node->passive_until_ms = sim->now_ms;
        node->passive_process = node->process;
        return;
    }
    bool has_restarted = node->passive_ms && node->passive_process != node->process;
    if (!sim_rule_unless(sim, SIM_RULE_PASSIVE, !has_restarted,
                         sim_exempt_if(!remembers(node), EXEMPT_PASSIVE_NOT_STORED)))
        sim_fail(sim, "machine %zu was a passive clone of %s, but restarted as the active node",
                 node->index + 1, node->identity->name);
    node->passive_ms = 0;
}

bool sim_clone_is_passive(const struct sim_node *node)
{
    return node->has_left || (node->core && node->core->fleet.clone.is_passive);
}

static bool has_been_up(const struct sim_node *node)
{
    return sim_node_is_up(node) && !sim_check_is_recent(node->sim, node->up_ms);
}

bool sim_clone_is_unsettled(const struct sim_node *node)
{
    const struct sim *sim = node->sim;
    if (!node->clone)
        return false;
    const bool have_met = has_been_up(node) && has_been_up(node->clone) &&
                          !sim_check_was_disturbed(sim, sim->now_ms) &&
                          sim_net_can_dial(sim, node->index, node->clone->index);
    return !have_met && !sim_clone_is_passive(node) && !sim_clone_is_passive(node->clone);
}

struct sim_node *sim_clone_find(const struct sim *sim, const struct node_id *id)
{
    for (size_t i = 0; i < sim->node_count; i++)
        if (node_id_equal(&sim->nodes[i]->identity->id, id))
            return sim->nodes[i]->clone && sim_clone_is_passive(sim->nodes[i]) ? sim->nodes[i]->clone
                                                                               : sim->nodes[i];
    return NULL;
}
