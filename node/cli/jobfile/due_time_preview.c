#include "node/cli/jobfile/due_time_preview.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crdt/hlc_stamp.h"
#include "node/calendar/instant.h"
#include "node/calendar/shorthand.h"
#include "node/cli/output/wrap.h"
#include "node/os/clock.h"

enum {
    STEPS_MAX = 20000, // limit on steps in the search for a due time outside blackouts
};

int preview_open_cron(const char *expression, const char *zone, struct preview *ret,
                      struct preview_error *ret_error)
{
    struct definition_trigger trigger = {.kind = DEFINITION_CRON, .expression = expression};
    const struct definition definition = {.triggers = &trigger, .trigger_count = 1, .zone = "local"};
    *ret = (struct preview){0};
    *ret_error = (struct preview_error){0};
    switch (shorthand_read(expression, &trigger.period_ms, &ret_error->error)) {
    case SHORTHAND_EVERY:
        trigger.kind = DEFINITION_EVERY;
        trigger.anchor_ms = clock_wall_ms() / 1000 * 1000; // count intervals from now, as a new job would
        break;
    case SHORTHAND_BOOT:
        (void)trigger_error_set(&ret_error->error, 0,
                                "@reboot runs when a machine boots, so it has no scheduled times");
        return PREVIEW_BAD_TRIGGER;
    case SHORTHAND_REFUSED:
        return PREVIEW_BAD_TRIGGER;
    default:
        break;
    }
    return preview_open_definition(&definition, zone, ret, ret_error);
}

int preview_open_definition(const struct definition *definition, const char *zone, struct preview *ret,
                            struct preview_error *ret_error)
{
    struct definition copy = *definition;
    char why[ZONE_FILE_WHY_SIZE];
    *ret = (struct preview){0};
    *ret_error = (struct preview_error){0};
    // If the job has a limit on its number of runs and is not saved yet, count the runs from now
    if (copy.due_count && !copy.since)
        copy.since = stamp_of_wall_ms(clock_wall_ms());
    if (!zone_file_open_typed(zone ? zone : definition->zone, &ret->zone, why)) {
        (void)trigger_error_set(&ret_error->error, 0, "%s", why);
        return PREVIEW_BAD_ZONE;
    }
    ret->dues = base_alloc(definition->trigger_count + 1, sizeof(struct due *));
    for (size_t i = 0; i < definition->trigger_count; i++) {
        struct due *due;
        ret_error->index = i;
        int opened = due_open(&copy, i, ret->zone.zone, &due, &ret_error->error);
        if (opened == DUE_REFUSED) {
            preview_close(ret);
            return PREVIEW_BAD_TRIGGER;
        }
        if (opened == 0)
            ret->dues[ret->due_count++] = due;
    }
    return 0;
}

void preview_close(struct preview *preview)
{
    for (size_t i = 0; i < preview->due_count; i++)
        due_free(preview->dues[i]);
    free(preview->dues);
    *preview = (struct preview){0};
}

int64_t preview_period_ms(const struct preview *preview, int64_t at_ms)
{
    int64_t period_ms = preview->due_count ? INT64_MAX : 0;
    for (size_t i = 0; i < preview->due_count; i++)
        period_ms = MIN_OF(period_ms, due_period_ms(preview->dues[i], at_ms));
    return period_ms;
}

bool preview_next(const struct preview *preview, int64_t after_ms, int64_t *ret_due_ms)
{
    bool is_found = false;
    for (size_t i = 0; i < preview->due_count; i++) {
        int64_t due_ms;
        if (!due_next(preview->dues[i], after_ms, &due_ms) || (is_found && due_ms >= *ret_due_ms))
            continue;
        *ret_due_ms = due_ms;
        is_found = true;
    }
    return is_found;
}

// Returns the end of the blackout (a period in which the job must not start) that contains at_ms, or 0 if
// there is none. Up to `max` adjoining blackouts are treated as one.
static int64_t blackout_end_ms(const struct preview *preview, int64_t at_ms, size_t max, size_t *ret_steps)
{
    int64_t end_ms = 0;
    size_t steps = 0;
    if (preview->due_count) // checking the first trigger is enough, because all have the same blackouts
        while (steps++ < max && due_is_blacked_out(preview->dues[0], end_ms ? end_ms : at_ms, &end_ms))
            ;
    *ret_steps = steps;
    return end_ms;
}

int64_t preview_blackout_end_ms(const struct preview *preview, int64_t at_ms)
{
    return preview->due_count ? due_blackout_end_ms(preview->dues[0], at_ms) : 0;
}

// Like preview_next, but skips due times in blackouts. On failure, *ret_until_ms is the time at which the
// search gave up, or INT64_MAX if no such due time exists.
static bool next_outside(const struct preview *preview, int64_t after_ms, int64_t *ret_due_ms,
                         int64_t *ret_until_ms)
{
    int64_t due_ms, end_ms;
    for (size_t steps = 0, more; steps < STEPS_MAX; steps += more) {
        *ret_until_ms = INT64_MAX;
        if (!preview_next(preview, after_ms, &due_ms))
            return false;
        end_ms = blackout_end_ms(preview, due_ms, STEPS_MAX - steps, &more);
        if (!end_ms) {
            *ret_due_ms = due_ms;
            return true;
        }
        after_ms = end_ms - 1;
    }
    *ret_until_ms = after_ms + 1;
    return false;
}

const char *preview_why_never(const struct preview *preview, const struct definition *definition,
                              int64_t now_ms, char buffer[PREVIEW_WHY_SIZE])
{
    char until[INSTANT_TEXT_SIZE];
    int64_t due_ms, until_ms;
    if (definition->not_after_ms && definition->not_after_ms <= now_ms)
        return "the `not_after` time has passed";
    // The job is for manual runs, or also has triggers without a schedule, such as events
    if (!definition->trigger_count || preview->due_count < definition->trigger_count)
        return NULL;
    if (!preview_next(preview, now_ms, &due_ms))
        return definition->not_after_ms ? "there is no due time before `not_after`"
                                        : "all of its scheduled times have passed";
    if (next_outside(preview, now_ms, &due_ms, &until_ms))
        return NULL;
    if (until_ms == INT64_MAX)
        return "every due time is in a blackout";
    instant_print(until_ms, until);
    snprintf(buffer, PREVIEW_WHY_SIZE, "every due time is in a blackout (checked until %.10s)", until);
    return buffer;
}

struct print_text preview_mark(const struct preview *preview, const struct zone *zone, int64_t due_ms,
                               int64_t now_ms)
{
    int64_t end_ms = preview_blackout_end_ms(preview, due_ms), later_ms;
    if (!end_ms)
        return (struct print_text){""};
    return print_format("(blackout until %s%s)",
                        due_is_blacked_out(preview->dues[0], end_ms, &later_ms) ? "at least " : "",
                        local_time_short(zone, end_ms, now_ms).text);
}

void preview_print(const struct preview *preview, const char *title, int64_t due_ms, int64_t now_ms)
{
    struct print_text mark = preview_mark(preview, preview->zone.zone, due_ms, now_ms);
    wrap_field(print_format("%s  ", title).text, "%s  %s%s%s",
               local_time_long(preview->zone.zone, due_ms).text, print_relative(due_ms, now_ms).text,
               mark.text[0] ? "  " : "", mark.text);
}

struct print_text preview_outside(const struct preview *preview, const struct zone *zone, int64_t last_ms)
{
    int64_t due_ms, until_ms;
    if (next_outside(preview, last_ms, &due_ms, &until_ms))
        return print_format("first outside a blackout: %s", local_time_long(zone, due_ms).text);
    if (until_ms == INT64_MAX)
        return print_format("first outside a blackout: never");
    return print_format("first outside a blackout: none found until %s",
                        local_time_long(zone, until_ms).text);
}
