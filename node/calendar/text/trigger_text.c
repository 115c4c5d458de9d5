#include "node/calendar/text/trigger_text.h"

#include "node/calendar/instant.h"
#include "node/calendar/text/phrase.h"

#include <string.h>

static void add_after(struct phrase *phrase, const struct definition_trigger *trigger)
{
    static const char *const OUTCOMES[] = {"", " (if not ok)", " (any outcome)"};
    phrase_add(phrase, "after ");
    for (size_t i = 0; i < trigger->job_count; i++)
        phrase_add(phrase, "%s%s",
                   i == 0         ? ""
                   : trigger->all ? " and "
                                  : " or ",
                   name_short_job(trigger->jobs[i]));
    phrase_add(phrase, "%s", OUTCOMES[trigger->outcome]);
}

static void add_member(struct phrase *phrase, const struct definition_trigger *trigger)
{
    const char *before = "member ";
    for (size_t i = 0; i < DEFINITION_MEMBER_CHANGE_COUNT; i++)
        if (trigger->changes >> i & 1) {
            phrase_add(phrase, "%s%s", before, definition_member_changes[i]);
            before = " or ";
        }
    before = " of ";
    if (trigger->node[0]) {
        phrase_add(phrase, "%s%s", before, trigger->node);
        before = ", ";
    }
    for (size_t i = 0; i < trigger->where.count; i++, before = ", ")
        phrase_add(phrase, "%s%s=%s", before, trigger->where.items[i].key, trigger->where.items[i].value);
}

static void add_file(struct phrase *phrase, const struct definition_trigger *trigger)
{
    size_t size = strlen(trigger->path);
    bool has_slash = size && trigger->path[size - 1] == '/';
    phrase_add(phrase, "file %s%s%s", trigger->path, trigger->name && !has_slash ? "/" : "",
               trigger->name ? trigger->name : "");
}

void trigger_text_print(const struct definition_trigger *trigger, char *out)
{
    char duration[DURATION_TEXT_SIZE], instant[INSTANT_TEXT_SIZE];
    struct phrase phrase;
    phrase_init(&phrase, out, TRIGGER_TEXT_SIZE);
    switch (trigger->kind) {
    case DEFINITION_NONE:
        break;
    case DEFINITION_CRON:
        phrase_add(&phrase, "cron %s", trigger->expression);
        break;
    case DEFINITION_EVERY:
        duration_print(trigger->period_ms, duration);
        if (trigger->restarts)
            phrase_add(&phrase, "restart always");
        else
            phrase_add(&phrase, "every %s%s", duration, trigger->from_end ? " from the end" : "");
        break;
    case DEFINITION_AT:
        instant_print(trigger->instant_count ? trigger->instants_ms[0] : 0, instant);
        phrase_add(&phrase, "at %s%s", instant, trigger->instant_count > 1 ? " ..." : "");
        break;
    case DEFINITION_EVENT:
        phrase_add(&phrase, "event %s", name_short_job(trigger->name));
        break;
    case DEFINITION_AFTER:
        add_after(&phrase, trigger);
        break;
    case DEFINITION_ENSURE:
        phrase_add(&phrase, "ensure");
        break;
    case DEFINITION_BOOT:
        duration_print(trigger->delay_ms, duration);
        phrase_add(&phrase, trigger->delay_ms ? "boot + %s" : "boot", duration);
        break;
    case DEFINITION_MEMBER:
        add_member(&phrase, trigger);
        break;
    case DEFINITION_FILE:
        add_file(&phrase, trigger);
        break;
    case DEFINITION_STREAM:
        phrase_add(&phrase, "stream");
        break;
    case DEFINITION_ALERT:
        phrase_add(&phrase, "alert");
        break;
    }
    // Truncation may have cut a character in half. Remove any invalid text at the end, because messages
    // accept only valid labels.
    name_trim(out);
}
