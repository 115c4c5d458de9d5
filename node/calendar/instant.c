#include "node/calendar/instant.h"

#include <stdio.h>
#include <string.h>

#include "node/calendar/ascii.h"
#include "node/calendar/calendar_arithmetic.h"
#include "proto/base/limits.h"

#define FORM_TEXT "write 2027-03-28T01:30, with :SS and an offset (Z or +01:00) where needed"

enum {
    YEAR_MIN = 1970,
    YEAR_MAX = 2490,
};

struct parser {
    const char *text;
    size_t at;
    struct trigger_error *error;
};

static bool consume(struct parser *parser, char wanted)
{
    if (parser->text[parser->at] != wanted)
        return false;
    parser->at++;
    return true;
}

static bool expect(struct parser *parser, char wanted)
{
    if (consume(parser, wanted))
        return true;
    return trigger_error_set(parser->error, parser->at + 1, "expected '%c'; " FORM_TEXT, wanted);
}

// Reads exactly `digits` digits, whose value must be in [low, high].
static bool read_number(struct parser *parser, size_t digits, int32_t low, int32_t high, int32_t *ret)
{
    size_t start = parser->at;
    int32_t value = 0;
    for (size_t i = 0; i < digits; i++) {
        if (!ascii_is_digit(parser->text[parser->at]))
            return trigger_error_set(parser->error, parser->at + 1, "expected a digit; " FORM_TEXT);
        value = value * 10 + (parser->text[parser->at++] - '0');
    }
    if (value < low || value > high)
        return trigger_error_set(parser->error, start + 1, "%0*d is out of range; expected %0*d-%0*d",
                                 (int)digits, (int)value, (int)digits, (int)low, (int)digits, (int)high);
    *ret = value;
    return true;
}

static bool read_date(struct parser *parser, int64_t *ret_days)
{
    struct calendar_date date;
    if (!read_number(parser, 4, YEAR_MIN, YEAR_MAX, &date.year) || !expect(parser, '-') ||
        !read_number(parser, 2, 1, 12, &date.month) || !expect(parser, '-') ||
        !read_number(parser, 2, 1, calendar_month_length(date.year, date.month), &date.day))
        return false;
    *ret_days = calendar_days_of(date);
    return true;
}

// Reads one to three fractional digits as milliseconds.
static bool read_fraction(struct parser *parser, int32_t *ret_ms)
{
    int32_t ms = 0;
    size_t digits = 0;
    for (; ascii_is_digit(parser->text[parser->at]); digits++, parser->at++)
        if (digits < 3)
            ms = ms * 10 + (parser->text[parser->at] - '0');
    if (digits < 1 || digits > 3)
        return trigger_error_set(parser->error, parser->at + 1,
                                 "expected 1 to 3 digits after the decimal point (milliseconds)");
    for (; digits < 3; digits++)
        ms *= 10;
    *ret_ms = ms;
    return true;
}

static bool read_time(struct parser *parser, int64_t *ret_ms)
{
    int32_t hour, minute, second = 0, ms = 0;
    if (!read_number(parser, 2, 0, 23, &hour) || !expect(parser, ':') ||
        !read_number(parser, 2, 0, 59, &minute))
        return false;
    if (consume(parser, ':')) {
        if (strncmp(parser->text + parser->at, "60", 2) == 0)
            return trigger_error_set(parser->error, parser->at + 1,
                                     "leap seconds are not supported; use 59 for the seconds");
        if (!read_number(parser, 2, 0, 59, &second))
            return false;
        if (consume(parser, '.') && !read_fraction(parser, &ms))
            return false;
    }
    *ret_ms = (hour * 3600LL + minute * 60LL + second) * 1000 + ms;
    return true;
}

// Reads a UTC offset: Z, +hh:mm or +hh:mm:ss. Returns false on a syntax error.
static bool read_offset(struct parser *parser, int64_t *ret_ms)
{
    int32_t hours, minutes, seconds = 0;
    if (consume(parser, 'Z') || consume(parser, 'z')) {
        *ret_ms = 0;
        return true;
    }
    bool west = consume(parser, '-');
    if (!west && !consume(parser, '+'))
        return trigger_error_set(parser->error, parser->at + 1, "unexpected character; " FORM_TEXT);
    if (!read_number(parser, 2, 0, 23, &hours) || !expect(parser, ':') ||
        !read_number(parser, 2, 0, 59, &minutes))
        return false;
    if (consume(parser, ':') && !read_number(parser, 2, 0, 59, &seconds))
        return false;
    int64_t offset_ms = (hours * 3600LL + minutes * 60LL + seconds) * 1000;
    *ret_ms = west ? -offset_ms : offset_ms;
    return true;
}

static struct instant instant_in_zone(int64_t local_ms, const struct zone *zone)
{
    int64_t local_s = calendar_floor_divide(local_ms, 1000);
    int64_t rest_ms = local_ms - local_s * 1000;
    struct zone_local local = zone_local_at(zone, local_s);
    struct instant instant = {.kind = local.kind, .local_s = local_s};
    instant.ms = local.kind == ZONE_GAP ? local.jump_s * 1000 : local.first_s * 1000 + rest_ms;
    instant.other_ms = local.kind == ZONE_OVERLAP ? local.second_s * 1000 + rest_ms : instant.ms;
    return instant;
}

bool instant_parse(const char *text, const struct zone *zone, struct instant *ret,
                   struct trigger_error *ret_error)
{
    struct parser parser = {text, 0, ret_error};
    int64_t days, time_ms, offset_ms;
    if (!read_date(&parser, &days))
        return false;
    if (!consume(&parser, 'T') && !consume(&parser, 't') && !consume(&parser, ' '))
        return trigger_error_set(ret_error, parser.at + 1, "expected a time of day; " FORM_TEXT);
    if (!read_time(&parser, &time_ms))
        return false;
    int64_t local_ms = days * CALENDAR_DAY_S * 1000 + time_ms;
    struct instant instant = {.kind = ZONE_UNIQUE, .local_s = calendar_floor_divide(local_ms, 1000)};
    if (text[parser.at]) {
        if (!read_offset(&parser, &offset_ms))
            return false;
        instant.ms = instant.other_ms = local_ms - offset_ms;
    } else {
        instant = instant_in_zone(local_ms, zone);
    }
    if (text[parser.at])
        return trigger_error_set(ret_error, parser.at + 1, "unexpected text at the end; " FORM_TEXT);
    if (instant.ms < 0 || instant.other_ms > LIMIT_WALL_MS_MAX)
        return trigger_error_set(ret_error, 1, "outside the years %d-%d in UTC", YEAR_MIN, YEAR_MAX);
    *ret = instant;
    return true;
}

void instant_print_local(int64_t ms, const struct zone *zone, char *out)
{
    int64_t clamped_ms = instant_printable_ms(ms);
    int32_t offset_s = zone_offset_at(zone, calendar_floor_divide(clamped_ms, 1000)).utc_offset_s;
    size_t size = instant_print_wall(clamped_ms + offset_s * 1000LL, out);
    int32_t east_s = offset_s < 0 ? -offset_s : offset_s;
    int seconds = east_s % 60;
    size += (size_t)snprintf(out + size, INSTANT_TEXT_SIZE - size, "%c%02d:%02d", offset_s < 0 ? '-' : '+',
                             east_s / 3600, east_s / 60 % 60);
    if (seconds)
        (void)snprintf(out + size, INSTANT_TEXT_SIZE - size, ":%02d", seconds);
}
