#include "node/core/queue/forecast.h"

#include <stdlib.h>

enum {
    LANE_LOOK_COUNT = 16 * FORECAST_COUNT_MAX, // entries times lanes
    FINE_FREEZE_COUNT = 1024,                  // after so many the slices are made twice as long
};

struct play {
    struct queue queue;
    uint64_t now_ms;
    const struct queue_entry *left; // the last to make room
    size_t freeze_count;
    bool is_guess; // from here on
};

static void add(struct play *play, struct forecast *forecast, const struct queue_entry *entry)
{
    struct forecast_item *item = &forecast->items[forecast->count++];
    struct queue_entry *copy = queue_add_like(&play->queue, entry);
    uint64_t ran_ms = queue_entry_spent_ms(entry, QUEUE_RUNNING, play->now_ms);
    item->entry = (struct queue_entry *)(uintptr_t)entry; // for whoever has the queue to change
    item->is_guess = entry->wish.is_guess || ran_ms > entry->wish.length_ms;
    copy->wish.length_ms = ran_ms + queue_entry_left_ms(entry, play->now_ms);
    copy->owner = item;
}

static void make_moves(struct play *play)
{
    struct queue_entry *entry;
    for (enum queue_move move; (move = queue_next(&play->queue, play->now_ms, &entry));) {
        struct forecast_item *item = entry->owner;
        if (move == QUEUE_START)
            item->start_ms = play->now_ms;
        bool is_next_turn = item->entry->state != QUEUE_RUNNING && entry->ran_ms == item->entry->ran_ms;
        if (move != QUEUE_FREEZE && is_next_turn)
            item->behind = play->left;
        if (move != QUEUE_FREEZE)
            continue;
        play->left = item->entry;
        if (++play->freeze_count % FINE_FREEZE_COUNT == 0) {
            play->queue.choice.span_ms *= 2;
            play->is_guess = true;
        }
    }
}

static void end_runs(struct play *play)
{
    for (size_t i = play->queue.running_count; i-- > 0;) {
        struct queue_entry *entry = play->queue.running[i];
        struct forecast_item *item = entry->owner;
        if (queue_entry_left_ms(entry, play->now_ms))
            continue;
        item->end_ms = play->now_ms;
        bool was_held_up = item->entry->state != QUEUE_RUNNING || entry->frozen_ms > item->entry->frozen_ms;
        item->is_guess |= was_held_up && play->is_guess;
        play->is_guess |= item->is_guess;
        play->left = item->entry;
        queue_remove(&play->queue, entry);
    }
}

static uint64_t next_ms(const struct play *play)
{
    uint64_t next_ms = play->queue.look_ms;
    for (size_t i = 0; i < play->queue.running_count; i++)
        next_ms = MIN_OF(next_ms, play->now_ms + queue_entry_left_ms(play->queue.running[i], play->now_ms));
    return next_ms;
}

void forecast_init(struct forecast *forecast, const struct queue *queue, uint64_t now_ms)
{
    size_t in_line = queue->waiting_count + queue->frozen_count;
    size_t count =
        MIN_OF(in_line, MIN_OF((size_t)FORECAST_COUNT_MAX, LANE_LOOK_COUNT / (queue->lane_count + 1)));
    struct play play = {.now_ms = now_ms};
    const struct queue_entry *entry = NULL;
    *forecast =
        (struct forecast){.items = base_alloc(queue->running_count + count + 1, sizeof *forecast->items)};
    queue_init_like(&play.queue, queue);
    for (size_t i = 0; i < queue->running_count; i++)
        add(&play, forecast, queue->running[i]);
    for (size_t i = 0; i < count; i++)
        add(&play, forecast, entry = queue_find_after(queue, entry));
    play.is_guess = count < in_line && queue->choice.discipline->freezes_unasked; // the others have turns too
    for (make_moves(&play); play.queue.running_count; make_moves(&play)) {
        play.now_ms = next_ms(&play);
        end_runs(&play);
    }
    queue_deinit(&play.queue);
}

void forecast_deinit(struct forecast *forecast)
{
    free(forecast->items);
    *forecast = (struct forecast){0};
}
