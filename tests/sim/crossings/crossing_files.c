// crossing_files.c - the runner's side of the first job's file trigger (docs/design/protocol.md).
//
// Waiting changes go into a batch, unless one has not started yet. Every batch is offered once a second until
// the network process settles it. A batch belongs to the round of its newest change. All of this is durable.
#include "tests/sim/crossings/crossing_world.h"
#include "tests/sim/world/sim_host.h"

enum { OFFER_MS = 1000 };

static enum frame_batch progress_of(const struct sim_runner *runner, const struct crossing_batch *batch)
{
    enum frame_batch progress = FRAME_BATCH_WAITING;
    for (size_t i = 0; i < runner->run_count; i++) {
        const struct sim_run *run = runner->runs[i];
        if (hash_equal(&run->start.cause_record, &batch->token))
            progress = run->state >= SIM_RUN_ENDED && run->end_status != LEDGER_LOST ? FRAME_BATCH_ENDED
                                                                                     : FRAME_BATCH_STARTED;
    }
    return progress;
}

static void add_batch(struct crossing_world *world, size_t node)
{
    struct crossing_batch *batch = APPEND(world->batches, world->batch_count, world->batch_capacity);
    size_t newest = CROSSING_ROUND_COUNT - 1;
    while (!(world->changed_rounds[node] >> newest & 1))
        newest--;
    *batch = (struct crossing_batch){
        .token = {{1, (uint8_t)world->batch_count}}, .node = node, .rounds = world->changed_rounds[node]};
    world->changed_rounds[node] = 0;
    world->history.jobs[0].merged_rounds |= batch->rounds & ~(1U << newest);
    crossing_add_cause(world, &batch->token, newest);
}

static void offer_batches(struct crossing_world *world, struct sim_node *node)
{
    bool has_unstarted = false;
    if (!node->core || !sim_runner_find_definition(&node->runner, "a"))
        return;
    for (size_t i = 0; i < world->batch_count; i++) {
        const struct crossing_batch *batch = &world->batches[i];
        if (batch->node != node->index || !batch->rounds)
            continue;
        const enum frame_batch progress = progress_of(&node->runner, batch);
        has_unstarted |= progress == FRAME_BATCH_WAITING;
        sim_host_offer_files(&node->runner, "a", &batch->token, progress);
    }
    if (world->changed_rounds[node->index] && !has_unstarted)
        add_batch(world, node->index);
}

static void tick(struct sim *sim, void *context, uint64_t number)
{
    for (size_t i = 0; i < sim->node_count; i++)
        offer_batches(context, sim->nodes[i]);
    sim_after(sim, OFFER_MS, tick, context, number);
}

void crossing_change_file(struct crossing_world *world, size_t round, size_t node)
{
    world->history.jobs[0].changed_node[round] = node;
    world->changed_rounds[node] |= 1U << round;
    if (round == 0)
        tick(world->sim, world, 0);
}

void crossing_settle_files(struct crossing_world *world, const struct frame *settled)
{
    struct crossing_batch *batch = FIND_BY(world->batches, world->batch_count, token, &settled->cause);
    if (!settled->ok)
        world->changed_rounds[batch->node] |= batch->rounds;
    batch->rounds = 0;
}
