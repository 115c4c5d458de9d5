#include "tests/sim/invariants/sim_queue.h"

#include "node/core/core_state.h"
#include "tests/sim/world/sim.h"
#include "tests/sim/world/sim_node.h"

enum {
    SYNC_MS = 1000,       // time for the runner and the network process to sync, if both are awake
    COUNTED_JOB_MAX = 64, // with more jobs, the per-step check is skipped
};

// Returns whether the run counts against the slots. A run that is stopping does not, and neither does a
// preemptible run that is too new for the queue to have frozen it.
static bool uses_slots(const struct sim_node *node, const struct sim_run *run)
{
    uint64_t synced_ms = MAX_OF(run->started_ms, node->gap_end_ms) + SYNC_MS;
    return !run->frozen_since_ms && !run->is_stopping && (run->is_pinned || node->sim->now_ms >= synced_ms);
}

struct load {
    uint64_t slots, gpus, of_job;
};

// Sums up the starting run and the other live ones. An adopted run is one of an earlier network process.
static struct load sum_load(const struct sim_node *node, const struct sim_run *run, bool includes_adopted)
{
    const struct sim_runner *runner = &node->runner;
    struct load load = {run->is_pinned ? run->slots : 0, run->gpus, 1};
    for (size_t i = runner->open; i < runner->run_count; i++) {
        const struct sim_run *other = runner->runs[i];
        if (other == run || other->state != SIM_RUN_LIVE || (other->forks != run->forks && !includes_adopted))
            continue;
        load.slots +=
            uses_slots(node, other) && (other->is_pinned || other->forks == run->forks) ? other->slots : 0;
        load.gpus += other->gpus;
        load.of_job += hash_equal(&other->job, &run->job);
    }
    return load;
}

static bool fits(const struct sim_node *node, struct load load)
{
    return load.slots <= resources_capacity(&node->capacity, RESOURCES_SLOTS) &&
           load.gpus <= resources_capacity(&node->capacity, "gpu");
}

// Checks capacity and parallelism at a start.
void sim_queue_started(struct sim_node *node, const struct sim_run *run, const struct definition *definition)
{
    const struct load all = sum_load(node, run, true), known = sum_load(node, run, !node->has_lost_data);
    const uint64_t limit = (uint64_t)definition->max_parallel * MAX_OF(definition->fanout.count, 1U);
    if (!sim_rule_unless(node->sim, SIM_RULE_CAPACITY, fits(node, all),
                         sim_exempt_if(node->has_lost_data && fits(node, known), EXEMPT_QUEUE_LOST_DATA)))
        sim_fail(node->sim, "%s starts %s, exceeding its capacity with %llu slots and %llu gpus in use",
                 node->identity->name, definition->name, (unsigned long long)all.slots,
                 (unsigned long long)all.gpus);
    if (limit &&
        !sim_rule_unless(node->sim, SIM_RULE_PARALLEL, all.of_job <= limit,
                         sim_exempt_if(node->has_lost_data && known.of_job <= limit, EXEMPT_QUEUE_LOST_DATA)))
        sim_fail(node->sim, "%s has %llu runs of %s", node->identity->name, (unsigned long long)all.of_job,
                 definition->name);
}

// Checks that a frozen run is preemptible. Adopted runs are exempt: their job may have changed or been
// deleted.
void sim_queue_frozen(struct sim_node *node, const struct sim_run *run)
{
    if (!sim_rule_unless(node->sim, SIM_RULE_PINNED, !run->is_pinned,
                         sim_exempt_if(run->forks != node->runner.forks, EXEMPT_PINNED_ADOPTED)))
        sim_fail(node->sim, "%s freezes a run that is not preemptible", node->identity->name);
}

static void check_frozen(struct sim_node *node, const struct sim_run *run)
{
    const struct run *known = runs_find(&node->core->runs, &run->id);
    bool is_meant = known && (known->entry->state == QUEUE_FROZEN ||
                              node->core->self.now_ms < known->entry->since_ms + SYNC_MS);
    if (!sim_rule_unless(
            node->sim, SIM_RULE_THAWED, is_meant,
            sim_exempt_if(node->sim->now_ms < node->gap_end_ms + SYNC_MS, EXEMPT_THAWED_RESUMING)))
        sim_fail(node->sim, "%s has forgotten a frozen run", node->identity->name);
}

void sim_queue_stepped(struct sim_node *node)
{
    const struct core *core = node->core;
    const struct queue *queue = &core->jobs.queue;
    size_t queued = 0;
    if (!core->self.is_ready || core->self.clock.must_restart || core->jobs.count > COUNTED_JOB_MAX)
        return;
    for (size_t i = node->runner.open; i < node->runner.run_count; i++)
        if (node->runner.runs[i]->state == SIM_RUN_LIVE && node->runner.runs[i]->frozen_since_ms)
            check_frozen(node, node->runner.runs[i]);
    for (size_t i = 0; i < core->jobs.count; i++)
        queued += core->jobs.items[i]->pending.queued_count;
    bool is_idle = !queue->running_count && queue->waiting_count + queue->frozen_count &&
                   queue->next_move_ms > core->self.now_ms && core->self.slots;
    if (!sim_rule(node->sim, SIM_RULE_QUEUED,
                  queued == queue->waiting_count + queue->gated.count &&
                      core->runs.count == queue->running_count + queue->frozen_count && !is_idle))
        sim_fail(node->sim, "the queue of %s has %zu waiting of %zu, %zu running and %zu frozen of %zu",
                 node->identity->name, queue->waiting_count, queued, queue->running_count,
                 queue->frozen_count, core->runs.count);
}
