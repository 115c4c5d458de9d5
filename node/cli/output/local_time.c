#include "node/cli/output/local_time.h"

#include <string.h>

#include "node/core/calendar/calendar.h"
#include "node/core/calendar/instant.h"
#include "node/core/calendar/text/wall_time.h"
#include "node/core/calendar/trigger_error.h"

static struct print_text print_near(const struct zone *zone, int64_t at_ms, int64_t now_ms, bool is_exact)
{
    char text[WALL_TIME_TEXT_ROOM] = "-";
    if (at_ms)
        wall_time_print(zone, at_ms, now_ms, is_exact, text);
    return print_format("%s", text);
}

struct print_text local_time_short(const struct zone *zone, int64_t at_ms, int64_t now_ms)
{
    return print_near(zone, at_ms, now_ms, false);
}

struct print_text local_time_exact(const struct zone *zone, int64_t at_ms, int64_t now_ms)
{
    return print_near(zone, at_ms, now_ms, true);
}

struct print_text local_time_long(const struct zone *zone, int64_t at_ms)
{
    struct wall_time wall = wall_time_of(zone, at_ms);
    struct zone_offset offset = zone_offset_at(zone, calendar_floor_divide(at_ms, 1000));
    return print_format("%s %04d-%02d-%02d %02d:%02d:%02d %s", wall.weekday, (int)wall.date.year,
                        (int)wall.date.month, (int)wall.date.day, wall.hour, wall.minute, wall.second,
                        offset.abbreviation);
}

struct print_text local_time_of_day(const struct zone *zone, int64_t at_ms)
{
    struct wall_time wall = wall_time_of(zone, at_ms);
    return print_format("%02d:%02d:%02d.%d", wall.hour, wall.minute, wall.second, wall.millisecond / 100);
}

enum { PRINTED_SIZE = sizeof "2027-03-28T01:30:00.250Z" - 1 };

static bool read_printed(const char *text, int64_t *ret_ms)
{
    struct instant instant;
    struct trigger_error ignored;
    if (strnlen(text, PRINTED_SIZE) < PRINTED_SIZE || text[PRINTED_SIZE - 1] != 'Z' || text[4] != '-' ||
        !instant_parse(print_format("%.*s", PRINTED_SIZE, text).text, zone_utc(), &instant, &ignored))
        return false;
    *ret_ms = instant.ms;
    return true;
}

char *local_time_in_text(const struct zone *zone, const char *text, int64_t now_ms)
{
    struct buffer out = {0};
    int64_t at_ms;
    while (*text) {
        if (read_printed(text, &at_ms)) {
            buffer_add_text(&out, local_time_short(zone, at_ms, now_ms).text);
            text += PRINTED_SIZE;
        } else {
            buffer_add_u8(&out, (uint8_t)*text++);
        }
    }
    buffer_add_u8(&out, 0);
    return (char *)out.data;
}

struct reader_clock {
    const struct zone *zone;
    int64_t now_ms;
};

static void add_short_time(const void *context, int64_t wall_ms, struct buffer *out)
{
    const struct reader_clock *clock = context;
    buffer_add_text(out, local_time_short(clock->zone, wall_ms, clock->now_ms).text);
}

struct reason_text local_time_reason(const struct zone *zone, const char *packed, int64_t now_ms)
{
    const struct reader_clock clock = {zone, now_ms};
    return reason_text_local(packed, &(struct reason_clock){add_short_time, &clock});
}

bool local_time_same_day(const struct zone *zone, int64_t a_ms, int64_t b_ms)
{
    return wall_time_of(zone, a_ms).day == wall_time_of(zone, b_ms).day;
}
