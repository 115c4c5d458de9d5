#include "node/cli/output/typed_time_parser.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "node/calendar/calendar_arithmetic.h"
#include "node/calendar/duration.h"
#include "node/calendar/instant.h"
#include "node/calendar/text/wall_time.h"
#include "proto/base/limits.h"

bool typed_time_parse_clock(const char *text, int64_t *ret_second)
{
    unsigned hour, minute, second = 0;
    int used = 0;
    if (!isdigit((unsigned char)text[0]) || sscanf(text, "%2u:%2u%n", &hour, &minute, &used) != 2)
        return false;
    if (text[used] == ':') {
        int more = 0;
        if (sscanf(text + used, ":%2u%n", &second, &more) != 1)
            return false;
        used += more;
    }
    if (text[used] != '\0' || hour > 23 || minute > 59 || second > 59)
        return false;
    *ret_second = (int64_t)hour * 3600 + minute * 60 + second;
    return true;
}

static struct typed_time at_local(const struct typed_time_context *context, int64_t day, int64_t second)
{
    int64_t local_s = day * CALENDAR_DAY_S + second;
    struct zone_local local = zone_local_at(context->zone, local_s);
    int64_t unix_s = local.kind == ZONE_GAP ? local.jump_s : local.first_s;
    return (struct typed_time){unix_s * 1000, local.kind, local_s};
}

static int64_t today(const struct typed_time_context *context)
{
    int64_t unix_s = calendar_floor_divide(context->now_ms, 1000);
    return calendar_floor_divide(unix_s + zone_offset_at(context->zone, unix_s).utc_offset_s, CALENDAR_DAY_S);
}

// Returns the time that is `second` seconds after midnight on `day`. If that is in the past although a future
// time is wanted, or the reverse, moves it by `stride` days.
static struct typed_time nearest(const struct typed_time_context *context, int64_t day, int64_t stride,
                                 int64_t second)
{
    bool is_past = context->direction == TYPED_TIME_PAST;
    struct typed_time found = at_local(context, day, second);
    if (is_past == (found.ms <= context->now_ms))
        return found;
    return at_local(context, is_past ? day - stride : day + stride, second);
}

// Parses "02:30", "sun 02:30", "today 02:30", "yesterday 02:30" or "tomorrow 02:30". "tomorrow" alone means
// midnight at the start of that day.
static bool parse_day(const char *text, const struct typed_time_context *context, struct typed_time *ret)
{
    int64_t second = 0, day = today(context);
    size_t word = strcspn(text, " ");
    const char *clock = text + word + strspn(text + word, " ");
    if (typed_time_parse_clock(text, &second)) {
        *ret = nearest(context, day, 1, second);
        return true;
    }
    if (*clock && !typed_time_parse_clock(clock, &second))
        return false;
    int weekday = *clock ? wall_time_find_weekday(text, word) : -1;
    if (weekday >= 0) {
        int back = (calendar_weekday_of(day) - weekday + 7) % 7;
        bool is_past = context->direction == TYPED_TIME_PAST;
        *ret = nearest(context, is_past ? day - back : day + (7 - back) % 7, 7, second);
        return true;
    }
    static const struct {
        const char *name;
        int distance;
    } DAYS[] = {{"yesterday", -1}, {"today", 0}, {"tomorrow", 1}};
    for (size_t i = 0; i < COUNT_OF(DAYS); i++) {
        if (word == strlen(DAYS[i].name) && strncasecmp(text, DAYS[i].name, word) == 0) {
            *ret = at_local(context, day + DAYS[i].distance, second);
            return true;
        }
    }
    return false;
}

// Returns the abbreviation of a unit name of `size` letters ("m" for "minutes"), or NULL if it is unknown.
static const char *find_unit(const char *word, size_t size)
{
    static const char *const UNITS[][6] = {{"s", "sec", "secs", "second", "seconds"},
                                           {"m", "min", "mins", "minute", "minutes"},
                                           {"h", "hr", "hrs", "hour", "hours"},
                                           {"d", "day", "days"},
                                           {"w", "week", "weeks"},
                                           {"ms"}};
    for (size_t i = 0; i < COUNT_OF(UNITS); i++)
        for (const char *const *name = UNITS[i]; *name; name++)
            if (strlen(*name) == size && strncmp(*name, word, size) == 0)
                return UNITS[i][0];
    return NULL;
}

// Rewrites "1 hour 30 min" as "1h30m", which is never longer than the input. Returns false unless the text
// alternates numbers and units.
static bool shorten(const char *text, char out[LIMIT_TIME_TEXT_SIZE_MAX + 1])
{
    while (*text) {
        size_t digits = strspn(text, "0123456789");
        const char *word = text + digits + strspn(text + digits, " ");
        size_t letters = strspn(word, "abcdefghijklmnopqrstuvwxyz");
        const char *unit = find_unit(word, letters);
        if (!digits || !unit)
            return false;
        memcpy(out, text, digits);
        out = stpcpy(out + digits, unit);
        text = word + letters + strspn(word + letters, " ");
    }
    return true;
}

bool typed_time_parse_duration(const char *text, uint64_t *ret_ms, struct trigger_error *ret_error)
{
    char brief[LIMIT_TIME_TEXT_SIZE_MAX + 1] = "";
    bool is_shortened = strlen(text) <= LIMIT_TIME_TEXT_SIZE_MAX && shorten(text, brief);
    return duration_parse(is_shortened ? brief : text, ret_ms, ret_error);
}

// Parses a relative time: "in 5m", "5m ago", or just "5m". For the last form, `context` says whether it means
// the past or the future.
static bool parse_distance(const char *text, const struct typed_time_context *context, struct typed_time *ret)
{
    char duration[LIMIT_TIME_TEXT_SIZE_MAX + 1];
    uint64_t distance_ms;
    struct trigger_error ignored;
    size_t size = strlen(text);
    bool is_past = context->direction == TYPED_TIME_PAST;
    if (size > LIMIT_TIME_TEXT_SIZE_MAX)
        return false;
    if (strncasecmp(text, "in ", 3) == 0) {
        is_past = false;
        snprintf(duration, sizeof duration, "%s", text + 3);
    } else if (size > 4 && strcasecmp(text + size - 4, " ago") == 0) {
        is_past = true;
        snprintf(duration, sizeof duration, "%.*s", (int)size - 4, text);
    } else {
        snprintf(duration, sizeof duration, "%s", text);
    }
    if (!typed_time_parse_duration(duration, &distance_ms, &ignored))
        return false;
    *ret =
        (struct typed_time){.ms = context->now_ms + (is_past ? -(int64_t)distance_ms : (int64_t)distance_ms)};
    return ret->ms >= 0;
}

bool typed_time_parse(const char *text, const struct typed_time_context *context, struct typed_time *ret,
                      struct trigger_error *ret_error)
{
    struct instant instant;
    if (strcasecmp(text, "now") == 0) {
        *ret = (struct typed_time){.ms = context->now_ms};
        return true;
    }
    if (parse_day(text, context, ret) || parse_distance(text, context, ret))
        return true;
    if (isdigit((unsigned char)text[0])) {
        char full[LIMIT_TIME_TEXT_SIZE_MAX + 1];
        bool is_date = strlen(text) == strlen("2027-03-28");
        snprintf(full, sizeof full, "%sT00:00", text);
        if (!instant_parse(is_date ? full : text, context->zone, &instant, ret_error))
            return false;
        *ret = (struct typed_time){instant.ms, instant.kind, instant.local_s};
        return true;
    }
    return trigger_error_set(ret_error, 1,
                             "expected a time like 2027-03-28T01:30, \"sun 02:30\", \"in 5m\" or \"5m ago\"");
}

void typed_time_note(const struct typed_time *time, const struct zone *zone,
                     char ret_text[TYPED_TIME_NOTE_SIZE])
{
    struct dst_note note = {.kind = DST_NOTE_NONE};
    char text[DST_NOTE_TEXT_SIZE] = "";
    if (time->kind != ZONE_UNIQUE)
        note = dst_note_of_local(zone, time->local_s);
    dst_note_print(&note, text);
    snprintf(ret_text, TYPED_TIME_NOTE_SIZE, "%s%s", text,
             time->kind == ZONE_GAP ? "; using the time right after the jump" : "");
}
