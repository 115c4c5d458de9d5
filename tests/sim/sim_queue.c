#include "tests/sim/sim_queue.h"

#include "node/core/state.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_node.h"

enum {
    HEARD_MS = 1000,      // by then runner and network process have heard each other, if both are awake
    COUNTED_JOB_MAX = 64, // more are not counted through after each step
};

// The queue does not count on freezing what is being ended; nor can it freeze a run before it hears of it.
static bool takes_slots(const struct sim_node *node, const struct sim_run *run)
{
    uint64_t heard_ms = MAX_OF(run->started_ms, node->gap_end_ms) + HEARD_MS;
    return !run->frozen_since_ms && !run->is_stopping && (run->is_pinned || node->sim->now_ms >= heard_ms);
}

// Runs of an earlier network process may be of a job that this one has lost.
void sim_queue_started(struct sim_node *node, const struct sim_run *run, const struct definition *definition)
{
    const struct sim_runner *runner = &node->runner;
    uint64_t slots = run->is_pinned ? run->slots : 0, gpus = run->gpus, of_job = 1;
    for (size_t i = runner->open; i < runner->run_count; i++) {
        const struct sim_run *other = runner->runs[i];
        if (other == run || other->state != SIM_RUN_LIVE ||
            (other->forks != run->forks && node->has_forgotten))
            continue;
        slots +=
            takes_slots(node, other) && (other->is_pinned || other->forks == run->forks) ? other->slots : 0;
        gpus += other->gpus;
        of_job += hash_equal(&other->job, &run->job);
    }
    bool fits = slots <= resources_capacity(&node->capacity, RESOURCES_SLOTS) &&
                gpus <= resources_capacity(&node->capacity, "gpu");
    if (!sim_rule(node->sim, SIM_RULE_ROOM, fits))
        sim_fail(node->sim, "%s starts %s, and then %llu slots and %llu gpus are taken", node->identity->name,
                 definition->name, (unsigned long long)slots, (unsigned long long)gpus);
    if (definition->max_parallel &&
        !sim_rule(node->sim, SIM_RULE_PARALLEL,
                  of_job <= definition->max_parallel * MAX_OF(definition->parts.count, 1U)))
        sim_fail(node->sim, "%s has %llu runs of %s", node->identity->name, (unsigned long long)of_job,
                 definition->name);
}

// An adopted run goes by what its job says now, and that may be gone.
void sim_queue_frozen(struct sim_node *node, const struct sim_run *run)
{
    if (!sim_rule(node->sim, SIM_RULE_PINNED, !run->is_pinned || run->forks != node->runner.forks))
        sim_fail(node->sim, "%s freezes a run that is not preemptible", node->identity->name);
}

static void check_frozen(struct sim_node *node, const struct sim_run *run)
{
    const struct run *known = runs_find(&node->core->runs, &run->id);
    bool is_meant = known && (known->entry->state == QUEUE_FROZEN ||
                              node->core->self.now_ms < known->entry->since_ms + HEARD_MS);
    if (!sim_rule(node->sim, SIM_RULE_THAWED, is_meant || node->sim->now_ms < node->gap_end_ms + HEARD_MS))
        sim_fail(node->sim, "%s has forgotten a frozen run", node->identity->name);
}

void sim_queue_stepped(struct sim_node *node)
{
    const struct core *core = node->core;
    const struct queue *queue = &core->jobs.queue;
    size_t queued = 0;
    if (!core->self.is_ready || core->self.clock.is_over || core->jobs.count > COUNTED_JOB_MAX)
        return;
    for (size_t i = node->runner.open; i < node->runner.run_count; i++)
        if (node->runner.runs[i]->state == SIM_RUN_LIVE && node->runner.runs[i]->frozen_since_ms)
            check_frozen(node, node->runner.runs[i]);
    for (size_t i = 0; i < core->jobs.count; i++)
        queued += core->jobs.items[i]->pending.queued_count;
    bool is_idle = !queue->running_count && queue->waiting_count + queue->frozen_count &&
                   queue->look_ms > core->self.now_ms && core->self.slots;
    if (!sim_rule(node->sim, SIM_RULE_QUEUED,
                  queued == queue->waiting_count + queue->shut_out.count &&
                      core->runs.count == queue->running_count + queue->frozen_count && !is_idle))
        sim_fail(node->sim, "the queue of %s has %zu waiting of %zu, %zu running and %zu frozen of %zu",
                 node->identity->name, queue->waiting_count, queued, queue->running_count,
                 queue->frozen_count, core->runs.count);
}
