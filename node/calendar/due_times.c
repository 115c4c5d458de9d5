#include "node/calendar/due_times.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "crdt/hlc_stamp.h"
#include "node/calendar/due_state.h"
#include "proto/reason/reason.h"

// One step is about as much work as searching this span of a calendar, or as parsing this many bytes.
#define STEP_SPAN_MS (4 * 366 * 24 * 3600LL * 1000)
enum { STEP_TEXT_SIZE = 8 };

bool due_has_calendar(const struct definition_trigger *trigger)
{
    return due_needs_clock(trigger) || (trigger->kind == DEFINITION_EVERY && !trigger->from_end);
}

size_t due_count_calendars(const struct definition *definition)
{
    size_t count = 0;
    for (size_t i = 0; i < definition->trigger_count; i++)
        count += due_has_calendar(&definition->triggers[i]);
    return count;
}

size_t due_count_kind(const struct definition *definition, enum definition_trigger_kind kind)
{
    size_t count = 0;
    for (size_t i = 0; i < definition->trigger_count; i++)
        count += definition->triggers[i].kind == kind;
    return count;
}

bool due_needs_clock(const struct definition_trigger *trigger)
{
    return trigger->kind == DEFINITION_CRON || trigger->kind == DEFINITION_AT;
}

bool due_needs_zone(const struct definition *definition)
{
    bool needs = false;
    for (size_t i = 0; i < definition->trigger_count; i++)
        needs |= definition->triggers[i].kind == DEFINITION_CRON ||
                 (definition->triggers[i].kind == DEFINITION_AFTER && definition->triggers[i].expression);
    for (size_t i = 0; i < definition->blackout_count; i++)
        needs |= definition->blackouts[i].expression != NULL;
    return needs;
}

static int compile(const struct definition *definition, const struct definition_trigger *trigger,
                   const struct zone *zone, struct trigger **ret, struct trigger_error *ret_error)
{
    char job[NAME_JOB_SIZE];
    name_join_job(definition->namespace_name, definition->name, job);
    const struct trigger_source source = {.kind = (enum trigger_kind)trigger->kind,
                                          .expression = trigger->expression,
                                          .job_name = job,
                                          .period_ms = trigger->period_ms,
                                          .anchor_ms = trigger->anchor_ms,
                                          .instants_ms = trigger->instants_ms,
                                          .instant_count = trigger->instant_count};
    const struct trigger_rules rules = {.skip_in_gap = definition->gap == DEFINITION_GAP_SKIP,
                                        .twice_in_overlap = definition->overlap == DEFINITION_OVERLAP_TWICE};
    return trigger_compile(&source, zone, rules, ret, ret_error) ? DUE_REFUSED : 0;
}

static int open_blackouts(const struct definition *definition, const struct zone *zone, struct due *due,
                          struct trigger_error *ret_error)
{
    for (size_t i = 0; i < definition->blackout_count; i++) {
        const struct definition_blackout *from = &definition->blackouts[i];
        struct blackout *to = &due->blackouts[i];
        const struct definition_trigger starts = {.kind = DEFINITION_CRON, .expression = from->expression};
        struct trigger_error why;
        *to = (struct blackout){.from_ms = from->from_ms, .length_ms = (int64_t)from->length_ms};
        if (!from->expression || compile(definition, &starts, zone, &to->starts, &why) == 0)
            continue;
        (void)trigger_error_set(ret_error, 0, "blackout %zu: column %zu: %.150s", i + 1, why.column,
                                why.text);
        return DUE_REFUSED;
    }
    return 0;
}

void due_add_steps(const struct due *due, uint64_t steps)
{
    due->work->steps += steps;
    if (due->meter)
        *due->meter += steps;
}

void due_set_meter(struct due *due, uint64_t *meter)
{
    due->meter = meter;
}

void due_set_brief(struct due *due, bool is_brief)
{
    due->is_brief = is_brief;
}

uint32_t due_search_steps(const struct due *due)
{
    return due->is_brief ? due->search_steps / DUE_BRIEF_DIVISOR + 1 : due->search_steps;
}

uint64_t due_search_limit(const struct due *due)
{
    return due->work->steps + due_search_steps(due);
}

bool due_may_search(const struct due *due, uint64_t limit)
{
    return due->work->steps < limit;
}

uint64_t due_compile_steps(const struct definition *definition)
{
    size_t size = 0;
    for (size_t i = 0; i < definition->blackout_count; i++)
        if (definition->blackouts[i].expression)
            size += strlen(definition->blackouts[i].expression);
    size *= definition->trigger_count + 1; // each trigger has its own copy
    for (size_t i = 0; i < definition->trigger_count; i++)
        if (definition->triggers[i].expression)
            size += strlen(definition->triggers[i].expression);
    return (size + STEP_TEXT_SIZE - 1) / STEP_TEXT_SIZE;
}

bool due_search_trigger(const struct due *due, const struct trigger *trigger, int64_t after_ms,
                        int64_t *ret_due_ms)
{
    const bool is_found = trigger_next(trigger, after_ms, ret_due_ms);
    // A cron expression whose every match falls into a DST gap is searched up to the last supported year.
    const int64_t end_ms = is_found ? *ret_due_ms : LIMIT_WALL_MS_MAX;
    if (trigger_is_cron(trigger) && end_ms > after_ms)
        due_add_steps(due, (uint64_t)((end_ms - MAX_OF(after_ms, 0)) / STEP_SPAN_MS));
    return is_found;
}

uint64_t due_count_range(const struct due *due, int64_t after_ms, int64_t until_ms, uint64_t max)
{
    enum { PASS_COUNT = 3 }; // over the range: counting, finding the last one, listing
    const uint64_t count = trigger_count_between(due->trigger, after_ms, until_ms, max, &(int64_t){});
    const int64_t span_ms = trigger_is_cron(due->trigger) ? MAX_OF(until_ms - after_ms, 0) : 0;
    due_add_steps(due, count + PASS_COUNT * (uint64_t)(span_ms / STEP_SPAN_MS));
    return count;
}

// Returns `until_ms`, or the time at which `not_after` or `count` ends the schedule if that is earlier. Due
// times are counted only as far as they are asked for, and only once.
static int64_t clamp_to_end_ms(const struct due *due, int64_t until_ms)
{
    struct due_work *work = due->work;
    until_ms = MIN_OF(until_ms, due->last_ms);
    if (work->left_count && work->counted_ms < until_ms) {
        int64_t last_ms = until_ms;
        due_add_steps(due, (uint64_t)((until_ms - work->counted_ms) / STEP_SPAN_MS));
        work->left_count -=
            trigger_count_between(due->trigger, work->counted_ms, until_ms, work->left_count, &last_ms);
        work->counted_ms = work->left_count ? until_ms : last_ms;
    }
    return MIN_OF(until_ms, work->counted_ms);
}

static struct due *due_new(const struct definition *definition)
{
    struct due *due = base_alloc(1, sizeof *due + definition->blackout_count * sizeof due->blackouts[0]);
    due->blackout_count = definition->blackout_count;
    due->search_steps = DUE_SEARCH_STEPS / (uint32_t)MAX_OF(definition->trigger_count, 1);
    due->work = &due->own_work;
    return due;
}

static void set_bounds(const struct definition *definition, uint64_t since, struct due *due)
{
    due->after_ms = stamp_wall_ms(since);
    due->last_ms = LIMIT_WALL_MS_MAX;
    if (definition->not_before_ms)
        due->after_ms = MAX_OF(due->after_ms, definition->not_before_ms - 1);
    due->work->left_count = definition->due_count;
    due->work->counted_ms = definition->due_count ? due->after_ms : LIMIT_WALL_MS_MAX;
    if (definition->not_after_ms)
        due->last_ms = MIN_OF(due->last_ms, definition->not_after_ms);
}

int due_open(const struct definition *definition, size_t trigger, const struct zone *zone, struct due **ret,
             struct trigger_error *ret_error)
{
    assert(trigger < definition->trigger_count);
    const struct definition_trigger *source = &definition->triggers[trigger];
    if (!due_has_calendar(source))
        return DUE_NO_CALENDAR;
    struct due *due = due_new(definition);
    int outcome = compile(definition, source, zone, &due->trigger, ret_error);
    if (outcome == 0)
        outcome = open_blackouts(definition, zone, due, ret_error);
    if (outcome) {
        due_free(due);
        return outcome;
    }
    set_bounds(definition, trigger_id_at(definition, trigger).since, due);
    *ret = due;
    return 0;
}

int due_open_limits(const struct definition *definition, const struct zone *zone, struct due **ret,
                    struct trigger_error *ret_error)
{
    if (!definition->blackout_count && !definition->not_before_ms && !definition->not_after_ms)
        return DUE_NO_CALENDAR;
    struct due *due = due_new(definition);
    if (open_blackouts(definition, zone, due, ret_error)) {
        due_free(due);
        return DUE_REFUSED;
    }
    due->after_ms = definition->not_before_ms ? definition->not_before_ms - 1 : INT64_MIN;
    due->last_ms = definition->not_after_ms ? definition->not_after_ms : INT64_MAX;
    *ret = due;
    return 0;
}

const char *due_limit(const struct due *due, int64_t at_ms)
{
    int64_t end_ms;
    if (at_ms <= due->after_ms)
        return REASON_CONST(BEFORE_NOT_BEFORE);
    if (at_ms > due->last_ms)
        return REASON_CONST(AFTER_NOT_AFTER);
    return due_is_blacked_out(due, at_ms, &end_ms) ? REASON_CONST(BLACKOUT) : NULL;
}

void due_free(struct due *due)
{
    if (!due)
        return;
    for (size_t i = 0; i < due->blackout_count; i++)
        trigger_free(due->blackouts[i].starts);
    trigger_free(due->trigger);
    free(due);
}

bool due_next(const struct due *due, int64_t after_ms, int64_t *ret_due_ms)
{
    int64_t due_ms;
    bool has_one = due_search_trigger(due, due->trigger, MAX_OF(after_ms, due->after_ms), &due_ms);
    if (has_one && due_ms > due->claimed_ms && due_ms <= due->claimed_ms + due->shift_ms)
        has_one = trigger_next(due->trigger, due->claimed_ms + due->shift_ms, &due_ms);
    if (!has_one || due_ms > clamp_to_end_ms(due, due_ms))
        return false;
    *ret_due_ms = due_ms;
    return true;
}

bool due_is(const struct due *due, int64_t due_ms)
{
    return due_ms > due->after_ms && due_ms <= clamp_to_end_ms(due, due_ms) &&
           trigger_is_due(due->trigger, due_ms);
}

int64_t due_period_ms(const struct due *due, int64_t around_ms)
{
    return trigger_period_ms(due->trigger, around_ms);
}

uint64_t due_count_between(const struct due *due, int64_t after_ms, int64_t until_ms, uint64_t max,
                           int64_t *ret_last_ms)
{
    uint64_t count = 0;
    after_ms = MAX_OF(after_ms, due->after_ms);
    until_ms = clamp_to_end_ms(due, until_ms);
    if (until_ms > after_ms && trigger_is_cron(due->trigger))
        due_add_steps(due, (uint64_t)((until_ms - after_ms) / STEP_SPAN_MS));
    if (due->shift_ms > 0) { // count separately before and after the repeated local times
        count = trigger_count_between(due->trigger, after_ms, MIN_OF(until_ms, due->claimed_ms), max,
                                      ret_last_ms);
        after_ms = MAX_OF(after_ms, due->claimed_ms + due->shift_ms);
    }
    return count + trigger_count_between(due->trigger, after_ms, until_ms, max - count, ret_last_ms);
}

void due_set_claimed(struct due *due, int64_t due_ms, int64_t local_ms)
{
    due->claimed_ms = due_ms;
    due->shift_ms = (int32_t)trigger_shift_ms(due->trigger, due_ms, local_ms);
}

int64_t due_claimed_shift_ms(const struct due *due)
{
    return due->shift_ms;
}

void due_set_zone_lag(struct due *due, int64_t lag_ms)
{
    due->zone_lag_ms = (int32_t)trigger_reduce_shift_ms(due->trigger, lag_ms);
}

bool due_set_advance(struct due *due, int64_t advance_ms)
{
    advance_ms = trigger_reduce_shift_ms(due->trigger, advance_ms);
    if (advance_ms == trigger_advance_ms(due->trigger))
        return false;
    trigger_set_advance(due->trigger, advance_ms);
    for (size_t i = 0; i < due->blackout_count; i++)
        if (due->blackouts[i].starts)
            trigger_set_advance(due->blackouts[i].starts, advance_ms);
    return true;
}

int64_t due_lag_ms(const struct due *due)
{
    return MAX_OF(MAX_OF(due->zone_lag_ms, -due->shift_ms), MAX_OF(trigger_advance_ms(due->trigger), 0));
}

const struct trigger *due_trigger(const struct due *due)
{
    return due->trigger;
}

int64_t due_offset_ms(uint64_t span_ms, const char *job, const struct node_id *node)
{
    struct hasher hasher;
    uint64_t number = 0;
    hasher_start(&hasher, "katydid-offset-1");
    hasher_add_text(&hasher, job);
    hasher_add(&hasher, node, sizeof *node);
    struct hash hash = hasher_finish(&hasher);
    for (size_t i = 0; i < sizeof number; i++)
        number = number << 8 | hash.b[i];
    return (int64_t)(number % (span_ms + 1));
}

bool due_has_local_cause(const struct definition *definition)
{
    return due_count_kind(definition, DEFINITION_BOOT) || due_count_kind(definition, DEFINITION_ENSURE) ||
           due_count_kind(definition, DEFINITION_FILE) || due_count_kind(definition, DEFINITION_STREAM);
}
