#include "node/calendar/join_window.h"

#include "node/calendar/instant.h"

bool window_is_set(const struct definition_trigger *trigger)
{
    return trigger->kind == DEFINITION_AFTER &&
           (trigger->expression || trigger->period_ms || trigger->instant_count);
}

int window_compile(const struct definition *definition, const struct definition_trigger *trigger,
                   const struct zone *zone, struct trigger **ret, struct trigger_error *ret_error)
{
    char job[NAME_JOB_SIZE];
    name_join_job(definition->namespace_name, definition->name, job);
    const struct trigger_source source = {.kind = trigger->expression  ? TRIGGER_CRON
                                                  : trigger->period_ms ? TRIGGER_EVERY
                                                                       : TRIGGER_AT,
                                          .expression = trigger->expression,
                                          .job_name = trigger->name ? trigger->name : job,
                                          .period_ms = trigger->period_ms,
                                          .anchor_ms = trigger->anchor_ms,
                                          .instants_ms = trigger->instants_ms,
                                          .instant_count = trigger->instant_count};
    return trigger_compile(&source, zone, (struct trigger_rules){0}, ret, ret_error);
}

struct window_span window_at(const struct trigger *window, int64_t at_ms)
{
    struct window_span span = {.start_ms = 1, .end_ms = INT64_MAX};
    int64_t found_ms = 0;
    if (trigger_next(window, at_ms, &found_ms))
        span.end_ms = found_ms;
    if (trigger_last(window, 0, at_ms, &found_ms))
        span.start_ms = found_ms;
    return span;
}

static void add_instant(struct buffer *out, const char *before, int64_t at_ms)
{
    char text[INSTANT_TEXT_SIZE];
    instant_print(at_ms, text);
    buffer_add_format(out, "%s%s", before, text);
}

void window_print(const struct definition_trigger *trigger, struct buffer *out)
{
    char period[DURATION_TEXT_SIZE];
    if (trigger->expression) {
        buffer_add_text(out, trigger->expression);
        if (trigger->name)
            buffer_add_format(out, " of %s", trigger->name);
    } else if (trigger->period_ms) {
        duration_print(trigger->period_ms, period);
        buffer_add_text(out, period);
        if (trigger->anchor_ms)
            add_instant(out, " from ", trigger->anchor_ms);
    } else {
        for (size_t i = 0; i < trigger->instant_count; i++)
            add_instant(out, i ? ", " : "at ", trigger->instants_ms[i]);
    }
    buffer_add_u8(out, 0);
}
