#include "node/cli/output/local_time.h"

#include <string.h>

#include "node/calendar/calendar_arithmetic.h"
#include "node/calendar/text/wall_time.h"

static struct print_text print_near(const struct zone *zone, int64_t at_ms, int64_t now_ms, bool is_exact)
{
    char text[WALL_TIME_TEXT_SIZE] = "-";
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

struct reason_text local_time_reason_brief(const struct zone *zone, const char *packed, int64_t now_ms)
{
    return reason_text_brief(packed,
                             &(struct reason_clock){add_short_time, &(struct reader_clock){zone, now_ms}});
}

bool local_time_same_day(const struct zone *zone, int64_t a_ms, int64_t b_ms)
{
    return wall_time_of(zone, a_ms).day == wall_time_of(zone, b_ms).day;
}
