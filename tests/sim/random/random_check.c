// random_check.c - the periodic and final invariant checks of a random run.
#include "crdt/job_table.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/core_state.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "proto/base/ids.h"
#include "proto/local/control_protocol.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/invariants/sim_replicas.h"
#include "tests/sim/random/random_run.h"
#include "tests/sim/world/sim_net.h"

#include <string.h>

enum {
    QUIET_MS = 60 * 1000, // after this long without faults, no node may be considered dead
    QUERIED_MAX = 3,      // nodes queried per job in the final check
    QUERY_TRIES = 3,      // a run may end between two replies
};

// --- membership and tables ---

static size_t count_members(const struct random_run *world)
{
    size_t count = 0;
    for (size_t i = 0; i < world->sim->node_count; i++)
        count += random_is_member(world, i);
    return count;
}

static void check_members(struct random_run *world, enum sim_rule rule)
{
    struct sim *sim = world->sim;
    for (size_t i = 0; i < sim->node_count && !sim->failure[0]; i++) {
        struct sim_node *node = sim->nodes[i];
        struct control_status status = {0};
        if (!random_is_member(world, i))
            continue;
        if (!sim_node_is_up(node)) {
            sim_fail(sim, "%s did not come back up", node->identity->name);
            return;
        }
        fleet_count_members(&node->core->fleet, &status);
        if (!sim_rule(sim, rule, status.members_alive == count_members(world)))
            sim_fail(sim, "%s sees %u of %zu nodes", node->identity->name, status.members_alive,
                     count_members(world));
    }
}

// Checks that every member advertises the address that its machine has now. Peers can often manage without,
// by replying to the source of a datagram.
static void check_addresses(struct random_run *world, const struct sim_node *observer)
{
    struct sim *sim = world->sim;
    for (size_t i = 0; i < sim->node_count; i++) {
        const struct sim_identity *identity = sim->nodes[i]->identity;
        if (i == observer->index || !random_is_member(world, i))
            continue;
        const struct members_node *member = gossip_find(observer->core->fleet.gossip, &identity->id);
        if (!sim_rule(sim, SIM_RULE_MEMBERS,
                      member &&
                          address_is_among(&identity->address, member->addresses, member->address_count)))
            sim_fail(sim, "%s has an outdated address of %s", observer->identity->name, identity->name);
    }
}

static const struct sim_node *first_member(const struct random_run *world)
{
    size_t first = 0;
    while (!random_is_member(world, first))
        first++;
    return world->sim->nodes[first];
}

static void check_tables(struct random_run *world)
{
    struct sim *sim = world->sim;
    const struct sim_node *first = first_member(world);
    struct hash digest = table_digest(&first->core->self.table);
    for (size_t i = first->index + 1; i < sim->node_count; i++) {
        if (!random_is_member(world, i))
            continue;
        struct hash own = table_digest(&sim->nodes[i]->core->self.table);
        if (!sim_rule(sim, SIM_RULE_TABLES, hash_equal(&digest, &own)))
            sim_fail(sim, "the job table of n%zu differs from that of %s", i + 1, first->identity->name);
    }
}

// --- owners ---

static void check_ranks(struct random_run *world, const struct sim_name *name)
{
    struct sim *sim = world->sim;
    struct owner_rank first = {0};
    bool is_first = true;
    for (size_t i = 0; i < sim->node_count; i++) {
        struct core *core = sim->nodes[i]->core;
        const struct job *job = random_is_member(world, i) ? jobs_find(&core->jobs, name->full) : NULL;
        struct owner_rank rank = {0};
        if (!job || !job->row)
            continue;
        owner_rank(&core->jobs, job, NULL, 0, &rank);
        if (is_first)
            first = rank;
        is_first = false;
        bool is_same = rank.count == first.count &&
                       memcmp(rank.nodes, first.nodes, rank.count * sizeof *rank.nodes) == 0;
        if (!sim_rule(sim, SIM_RULE_OWNERS, is_same))
            sim_fail(sim, "n%zu disagrees on the owner or replicas of %s", i + 1, name->full);
    }
}

static void check_owners(struct random_run *world, const struct sim_name *name)
{
    struct sim *sim = world->sim;
    size_t owners = 0;
    for (size_t i = 0; i < sim->node_count; i++) {
        const struct job *job =
            random_is_member(world, i) ? jobs_find(&sim->nodes[i]->core->jobs, name->full) : NULL;
        owners += job && job->ownership.role == OWNER_STATE_OWNER;
    }
    size_t wanted = name->is_deleted                            ? 0
                    : name->job.spread == DEFINITION_SPREAD_ALL ? count_members(world)
                                                                : 1;
    if (!sim_rule(sim, SIM_RULE_ONE_OWNER, owners == wanted))
        sim_fail(sim, "%s has %zu owners, not %zu", name->full, owners, wanted);
    check_ranks(world, name);
}

// --- outcomes ---

// Checks that no reported outcome has regressed, and takes ownership of `outcomes`. Excused while a clone is
// active and shortly after, because the two machines exchange their runs only once one becomes passive.
static void check_monotonic(struct random_run *world, struct random_job *entry, struct sim_outcomes *outcomes)
{
    char due[32];
    const struct sim_check *check = world->sim->check;
    const bool is_cloned = check->cloned_ms && world->sim->now_ms < check->cloned_ms + QUIET_MS;
    for (size_t i = 0; i < entry->reported.count; i++) {
        const struct sim_outcome *before = &entry->reported.items[i];
        for (size_t k = 0; k < outcomes->count; k++) {
            const struct sim_outcome *now = &outcomes->items[k];
            if (now->due_ms != before->due_ms || now->version != before->version)
                continue;
            sim_time_text(now->due_ms, due);
            const enum sim_exemption restored =
                sim_exempt_if(sim_outcome_is_forgotten(world->sim, now->due_ms), EXEMPT_MONOTONIC_RESTORED);
            if (!sim_rule_unless(world->sim, SIM_RULE_MONOTONIC, now->status >= before->status,
                                 is_cloned ? EXEMPT_MONOTONIC_CLONED : restored))
                sim_fail(world->sim, "%s, due %s, was reported as %s and is now %s", entry->name, due,
                         ledger_status_text(before->status), ledger_status_text(now->status));
        }
    }
    sim_outcomes_deinit(is_cloned ? outcomes : &entry->reported);
    if (!is_cloned)
        entry->reported = *outcomes;
}

static void sample_outcomes(struct random_run *world)
{
    struct sim *sim = world->sim;
    struct sim_node *node = random_node(world);
    struct random_job *entry = &world->jobs[sim_random(sim, world->job_count)];
    if (entry->job.spread == DEFINITION_SPREAD_ALL || !sim_node_is_up(node))
        return;
    struct sim_outcomes outcomes = sim_outcomes_get(sim, node, entry->name, sim_wall_ms(sim));
    if (outcomes.is_complete)
        check_monotonic(world, entry, &outcomes);
    else
        sim_outcomes_deinit(&outcomes);
}

static bool is_quiet(const struct random_run *world)
{
    const struct sim *sim = world->sim;
    if (world->cut_count || sim->net->loss ||
        sim->now_ms <
            MAX_OF(sim->check->disturbed_ms, sim->check->cloned_ms) + QUIET_MS + sim_check_slowness_ms(sim))
        return false;
    for (size_t i = 0; i < sim->node_count; i++)
        if (random_is_member(world, i) &&
            (!sim_node_is_up(sim->nodes[i]) || sim->now_ms < sim->nodes[i]->up_ms + QUIET_MS))
            return false;
    return true;
}

void random_check(struct random_run *world)
{
    if (is_quiet(world))
        check_members(world, SIM_RULE_SUSPECTED);
    // With clock jumps, nodes may report future due times for a while.
    if (sim_chance(world->sim, 200) && !(world->faults & SIM_CLOCK_JUMPS))
        sample_outcomes(world);
}

static bool outcomes_agree(struct random_run *world, struct random_job *entry, struct sim_node *const *nodes,
                           size_t count)
{
    struct sim *sim = world->sim;
    struct sim_outcomes first = {0};
    bool is_same = true;
    for (size_t i = 0; i < count && !sim->failure[0]; i++) {
        struct sim_outcomes outcomes =
            sim_outcomes_check(sim, nodes[i], entry->name, (int64_t)world->end_ms + sim->start_wall_ms);
        if (i == 0) {
            first = outcomes;
            continue;
        }
        is_same &= entry->job.spread == DEFINITION_SPREAD_ALL || !sim_outcomes_differ(sim, &first, &outcomes);
        sim_outcomes_deinit(&outcomes);
    }
    if (entry->job.spread == DEFINITION_SPREAD_ONE &&
        (first.is_complete || count_members(world) == world->joined_count) && !sim->failure[0])
        check_monotonic(world, entry, &first);
    else
        sim_outcomes_deinit(&first);
    return is_same;
}

static void check_outcomes(struct random_run *world, struct random_job *entry)
{
    struct sim *sim = world->sim;
    struct sim_node *nodes[RANDOM_NODES_MAX];
    size_t count = 0;
    for (size_t i = 0; i < sim->node_count; i++)
        if (random_is_member(world, i))
            nodes[count++] = sim->nodes[i];
    if (entry->job.spread == DEFINITION_SPREAD_ONE)
        count = MIN_OF(count, (size_t)QUERIED_MAX);
    for (int i = 0; i < QUERY_TRIES && !sim->failure[0]; i++) {
        if (sim_rule(sim, SIM_RULE_SAME, outcomes_agree(world, entry, nodes, count)))
            return;
        sim_run(sim, 1000);
    }
    sim_fail(sim, "nodes report different outcomes for %s", entry->name);
}

// --- replicas ---

static void check_replicas(struct random_run *world, const struct sim_name *name)
{
    for (size_t i = 0; i < world->sim->node_count; i++)
        if (random_is_member(world, i))
            sim_replicas_check(world->sim, world->sim->nodes[i], name->full);
}

void random_final_check(struct random_run *world)
{
    struct sim *sim = world->sim;
    if (sim->failure[0])
        return;
    check_members(world, SIM_RULE_MEMBERS);
    if (!sim->failure[0])
        check_tables(world);
    if (!sim->failure[0])
        check_addresses(world, first_member(world));
    for (size_t i = 0; i < world->job_count && !sim->failure[0]; i++) {
        const struct sim_name *name = sim_jobs_find(sim, world->jobs[i].name);
        check_owners(world, name);
        check_outcomes(world, &world->jobs[i]);
        if (!sim->failure[0])
            check_replicas(world, name);
    }
}
