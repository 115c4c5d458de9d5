// random_clone.c - cloned nodes in a random run. A disk is copied to the next machine, and both run until
// the operator rejoins the clone as a new node.
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/core_state.h"
#include "proto/base/address.h"
#include "proto/local/control_protocol.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/random/random_run.h"
#include "tests/sim/world/sim_clone.h"

enum {
    COPY_MIN_MS = 5000,
    COPY_MAX_MS = 120000,
    OFF_MAX_MS = 20000, // maximum delay before a machine is powered on
    LEAVE_MS = 60000,   // no cloning this soon after a leave: the clone would replace the node
    END_POLL_MS = 5000,
    END_POLLS = 24,
};

static void power_on(struct sim *sim, void *context, uint64_t number)
{
    (void)sim;
    (void)number;
    sim_node_switch_on(context);
}

// Returns the passive clone that a random node would report to the operator
// (node/core/requests/api/status_problems.c), or NULL.
static struct sim_node *find_clone(struct random_run *world)
{
    struct sim *sim = world->sim;
    const struct sim_node *asked = random_node(world);
    const struct members_node *member =
        asked->core && asked->core->fleet.gossip
            ? gossip_find(asked->core->fleet.gossip, &world->clone->identity->id)
            : NULL;
    for (size_t i = 0; member && member->clone.ip_size && i < sim->node_count; i++)
        if (address_equal(&member->clone, &sim->nodes[i]->identity->address) &&
            sim_clone_is_passive(sim->nodes[i]))
            return sim->nodes[i];
    return NULL;
}

// Simulates `invite` on a member and `join --new-identity` on the clone, which leaves and then joins as a new
// node.
static void rejoin(struct random_run *world, struct sim_node *copy)
{
    struct sim *sim = world->sim;
    const struct control_request request = {.kind = CONTROL_LEAVE};
    size_t number = world->joined_count;
    sim_check_disturbed(sim); // the clone's runs die with it
    sim_answer_free(sim_client_request(sim, copy, &request));
    random_admit(world, number);
    world->clone = NULL;
    world->joined_count++;
    sim_clone_rejoin(copy, number);
}

void random_fix_clone(struct random_run *world)
{
    struct sim_node *copy = world->clone ? find_clone(world) : NULL;
    if (copy)
        rejoin(world, copy);
}

static void clone_disk(struct sim *sim, void *context, uint64_t number)
{
    struct random_run *world = context;
    struct sim_node *node = random_node(world);
    (void)number;
    if (world->is_over || world->joined_count == sim->node_count)
        return;
    sim_after(sim, sim_between(sim, COPY_MIN_MS, COPY_MAX_MS), clone_disk, world, 0);
    bool is_leaving = world->leaving_ms && sim->now_ms - world->leaving_ms < LEAVE_MS;
    if (world->clone || world->is_joining || is_leaving || !node->disk.has_fleet || node->disk.is_broken)
        return;
    world->fault_count++;
    world->clone = sim->nodes[world->joined_count];
    if (sim_chance(sim, 500)) {
        sim_node_power_cut(node);
        sim_after(sim, sim_random(sim, OFF_MAX_MS), power_on, node, 0);
    }
    sim_clone_make(world->clone, node);
    sim_after(sim, sim_random(sim, OFF_MAX_MS), power_on, world->clone, 0);
}

void random_start_clones(struct random_run *world)
{
    if (world->faults & SIM_CLONES)
        sim_after(world->sim, sim_between(world->sim, COPY_MIN_MS, COPY_MAX_MS), clone_disk, world, 0);
}

void random_end_clones(struct random_run *world)
{
    struct sim *sim = world->sim;
    for (int i = 0; i < END_POLLS && world->clone && !sim->failure[0]; i++) {
        sim_run(sim, END_POLL_MS);
        random_fix_clone(world);
    }
    if (!sim_rule(sim, SIM_RULE_CLONES, !world->clone))
        sim_fail(sim, "no node reports the passive clone of %s", world->clone->identity->name);
}
