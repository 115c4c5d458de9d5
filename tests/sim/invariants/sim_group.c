#include "tests/sim/invariants/sim_group.h"

#include "crdt/directory_node.h"
#include "node/core/core_state.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/world/sim_job.h"
#include "tests/sim/world/sim_node.h"

#include <string.h>

enum { SYNC_MS = 3000 }; // time after a partition until the group's owner knows all runs

void sim_group_stepped(struct sim_node *node)
{
    struct sim *sim = node->sim;
    const struct core *core = node->core;
    if (!core->self.is_ready || (!core->groups.count && !core->groups.permits.count))
        return;
    for (size_t i = 0; i < sim->node_count; i++) {
        const struct sim_node *other = sim->nodes[i];
        const struct node_id *id = &other->identity->id;
        bool is_running = other != node && other->runner.is_running && !node_id_equal(id, &core->self.id);
        if (is_running &&
            (!directory_find(&core->self.directory, id) || fleet_is_offline(&core->fleet, id)) &&
            sim_connectivity_may_miss(node, other))
            sim->check->split_ms = sim->now_ms;
    }
}

static struct hash group_of(const struct sim_node *node, const struct definition *definition)
{
    const struct directory_node *entry = directory_find(&node->core->self.directory, &node->identity->id);
    const char *value = entry ? labels_find(&entry->labels, definition->group.per) : NULL;
    struct hasher hasher;
    hasher_start(&hasher, definition->namespace_name);
    hasher_add_text(&hasher, definition->group.name);
    hasher_add_text(&hasher, definition->group.per);
    hasher_add_text(&hasher, value ? value : "");
    return hasher_finish(&hasher);
}

// Returns whether the node knows the run's group. After a restart it does not if the job was lost or deleted.
static bool is_known(const struct sim_node *node, const struct sim_run *run)
{
    const struct sim *sim = node->sim;
    const struct sim_version *version = sim_jobs_version_of(sim, &run->start.definition);
    const struct sim_name *name = sim_jobs_find(sim, name_short_job(version->job));
    return run->forks == node->runner.forks ||
           (!node->has_lost_data && !name->is_deleted && name->incarnation == version->incarnation);
}

// Counts the group's live runs, or only those that their nodes can report. A passive clone reports none.
static uint32_t count_live(const struct sim *sim, const struct hash *group, bool only_reported)
{
    uint32_t count = 0;
    for (size_t i = 0; i < sim->node_count; i++) {
        const struct sim_node *node = sim->nodes[i];
        for (size_t k = node->runner.open; node->runner.is_running && k < node->runner.run_count; k++) {
            const struct sim_run *run = node->runner.runs[k];
            count += run->state == SIM_RUN_LIVE && hash_equal(&run->group, group) &&
                     (!only_reported || (!(node->clone && node->passive_ms) && is_known(node, run)));
        }
    }
    return count;
}

// Returns the time since the run entered its node's queue, which happens once it has a permit.
static uint64_t held_for_ms(const struct sim_node *node, const struct sim_run *run)
{
    const struct run *known = runs_find(&node->core->runs, &run->id);
    return known ? node->core->self.now_ms - MIN_OF(known->entry->ready_ms, known->entry->since_ms) : 0;
}

// Returns whether nodes were apart when the run got its permit. That was after its due time, if it has one
// and the clock was not set since. The node's queue narrows the period.
static bool was_split(const struct sim_node *node, const struct sim_run *run)
{
    const struct sim *sim = node->sim;
    const uint64_t apart_ms = MAX_OF(sim->check->split_ms, sim->check->cloned_ms);
    uint64_t waited_ms = sim->now_ms - node->up_ms;
    if (run->start.due_ms && node->clock_set_ms < apart_ms)
        waited_ms =
            (uint64_t)MAX_OF(sim_node_wall_ms(node) + run->start.clock_offset_ms - run->start.due_ms, 0);
    return apart_ms && apart_ms + SYNC_MS + MIN_OF(waited_ms, held_for_ms(node, run)) >= sim->now_ms;
}

void sim_group_started(struct sim_node *node, struct sim_run *run, const struct definition *definition)
{
    struct sim *sim = node->sim;
    if (!definition->group.limit || !node->core)
        return;
    run->group = group_of(node, definition);
    const uint32_t count = count_live(sim, &run->group, false), limit = definition->group.limit;
    const enum sim_exemption unreported =
        sim_exempt_if(count > limit && count_live(sim, &run->group, true) <= limit, EXEMPT_GROUP_UNREPORTED);
    if (!sim_rule_unless(sim, SIM_RULE_GROUP, count <= limit,
                         was_split(node, run) ? EXEMPT_GROUP_SPLIT : unreported))
        sim_fail(sim, "%s starts %s, making %u runs in group %s, whose limit is %u", node->identity->name,
                 definition->name, (unsigned)count, definition->group.name,
                 (unsigned)definition->group.limit);
}
