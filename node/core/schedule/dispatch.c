#include "node/core/schedule/dispatch.h"

#include "node/core/job/jobs.h"
#include "node/core/job/story.h"
#include "node/core/membership/fleet.h"
#include "node/core/queue/forecast.h"
#include "node/core/run/runs.h"
#include "node/core/schedule/schedule.h"
#include "node/core/self/self.h"

#include <string.h>

void dispatch_begin(struct schedule *schedule, const char *discipline)
{
    struct discipline_choice choice;
    queue_init(&schedule->jobs->queue, &schedule->self->capacity);
    schedule->dispatch.has_own_discipline = discipline && !discipline_parse(discipline, &choice);
    if (schedule->dispatch.has_own_discipline)
        queue_set_discipline(&schedule->jobs->queue, &choice, schedule->self->now_ms);
}

// A discipline that only a later version has leaves the one before it in force.
static struct discipline_choice read_setting(const struct authority_log *log)
{
    struct discipline_choice choice;
    for (size_t i = log->chain_count; i-- > 0;) {
        const struct authority_entry *entry = &log->chain[i]->entry;
        if (entry->change == AUTHORITY_SETTING && strcmp(entry->setting.key, DISCIPLINE_SETTING) == 0 &&
            !discipline_parse(entry->setting.value, &choice))
            return choice;
    }
    return discipline_default();
}

static void follow_setting(struct schedule *schedule)
{
    const struct authority_log *log = &schedule->self->authority;
    struct queue *queue = &schedule->jobs->queue;
    char text[DISCIPLINE_TEXT_ROOM];
    if (schedule->dispatch.has_own_discipline || schedule->dispatch.entry_count == log->entry_count)
        return;
    schedule->dispatch.entry_count = log->entry_count;
    const struct discipline_choice choice = read_setting(log);
    if (choice.discipline == queue->choice.discipline && choice.span_ms == queue->choice.span_ms)
        return;
    queue_set_discipline(queue, &choice, schedule->self->now_ms);
    discipline_print(&choice, text);
    story_add(schedule->self, NULL, NULL, REASON_LOG_DISCIPLINE_CHANGED, text);
}

static void start(struct schedule *schedule, struct queue_entry *entry)
{
    struct run *run = schedule_start(schedule, entry->owner, entry);
    if (!run)
        return;
    run->entry = entry;
    entry->owner = run;
    if (entry->waited_ms)
        run->behind = schedule->runs->left;
}

// The runner is told what the moves come to. When slices end together, all but one of those that give way
// have their next turn in the same instant.
static void tell_runner(struct runs *runs, bool of_frozen)
{
    for (size_t i = 0; i < runs->count; i++) {
        struct run *run = runs->items[i];
        if ((run->entry->state == QUEUE_FROZEN) != of_frozen || run->is_frozen == of_frozen)
            continue;
        run->is_frozen = of_frozen;
        runs_signal(runs, run, of_frozen ? FRAME_STOP : FRAME_CONTINUE);
    }
}

// False: there are more to be made.
static bool make_moves(struct schedule *schedule)
{
    bool has_frozen = false, has_thawed = false;
    struct queue_entry *entry;
    int count = 0;
    for (enum queue_move move; count < DISPATCH_STEP_COUNT &&
                               (move = queue_next(&schedule->jobs->queue, schedule->self->now_ms, &entry));
         count++) {
        if (move == QUEUE_START && has_frozen) // room first
            tell_runner(schedule->runs, true);
        if (move == QUEUE_START)
            start(schedule, entry);
        if (move == QUEUE_FREEZE)
            schedule->runs->left = runs_name_of(entry->owner);
        has_frozen = move == QUEUE_FREEZE || (has_frozen && move != QUEUE_START);
        has_thawed |= move == QUEUE_THAW;
    }
    if (has_frozen)
        tell_runner(schedule->runs, true);
    if (has_thawed)
        tell_runner(schedule->runs, false);
    return count < DISPATCH_STEP_COUNT;
}

// The first prediction for each is kept, to be held against what happened.
static void predict(struct schedule *schedule)
{
    const struct queue *queue = &schedule->jobs->queue;
    struct dispatch *dispatch = &schedule->dispatch;
    struct forecast forecast;
    dispatch->has_newcomers &= queue->waiting_count > 0;
    if (!dispatch->has_newcomers || schedule->self->now_ms < dispatch->forecast_ms)
        return;
    forecast_init(&forecast, queue, schedule->self->now_ms);
    for (size_t i = 0; i < forecast.count; i++) {
        const struct forecast_item *item = &forecast.items[i];
        if (item->entry->state != QUEUE_WAITING || item->entry->predicted_start_ms)
            continue;
        item->entry->predicted_start_ms = item->start_ms;
        item->entry->predicted_end_ms = item->end_ms;
    }
    dispatch->has_newcomers =
        forecast.count < queue->running_count + queue->frozen_count + queue->waiting_count;
    dispatch->forecast_ms = schedule->self->now_ms + DISPATCH_FORECAST_MS + forecast.count;
    forecast_deinit(&forecast);
}

void dispatch_run(struct schedule *schedule)
{
    follow_setting(schedule);
    if (make_moves(schedule))
        predict(schedule);
    fleet_set_free_slots(schedule->fleet, queue_count_room(&schedule->jobs->queue, &(struct resources){0}));
}

// Under srtf shorter runs could keep a long one frozen for ever, with all that it holds.
void dispatch_keep_house(struct schedule *schedule)
{
    for (size_t i = 0; schedule->jobs->queue.frozen_count && i < schedule->runs->count; i++) {
        struct queue_entry *entry = schedule->runs->items[i]->entry;
        if (entry->state == QUEUE_FROZEN && !entry->is_hurried &&
            schedule->self->now_ms - entry->since_ms >= DISPATCH_FROZEN_MS_MAX)
            queue_hurry(&schedule->jobs->queue, entry);
    }
}
