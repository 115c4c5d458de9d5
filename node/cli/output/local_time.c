#include "node/cli/output/local_time.h"

#include <string.h>

#include "node/core/calendar/calendar.h"
#include "node/core/calendar/instant.h"
#include "node/core/calendar/trigger_error.h"

struct wall {
    struct calendar_date date;
    const char *weekday;
    int64_t day;
    int hour, minute, second, millisecond;
};

static struct wall wall_of(const struct zone *zone, int64_t at_ms)
{
    static const char *const WEEKDAYS[] = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
    int64_t unix_s = calendar_floor_divide(at_ms, 1000);
    int64_t local_s = unix_s + zone_offset_at(zone, unix_s).utc_offset_s;
    int64_t day = calendar_floor_divide(local_s, CALENDAR_DAY_S);
    int second = (int)(local_s - day * CALENDAR_DAY_S);
    return (struct wall){
        .date = calendar_date_of(day),
        .weekday = WEEKDAYS[calendar_weekday_of(day)],
        .day = day,
        .hour = second / 3600,
        .minute = second / 60 % 60,
        .second = second % 60,
        .millisecond = (int)calendar_floor_modulo(at_ms, 1000),
    };
}

static struct print_text print_near(const struct zone *zone, int64_t at_ms, int64_t now_ms, bool is_exact)
{
    struct wall wall = wall_of(zone, at_ms);
    struct print_text date = {""}, seconds = {""};
    int64_t distance = wall.day - wall_of(zone, now_ms).day;
    if (at_ms == 0)
        return print_format("-");
    if (distance < -6 || distance > 6)
        date = print_format("%04d-%02d-%02d ", (int)wall.date.year, (int)wall.date.month, (int)wall.date.day);
    if (wall.second || is_exact)
        seconds = print_format(":%02d", wall.second);
    return print_format("%s %s%02d:%02d%s", wall.weekday, date.text, wall.hour, wall.minute, seconds.text);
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
    struct wall wall = wall_of(zone, at_ms);
    struct zone_offset offset = zone_offset_at(zone, calendar_floor_divide(at_ms, 1000));
    return print_format("%s %04d-%02d-%02d %02d:%02d:%02d %s", wall.weekday, (int)wall.date.year,
                        (int)wall.date.month, (int)wall.date.day, wall.hour, wall.minute, wall.second,
                        offset.abbreviation);
}

struct print_text local_time_of_day(const struct zone *zone, int64_t at_ms)
{
    struct wall wall = wall_of(zone, at_ms);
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

bool local_time_same_day(const struct zone *zone, int64_t a_ms, int64_t b_ms)
{
    return wall_of(zone, a_ms).day == wall_of(zone, b_ms).day;
}
