#include "node/calendar/calendar_trigger.h"

#include <stdlib.h>

#include "node/calendar/at.h"
#include "node/calendar/calendar_arithmetic.h"
#include "node/calendar/every_interval.h"
#include "node/calendar/text/explain.h"
#include "proto/base/limits.h"

struct trigger {
    enum trigger_kind kind;
    struct trigger_rules rules;
    int32_t advance_ms; // see trigger_set_advance()
    const struct zone *zone;
    union {
        struct cron cron;
        struct every every;
        struct at at;
    };
};

static bool compile(const struct trigger_source *source, struct trigger *trigger,
                    struct trigger_error *ret_error)
{
    switch (source->kind) {
    case TRIGGER_CRON:
        return cron_parse(source->expression ? source->expression : "",
                          source->job_name ? source->job_name : "", &trigger->cron, ret_error);
    case TRIGGER_EVERY:
        return every_init(source->period_ms, source->anchor_ms, &trigger->every, ret_error);
    case TRIGGER_AT:
        return at_init(source->instants_ms, source->instant_count, &trigger->at, ret_error);
    }
    return false;
}

int trigger_compile(const struct trigger_source *source, const struct zone *zone, struct trigger_rules rules,
                    struct trigger **ret, struct trigger_error *ret_error)
{
    if (source->kind < TRIGGER_CRON || source->kind > TRIGGER_AT) {
        (void)trigger_error_set(ret_error, 0, "trigger kind %u is not supported by this version",
                                (unsigned)source->kind);
        return TRIGGER_UNKNOWN_KIND;
    }
    struct trigger compiled = {.kind = source->kind, .rules = rules, .zone = zone};
    if (!compile(source, &compiled, ret_error))
        return TRIGGER_REFUSED;
    *ret = base_copy(&compiled, sizeof compiled);
    return 0;
}

void trigger_free(struct trigger *trigger)
{
    if (trigger && trigger->kind == TRIGGER_AT)
        at_deinit(&trigger->at);
    free(trigger);
}

bool trigger_is_cron(const struct trigger *trigger)
{
    return trigger->kind == TRIGGER_CRON;
}

void trigger_set_advance(struct trigger *trigger, int64_t advance_ms)
{
    trigger->advance_ms = (int32_t)advance_ms;
}

int64_t trigger_advance_ms(const struct trigger *trigger)
{
    return trigger->advance_ms;
}

// Returns the instant that `at_ms` stands for by the rules of the trigger's zone.
static int64_t in_zone_ms(const struct trigger *trigger, int64_t at_ms)
{
    return at_ms < LIMIT_WALL_MS_MAX
               ? MIN_OF(MAX_OF(MAX_OF(at_ms, -1) + trigger->advance_ms, -1), LIMIT_WALL_MS_MAX)
               : at_ms;
}

bool trigger_next(const struct trigger *trigger, int64_t after_ms, int64_t *ret_due_ms)
{
    switch (trigger->kind) {
    case TRIGGER_CRON:
        if (!cron_next(&trigger->cron, trigger->zone, trigger->rules, in_zone_ms(trigger, after_ms),
                       ret_due_ms))
            return false;
        *ret_due_ms -= trigger->advance_ms;
        return true;
    case TRIGGER_EVERY:
        return every_next(&trigger->every, after_ms, ret_due_ms);
    case TRIGGER_AT:
        return at_next(&trigger->at, after_ms, ret_due_ms);
    }
    return false;
}

bool trigger_is_due(const struct trigger *trigger, int64_t due_ms)
{
    int64_t next_ms;
    return due_ms >= 0 && trigger_next(trigger, due_ms - 1, &next_ms) && next_ms == due_ms;
}

int64_t trigger_period_ms(const struct trigger *trigger, int64_t around_ms)
{
    int64_t first_ms, second_ms;
    int64_t before_ms = MAX_OF(around_ms, 0) - 1;
    if (!trigger_next(trigger, before_ms, &first_ms) || !trigger_next(trigger, first_ms, &second_ms))
        return LIMIT_PERIOD_MS_MAX;
    return MIN_OF(second_ms - first_ms, LIMIT_PERIOD_MS_MAX);
}

static uint64_t count_between(const struct trigger *trigger, int64_t after_ms, int64_t until_ms)
{
    switch (trigger->kind) {
    case TRIGGER_CRON:
        return cron_count(&trigger->cron, trigger->zone, trigger->rules, in_zone_ms(trigger, after_ms),
                          in_zone_ms(trigger, until_ms));
    case TRIGGER_EVERY:
        return every_count(&trigger->every, after_ms, until_ms);
    case TRIGGER_AT:
        return at_count(&trigger->at, after_ms, until_ms);
    }
    return 0;
}

uint64_t trigger_count_between(const struct trigger *trigger, int64_t after_ms, int64_t until_ms,
                               uint64_t max, int64_t *ret_last_ms)
{
    int64_t low_ms = MAX_OF(after_ms, -1), high_ms = MIN_OF(until_ms, LIMIT_WALL_MS_MAX);
    if (low_ms >= high_ms)
        return 0;
    uint64_t count = MIN_OF(count_between(trigger, low_ms, high_ms), max);
    if (!count)
        return 0;
    // Find the last of the counted due times by binary search; it is the `rank`-th in (low_ms, high_ms]. Each
    // round counts only half of what is left, so all rounds together pass over the span once.
    for (uint64_t rank = count; high_ms - low_ms > 1;) {
        const int64_t middle_ms = low_ms + (high_ms - low_ms) / 2;
        const uint64_t lower_count = count_between(trigger, low_ms, middle_ms);
        if (lower_count >= rank) {
            high_ms = middle_ms;
        } else {
            low_ms = middle_ms;
            rank -= lower_count;
        }
    }
    *ret_last_ms = high_ms;
    return count;
}

bool trigger_last(const struct trigger *trigger, int64_t after_ms, int64_t until_ms, int64_t *ret_due_ms)
{
    // Schedules can only be searched forwards, so look back over ever longer spans.
    for (int64_t span_ms = 1000; until_ms > after_ms; until_ms -= span_ms, span_ms *= 8)
        if (trigger_count_between(trigger, MAX_OF(until_ms - span_ms, after_ms), until_ms, UINT64_MAX,
                                  ret_due_ms))
            return true;
    return false;
}

int64_t trigger_local_ms(const struct trigger *trigger, int64_t due_ms)
{
    int64_t local_s;
    if (trigger->kind != TRIGGER_CRON || trigger->zone == zone_utc())
        return 0;
    due_ms = in_zone_ms(trigger, due_ms);
    if (cron_is_moved(&trigger->cron, trigger->zone, trigger->rules, due_ms, &local_s))
        return local_s * 1000;
    return due_ms + zone_offset_at(trigger->zone, due_ms / 1000).utc_offset_s * 1000LL;
}

int64_t trigger_reduce_shift_ms(const struct trigger *trigger, int64_t shift_ms)
{
    if (trigger->kind != TRIGGER_CRON || llabs(shift_ms) > LIMIT_ZONE_SHIFT_MS_MAX)
        return 0;
    if (trigger->cron.hours != (1U << 24) - 1)
        return shift_ms;
    return shift_ms % (trigger->cron.minutes == (1ULL << 60) - 1 ? 60 * 1000 : 3600 * 1000);
}

int64_t trigger_shift_ms(const struct trigger *trigger, int64_t due_ms, int64_t local_ms)
{
    int64_t own_local_ms = local_ms ? trigger_local_ms(trigger, due_ms) : 0;
    if (!own_local_ms || own_local_ms == local_ms)
        return 0;
    // jump_s is the first occurrence of the local time, or the DST jump that skips it.
    return trigger_reduce_shift_ms(trigger, zone_local_at(trigger->zone, local_ms / 1000).jump_s * 1000 -
                                                in_zone_ms(trigger, due_ms));
}

void trigger_explain(const struct trigger *trigger, const char *zone_name, char *out)
{
    switch (trigger->kind) {
    case TRIGGER_CRON:
        explain_cron(&trigger->cron, zone_name, out);
        return;
    case TRIGGER_EVERY:
        explain_every(&trigger->every, out);
        return;
    case TRIGGER_AT:
        explain_at(&trigger->at, trigger->zone, zone_name, out);
        return;
    }
}

struct dst_note trigger_dst_note(const struct trigger *trigger, int64_t due_ms)
{
    int64_t due_s = calendar_floor_divide(due_ms, 1000), local_s;
    if (trigger->kind == TRIGGER_EVERY)
        return (struct dst_note){.kind = DST_NOTE_NONE};
    if (trigger->kind == TRIGGER_CRON &&
        cron_is_moved(&trigger->cron, trigger->zone, trigger->rules, due_ms, &local_s))
        return dst_note_of_moved(trigger->zone, due_s, local_s);
    return dst_note_of_instant(trigger->zone, due_s);
}
