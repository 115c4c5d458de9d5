#include "node/cli/client/trigger_view.h"

#include <inttypes.h>
#include <string.h>

#include "node/calendar/cron.h"
#include "node/calendar/due_times.h"
#include "node/calendar/instant.h"
#include "node/calendar/join_window.h"
#include "node/calendar/text/phrase.h"
#include "proto/base/text.h"

static void add_duration(struct phrase *phrase, const char *before, uint64_t ms)
{
    if (!ms)
        return;
    phrase_add(phrase, "%s", before);
    phrase_add_duration(phrase, ms);
}

static void add_bits(struct phrase *phrase, uint32_t bits, const char *const *words, size_t count)
{
    size_t total = 0, index = 0;
    for (size_t i = 0; i < count; i++)
        total += bits >> i & 1;
    for (size_t i = 0; i < count; i++)
        if (bits >> i & 1)
            phrase_add(phrase, "%s%s", index ? (index + 1 == total ? " or " : ", ") : "", words[i]), index++;
}

static void explain_nodes(struct phrase *phrase, const struct definition_trigger *trigger)
{
    if (trigger->node[0])
        phrase_add(phrase, " %s", trigger->node);
    for (size_t i = 0; i < trigger->where.count; i++)
        phrase_add(phrase, "%s%s=%s", i ? "," : " with ", trigger->where.items[i].key,
                   trigger->where.items[i].value);
}

static void explain_event(const struct definition_trigger *trigger, struct phrase *phrase)
{
    static const char *const FROM[] = {"an operator", "a node", "an operator or a node"};
    phrase_add(phrase, "when %s", FROM[trigger->from]);
    explain_nodes(phrase, trigger);
    phrase_add(phrase, " emits the event %s", name_short_job(trigger->name));
    add_duration(phrase, ", after a quiet period of ", trigger->quiet_ms);
    add_duration(phrase, ", at most once every ", trigger->throttle_ms);
}

static void explain_window(const struct definition *definition, const struct definition_trigger *trigger,
                           const struct zone *zone, struct phrase *phrase)
{
    struct trigger *window = NULL;
    struct trigger_error error;
    char starts[EXPLAIN_TEXT_SIZE] = "";
    if (window_compile(definition, trigger, zone, &window, &error) == 0)
        trigger_explain(window, definition->zone, starts);
    trigger_free(window);
    phrase_add(phrase, ", once per window; a window starts %s", starts);
}

static void explain_after(const struct definition_trigger *trigger, struct phrase *phrase)
{
    static const char *const OUTCOMES[] = {" ok", " not ok", ""};
    phrase_add(phrase, trigger->all ? "when " : trigger->job_count > 1 ? "each time one of " : "each time ");
    for (size_t i = 0; i < trigger->job_count; i++)
        phrase_add(phrase, "%s%s", phrase_separator(i, trigger->job_count), name_short_job(trigger->jobs[i]));
    phrase_add(phrase, "%s ended%s", trigger->all ? " have all" : " has", OUTCOMES[trigger->outcome]);
    if (trigger->all && !window_is_set(trigger))
        phrase_add(phrase, ", once per run or event that they descend from");
}

static void explain_member(const struct definition_trigger *trigger, struct phrase *phrase)
{
    static const char *const CHANGES[] = {"joins", "leaves", "dies"};
    phrase_add(phrase, "when %s", trigger->node[0] ? "node" : "a node");
    explain_nodes(phrase, trigger);
    phrase_add(phrase, " ");
    add_bits(phrase, trigger->changes, CHANGES, COUNT_OF(CHANGES));
}

static void explain_alert(const struct definition_trigger *trigger, struct phrase *phrase)
{
    if (trigger->changes & DEFINITION_OF_JOBS) {
        phrase_add(phrase, "jobs");
        for (size_t i = 0; i < trigger->job_count; i++)
            phrase_add(phrase, "%s%s", i ? ", " : " ", name_short_job(trigger->jobs[i]));
        phrase_add(phrase, " that fail, are missed or are blocked");
    }
    if (trigger->changes & DEFINITION_OF_MACHINES) {
        phrase_add(phrase, "%snodes offline", trigger->changes & DEFINITION_OF_JOBS ? "; " : "");
        add_duration(phrase, " for ", trigger->delay_ms);
    }
}

static void explain_file(const struct definition_trigger *trigger, struct phrase *phrase)
{
    static const char *const CHANGES[] = {"created", "changed", "removed", "moved", "written to"};
    if (trigger->name)
        phrase_add(phrase, "when a file %s in %s is ", trigger->name, trigger->path);
    else
        phrase_add(phrase, "when %s, or a file in it, is ", trigger->path);
    add_bits(phrase, trigger->changes, CHANGES, COUNT_OF(CHANGES));
    add_duration(phrase, ", after a quiet period of ", trigger->quiet_ms);
    add_duration(phrase, ", at most once every ", trigger->throttle_ms);
}

static void explain_calendar(const struct definition *definition, size_t index, const struct zone *zone,
                             struct phrase *phrase)
{
    const struct definition_trigger *trigger = &definition->triggers[index];
    struct trigger_error error;
    struct due *due;
    if (trigger->restarts) {
        phrase_add(phrase, "now, and again whenever it ends");
    } else if (trigger->kind == DEFINITION_EVERY && trigger->from_end) {
        phrase_add_duration(phrase, trigger->period_ms);
        phrase_add(phrase, " after the end of the previous run");
    } else if (due_open(definition, index, zone, &due, &error) == 0) {
        trigger_explain(due_trigger(due), definition->zone, phrase->text);
        due_free(due);
    }
}

void trigger_view_explain(const struct definition *definition, size_t index, const struct zone *zone,
                          char *out)
{
    const struct definition_trigger *trigger = &definition->triggers[index];
    struct phrase phrase;
    phrase_init(&phrase, out, EXPLAIN_TEXT_SIZE);
    switch (trigger->kind) {
    case DEFINITION_NONE:
        break;
    case DEFINITION_CRON:
    case DEFINITION_EVERY:
    case DEFINITION_AT:
        explain_calendar(definition, index, zone, &phrase);
        return;
    case DEFINITION_EVENT:
        explain_event(trigger, &phrase);
        return;
    case DEFINITION_AFTER:
        explain_after(trigger, &phrase);
        if (window_is_set(trigger))
            explain_window(definition, trigger, zone, &phrase);
        return;
    case DEFINITION_ENSURE:
        phrase_add(&phrase, "once per version on each node, also on those that come later");
        return;
    case DEFINITION_BOOT:
        add_duration(&phrase, "", trigger->delay_ms);
        phrase_add(&phrase, trigger->delay_ms ? " after a machine it may run on has booted"
                                              : "when a machine it may run on has booted");
        return;
    case DEFINITION_MEMBER:
        explain_member(trigger, &phrase);
        return;
    case DEFINITION_ALERT:
        explain_alert(trigger, &phrase);
        return;
    case DEFINITION_STREAM:
        phrase_add(&phrase, "for each line that its stream command prints");
        add_duration(&phrase, ", after a quiet period of ", trigger->quiet_ms);
        add_duration(&phrase, ", at most once every ", trigger->throttle_ms);
        return;
    case DEFINITION_FILE:
        explain_file(trigger, &phrase);
        return;
    }
}

static void add_instant(struct phrase *phrase, const char *before, int64_t at_ms)
{
    char text[INSTANT_TEXT_SIZE];
    if (!at_ms)
        return;
    instant_print(at_ms, text);
    phrase_add(phrase, "%s%s%s", phrase->size ? "; " : "", before, text);
}

static void add_blackout(struct phrase *phrase, const struct definition *definition,
                         const struct definition_blackout *blackout)
{
    char starts[EXPLAIN_TEXT_SIZE] = "", job[NAME_JOB_SIZE];
    struct trigger_error error;
    struct cron cron;
    phrase_add(phrase, "%sskipped for ", phrase->size ? "; " : "");
    phrase_add_duration(phrase, blackout->length_ms);
    if (!blackout->expression) {
        char from[INSTANT_TEXT_SIZE];
        instant_print(blackout->from_ms, from);
        phrase_add(phrase, " from %s on", from);
        return;
    }
    name_join_job(definition->namespace_name, definition->name, job);
    if (cron_parse(blackout->expression, job, &cron, &error))
        explain_cron(&cron, definition->zone, starts);
    phrase_add(phrase, " from %s", text_starts_with(starts, "at ") ? starts + 3 : starts);
}

void trigger_view_catch_up(const struct definition *definition, int64_t period_ms, char *out)
{
    struct phrase phrase;
    phrase_init(&phrase, out, EXPLAIN_TEXT_SIZE);
    if (!period_ms)
        return;
    const int64_t window_ms = definition_catch_up_ms(definition, period_ms);
    for (size_t i = 0; i < definition->trigger_count; i++)
        if (definition->triggers[i].expires_ms && due_count_calendars(definition) == 1) {
            add_duration(&phrase, "a missed run is caught up within ", definition->triggers[i].expires_ms);
            return;
        }
    if (!window_ms)
        phrase_add(&phrase, "missed runs are not caught up");
    else if (definition->catch_up == DEFINITION_CATCH_UP_ALL)
        phrase_add(&phrase, "up to %d missed runs are caught up", DEFINITION_CATCH_UP_COUNT_MAX);
    else
        phrase_add(&phrase, "the last missed run is caught up");
    add_duration(&phrase, " within ", (uint64_t)window_ms);
}

void trigger_view_modifiers(const struct definition *definition, char *out)
{
    struct phrase phrase;
    phrase_init(&phrase, out, EXPLAIN_TEXT_SIZE);
    add_instant(&phrase, "not before ", definition->not_before_ms);
    add_instant(&phrase, "not after ", definition->not_after_ms);
    if (definition->due_count)
        phrase_add(&phrase, "%sonly the first %" PRIu64 " due time%s", phrase.size ? "; " : "",
                   definition->due_count, definition->due_count == 1 ? "" : "s");
    if (definition->jitter_ms) {
        phrase_add(&phrase, "%sstarts up to ", phrase.size ? "; " : "");
        phrase_add_duration(&phrase, definition->jitter_ms);
        phrase_add(&phrase, " late, always by the same amount");
    }
    for (size_t i = 0; i < definition->blackout_count; i++)
        add_blackout(&phrase, definition, &definition->blackouts[i]);
}
