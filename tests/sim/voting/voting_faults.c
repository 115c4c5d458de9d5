// voting_faults.c - the faults of a voting run. They come in episodes, each of which ends with a full repair.
#include "node/core/core_state.h"
#include "tests/sim/voting/voting_world.h"
#include "tests/sim/world/sim_votes.h"

#include <stdlib.h>

enum {
    AIM_MS = 5000,           // longest wait for the moment at which a fault is aimed
    RECOVERY_MS = 45000,     // a restored voter has copied all votes after this long in a calm fleet
    TRUSTED_STEP_MS = 50000, // a clock that is this far off is still trusted
};

typedef void fault_fn(struct voting_world *world, struct sim_node *node);

static unsigned bit_of(const struct sim_node *node)
{
    return 1U << node->index;
}

static unsigned current_voters(const struct voting_world *world)
{
    return world->lists[world->list_count - 1].voters;
}

static bool accepts_commands(const struct voting_world *world, const struct sim_node *node)
{
    return voting_healthy_nodes(world) & bit_of(node) && node->core->self.is_ready;
}

// --- the network ---

static void separate(struct voting_world *world, unsigned side)
{
    sim_log(world->sim, "witness: partition %#x from %#x", side, world->all & ~side);
    scenario_partition(world->sim, side, world->all & ~side);
    world->totals[VOTING_PARTITIONS] += side != world->all;
}

static void heal(struct voting_world *world)
{
    sim_log(world->sim, "witness: the network heals");
    sim_net_heal_all(world->sim);
}

static void partition(struct voting_world *world, struct sim_node *node)
{
    if (sim_chance(world->sim, 700))
        heal(world);
    separate(world, bit_of(node) | voting_pick(world, world->all,
                                               (int)sim_random(world->sim, world->sim->node_count - 1)));
}

static void cut_one_way(struct voting_world *world, struct sim_node *node)
{
    struct sim *sim = world->sim;
    const bool is_outbound = sim_chance(sim, 500);
    const unsigned others =
        voting_pick(world, world->all & ~bit_of(node), (int)sim_between(sim, 1, sim->node_count));
    sim_log(sim, "witness: %s cannot %s %#x", node->identity->name, is_outbound ? "reach" : "hear", others);
    for (size_t i = 0; i < sim->node_count; i++)
        if (others >> i & 1)
            sim_net_cut(sim, is_outbound ? node->index : i, is_outbound ? i : node->index);
    world->totals[VOTING_ONE_WAY_CUTS]++;
}

// --- machines ---

static void crash(struct voting_world *world, struct sim_node *node)
{
    if (!sim_node_is_up(node))
        return;
    if (sim_chance(world->sim, 500))
        sim_node_kill_network(node);
    else
        sim_node_kill(node);
    if (sim_chance(world->sim, 600))
        sim_node_start(node);
    world->totals[VOTING_CRASHES]++;
}

static void cut_power(struct voting_world *world, struct sim_node *node)
{
    world->totals[VOTING_POWER_CUTS] += node->is_on;
    sim_node_power_cut(node);
}

static void reboot(struct voting_world *world, struct sim_node *node)
{
    cut_power(world, node);
    sim_node_switch_on(node);
}

static void freeze(struct voting_world *world, struct sim_node *node)
{
    if (!sim_node_is_up(node))
        return;
    if (sim_chance(world->sim, 500))
        sim_node_stop(node);
    else
        sim_node_sleep(node);
    world->totals[VOTING_FREEZES]++;
}

static void fill_disk(struct voting_world *world, struct sim_node *node)
{
    sim_log(world->sim, "witness: the disk of %s is full", node->identity->name);
    sim_disk_fill(&node->disk, true);
    world->totals[VOTING_FULL_DISKS]++;
}

// The runner loses its journal too, so that only the votes can prevent a second start on this node.
static void restore(struct voting_world *world, struct sim_node *node)
{
    if (!(world->restorable & bit_of(node)) ||
        voting_is_majority(world->recovering | bit_of(node), current_voters(world)))
        return;
    sim_node_power_cut(node);
    sim_disk_restore(&node->disk);
    sim_runner_erase(&node->runner);
    for (size_t i = 0; i < world->sim->check->start_count; i++)
        world->sim->check->starts[i].is_lost |= world->sim->check->starts[i].node == node->index;
    sim_node_switch_on(node);
    world->recovering |= bit_of(node);
    world->nodes[node->index].restored_ms = sim_wall_ms(world->sim);
    world->totals[VOTING_RESTORES]++;
}

static void jump_clock(struct voting_world *world, struct sim_node *node)
{
    struct sim *sim = world->sim;
    if (world->recovering & bit_of(node) || node->wall_offset_ms != world->nodes[node->index].skew_ms)
        return;
    const int64_t by_ms = (int64_t)(sim_chance(sim, 600) ? sim_between(sim, 1000, TRUSTED_STEP_MS)
                                                         : sim_between(sim, HOURS(1), HOURS(2000)));
    sim->check->is_time_unknown = true;
    sim_node_step_clock(node, sim_chance(sim, 500) ? by_ms : -by_ms);
    world->restorable &= ~bit_of(node);
    world->nodes[node->index].clock_wrong_until_ms = INT64_MAX;
    world->totals[VOTING_CLOCK_JUMPS]++;
    size_t wrong_count = 0;
    bool is_far = false;
    for (size_t i = 0; i < sim->node_count; i++) {
        const int64_t error_ms = sim->nodes[i]->wall_offset_ms - world->nodes[i].skew_ms;
        wrong_count += error_ms != 0;
        is_far |= llabs(error_ms) > TRUSTED_STEP_MS;
    }
    world->was_time_lost |= is_far && 2 * wrong_count >= sim->node_count;
}

static void repair(struct voting_world *world, struct sim_node *node)
{
    struct voting_node *state = &world->nodes[node->index];
    const int64_t ahead_ms = node->wall_offset_ms - state->skew_ms;
    if (ahead_ms)
        world->clock_repaired_ms = sim_wall_ms(world->sim);
    if (llabs(ahead_ms) > TRUSTED_STEP_MS)
        world->far_clock_repaired_ms = sim_wall_ms(world->sim);
    if (ahead_ms) { // a clock that was trusted has already dealt with the due times up to its reading
        state->clock_wrong_until_ms =
            sim_wall_ms(world->sim) + (ahead_ms <= TRUSTED_STEP_MS ? MAX_OF(ahead_ms, 0) : 0);
        sim_node_step_clock(node, -ahead_ms);
    }
    if (node->disk.is_full)
        sim_disk_fill(&node->disk, false);
    sim_node_continue(node);
    sim_node_wake(node);
    sim_node_start(node);
    sim_node_switch_on(node);
}

// --- the operator ---

void voting_set_voters(struct voting_world *world, struct sim_node *at)
{
    struct sim *sim = world->sim;
    if (!accepts_commands(world, at) || world->list_count == VOTING_LIST_COUNT_MAX)
        return;
    // Nodes on this side of a partition come first, so that the new list may have a majority here.
    const int count = 3 + 2 * (int)sim_random(sim, (sim->node_count - 1) / 2);
    unsigned voters = voting_pick(world, world->networks[world->network_count - 1].linked[at->index], count);
    voters |= voting_pick(world, world->all & ~voters, count - __builtin_popcount(voters));
    const struct sim_record record = sim_votes_sign_list(at, voters, false);
    sim_log(sim, "witness: %s sets the voters %#x", at->identity->name, voters);
    world->totals[VOTING_LIST_CHANGES] += world->list_count > 0;
    world->lists[world->list_count++] =
        (struct voting_list){.id = record.id.hash,
                             .parent = authority_log_get_head(&at->core->self.authority).id.hash,
                             .voters = voters,
                             .origin = bit_of(at),
                             .set_ms = sim_wall_ms(sim)};
    world->restorable = 0;
    if (sim_client_put(sim, at, record) == SIM_PUT_REFUSED) {
        world->list_count--;
        world->totals[VOTING_LIST_CHANGES]--;
    }
}

// Makes a new version of a job. It may have other shards, or a new schedule with the same due times.
static void edit(struct voting_world *world, struct sim_node *node)
{
    struct sim *sim = world->sim;
    struct voting_job *job = &world->jobs[sim_random(sim, VOTING_JOB_COUNT)];
    struct sim_job *options = &job->options;
    if (!accepts_commands(world, node))
        return;
    if (options->not_before_ms && sim_chance(sim, 500)) {
        options->not_before_ms--;
        job->edited_ms = sim_wall_ms(sim);
        for (struct voting_occurrence *run = job->runs; run < job->runs + job->run_count; run++)
            run->is_rescheduled |=
                run->date_ms > job->edited_ms && run->date_ms <= job->edited_ms + VOTING_SKEW_MS;
    }
    if (options->parts.count)
        options->parts.count = options->parts.count == 2 ? VOTING_SHARD_COUNT_MAX : 2;
    sim_log(sim, "witness: %s edits main/%s", node->identity->name, options->name);
    world->totals[VOTING_EDITS] += sim_client_put(sim, node, sim_job_define(sim, options)) == SIM_PUT_ADDED;
}

static void pause_job(struct voting_world *world, struct sim_node *node)
{
    struct sim *sim = world->sim;
    struct voting_job *job = &world->jobs[sim_random(sim, VOTING_JOB_COUNT)];
    if (!accepts_commands(world, node) || job->paused_until_ms > sim_wall_ms(sim))
        return;
    job->paused_until_ms = sim_wall_ms(sim) + (int64_t)sim_between(sim, 1000, 20000);
    voting_observe(world);
    sim_log(sim, "witness: %s pauses main/%s", node->identity->name, job->options.name);
    world->totals[VOTING_PAUSES] +=
        sim_client_put(sim, node, sim_job_pause_until(sim, job->options.name, job->paused_until_ms)) ==
        SIM_PUT_ADDED;
}

// --- episodes ---

static bool has_moment_come(struct sim *sim, void *context)
{
    (void)sim;
    voting_observe(context);
    return ((struct voting_world *)context)->awaited == AT_NO_MOMENT;
}

// Runs until just after one of the nodes (any, if 0) has drawn a ballot, cast a vote or started a command,
// and returns that node.
static struct sim_node *aim_at(struct voting_world *world, unsigned nodes, enum voting_moment moment)
{
    struct sim *sim = world->sim;
    world->awaited = moment;
    world->targets = nodes ? nodes : world->all;
    world->totals[VOTING_AIMED] += sim_run_until(sim, has_moment_come, world, AIM_MS);
    voting_advance(world, sim_random(sim, 2 * sim->net->max_ms));
    return sim->nodes[world->actor];
}

static struct sim_node *aim(struct voting_world *world, unsigned nodes)
{
    return aim_at(world, nodes, (enum voting_moment)sim_between(world->sim, AT_BALLOT, AT_START));
}

static void play_mixture(struct voting_world *world)
{
    static fault_fn *const FAULTS[] = {
        partition, partition,  cut_one_way,       crash, crash,    cut_power, reboot, freeze, fill_disk,
        restore,   jump_clock, voting_set_voters, edit,  pause_job};
    struct sim *sim = world->sim;
    for (uint64_t left = sim_between(sim, 1, 6); left > 0; left--) {
        struct sim_node *node = sim_chance(sim, 600) ? aim(world, 0) : voting_pick_node(world, world->all);
        FAULTS[sim_random(sim, COUNT_OF(FAULTS))](world, node);
        voting_advance(world, sim_random(sim, sim_chance(sim, 700) ? 1000 : 15000));
    }
}

// Lets a bare majority run jobs. Then one of its voters changes sides, and is the only one there that has
// voted.
static void play_side_change(struct voting_world *world)
{
    static fault_fn *const FAULTS[] = {restore, restore, reboot, voting_set_voters, edit, jump_clock};
    struct sim *sim = world->sim;
    const unsigned voters = current_voters(world);
    unsigned side = voting_pick(world, voters, __builtin_popcount(voters) / 2 + 1);
    struct sim_node *mover = voting_pick_node(world, side);
    side |= (unsigned)sim_random(sim, world->all + 1) & ~voters;
    separate(world, side);
    voting_advance(world, sim_random(sim, 3000));
    if (sim_chance(sim, 250))
        voting_set_voters(world, voting_pick_node(world, world->all & ~side));
    voting_advance(world, sim_between(sim, 5000, 40000));
    (void)aim(world, 0);
    heal(world);
    separate(world, side & ~bit_of(mover));
    FAULTS[sim_random(sim, COUNT_OF(FAULTS))](world, mover);
}

// Isolates a node, if possible no voter, and reboots all others. Only their disks then know of its votes.
static void play_blackout(struct voting_world *world)
{
    const struct sim_node *survivor = aim(world, world->all & ~current_voters(world));
    separate(world, bit_of(survivor));
    for (size_t i = 0; i < world->sim->node_count; i++)
        if (i != survivor->index)
            reboot(world, world->sim->nodes[i]);
}

// Restores the disk of a node that has just started a command, and reboots all others. No record of the start
// is left and no node is awaited, so only the votes on the other disks prevent a second start.
static void play_erased_start(struct voting_world *world)
{
    struct sim_node *executor = aim_at(world, 0, AT_START);
    restore(world, executor);
    for (size_t i = 0; i < world->sim->node_count; i++)
        if (i != executor->index)
            reboot(world, world->sim->nodes[i]);
}

static void save_disks(struct voting_world *world)
{
    if (voting_is_calm(world, RECOVERY_MS))
        world->recovering = 0;
    if (!world->lists[world->list_count - 1].settled_ms)
        return;
    for (size_t i = 0; i < world->sim->node_count; i++)
        if (!(world->restorable >> i & 1) || sim_chance(world->sim, 300))
            sim_disk_save(&world->sim->nodes[i]->disk);
    world->restorable = world->all;
}

void voting_play_episode(struct voting_world *world)
{
    struct sim *sim = world->sim;
    save_disks(world);
    if (sim_chance(sim, 650))
        play_mixture(world);
    else if (sim_chance(sim, 700))
        play_side_change(world);
    else if (sim_chance(sim, 500))
        play_erased_start(world);
    else
        play_blackout(world);
    voting_advance(world, sim_chance(sim, 500) ? sim_random(sim, 10000) : sim_between(sim, 30000, 55000));
    heal(world);
    for (size_t i = 0; i < sim->node_count; i++)
        repair(world, sim->nodes[i]);
    voting_advance(world, sim_chance(sim, 500) ? sim_random(sim, 20000) : sim_between(sim, 30000, 60000));
}
