#include "node/core/jobs/queue/start_forecast.h"

#include <stdlib.h>

enum {
    // Limits the cost of a forecast: the number of simulated entries multiplied by the number of distinct
    // resource demands may not exceed this.
    LANE_WORK_MAX = 16 * FORECAST_COUNT_MAX,
    FINE_FREEZE_COUNT = BOUND(1024, 2), // the simulation becomes coarser after this many preemptions
};

struct sim {
    struct queue queue;
    uint64_t now_ms;
    const struct queue_entry *left; // the last entry that ended or was frozen
    size_t freeze_count;
    bool is_guess; // all further predictions are guesses
};

static void add(struct sim *sim, struct forecast *forecast, const struct queue_entry *entry)
{
    struct forecast_item *item = &forecast->items[forecast->count++];
    struct queue_entry *copy = queue_add_like(&sim->queue, entry);
    uint64_t ran_ms = queue_entry_spent_ms(entry, QUEUE_RUNNING, sim->now_ms);
    // Cast away const, because the caller stores its predictions in the real entry.
    item->entry = (struct queue_entry *)(uintptr_t)entry;
    item->is_guess = entry->params.is_guess || ran_ms > entry->params.length_ms;
    copy->params.length_ms = ran_ms + queue_entry_left_ms(entry, sim->now_ms);
    copy->owner = item;
}

// Notes which entry the resumed or started `entry` had to wait for. An extra turn does not end that wait.
static void note_behind(const struct sim *sim, const struct queue_entry *entry)
{
    struct forecast_item *item = entry->owner;
    const struct forecast_item *oldest = sim->queue.running[0]->owner;
    if (item->entry->state == QUEUE_RUNNING || item->has_resumed)
        return;
    item->has_resumed = !entry->extra_end_ms;
    if (!entry->extra_end_ms)
        item->behind = sim->left;
    else if (oldest != item)
        item->behind = oldest->entry;
}

static void make_moves(struct sim *sim)
{
    struct queue_entry *entry;
    const struct queue_entry *extra = sim->queue.extra.entry;
    for (enum queue_move move; (move = queue_next(&sim->queue, sim->now_ms, &entry));
         extra = sim->queue.extra.entry) {
        struct forecast_item *item = entry->owner;
        if (move == QUEUE_START)
            item->start_ms = sim->now_ms;
        if (move != QUEUE_FREEZE) {
            note_behind(sim, entry);
            continue;
        }
        if (entry != extra)
            sim->left = item->entry;
        if (++sim->freeze_count % FINE_FREEZE_COUNT == 0) {
            sim->queue.choice.span_ms *= sim->queue.choice.discipline->rotates ? 2 : 1;
            sim->queue.extra.not_before_ms = UINT64_MAX;
            sim->is_guess = true;
        }
    }
}

static void end_runs(struct sim *sim)
{
    for (size_t i = sim->queue.running_count; i-- > 0;) {
        struct queue_entry *entry = sim->queue.running[i];
        struct forecast_item *item = entry->owner;
        if (queue_entry_left_ms(entry, sim->now_ms))
            continue;
        item->end_ms = sim->now_ms;
        bool was_held_up = item->entry->state != QUEUE_RUNNING || entry->frozen_ms > item->entry->frozen_ms;
        item->is_guess |= was_held_up && sim->is_guess;
        sim->is_guess |= item->is_guess;
        sim->left = item->entry;
        queue_remove(&sim->queue, entry);
    }
}

static uint64_t next_ms(const struct sim *sim)
{
    uint64_t next_ms = sim->queue.next_move_ms;
    for (size_t i = 0; i < sim->queue.running_count; i++)
        next_ms = MIN_OF(next_ms, sim->now_ms + queue_entry_left_ms(sim->queue.running[i], sim->now_ms));
    return next_ms;
}

void forecast_init(struct forecast *forecast, const struct queue *queue, uint64_t now_ms)
{
    size_t in_line = queue->waiting_count + queue->frozen_count;
    size_t count =
        MIN_OF(in_line, MIN_OF((size_t)FORECAST_COUNT_MAX, LANE_WORK_MAX / (queue->lane_count + 1)));
    struct sim sim = {.now_ms = now_ms};
    const struct queue_entry *entry = NULL;
    *forecast =
        (struct forecast){.items = base_alloc(queue->running_count + count + 1, sizeof *forecast->items)};
    queue_init_like(&sim.queue, queue);
    for (size_t i = 0; i < queue->running_count; i++)
        add(&sim, forecast, queue->running[i]);
    for (size_t i = 0; i < count; i++)
        add(&sim, forecast, entry = queue_find_after(queue, entry));
    // If the simulation omits some waiting entries and the discipline preempts, the omitted entries would
    // delay the simulated ones. All predicted times are then marked as guesses.
    sim.is_guess = count < in_line && queue->choice.discipline->preempts_default;
    for (make_moves(&sim); sim.queue.running_count; make_moves(&sim)) {
        sim.now_ms = next_ms(&sim);
        end_runs(&sim);
    }
    queue_deinit(&sim.queue);
}

void forecast_deinit(struct forecast *forecast)
{
    free(forecast->items);
    *forecast = (struct forecast){0};
}
