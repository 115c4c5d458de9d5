#include "node/calendar/posix_zone_rule.h"

#include <string.h>

#include "node/calendar/ascii.h"
#include "node/calendar/calendar_arithmetic.h"

// Returns the next character of the remaining text, or 0 at the end.
static char cursor_peek(const struct bytes *cursor)
{
    return cursor->size ? (char)cursor->data[0] : 0;
}

static bool cursor_skip(struct bytes *cursor, char wanted)
{
    if (!cursor->size || cursor_peek(cursor) != wanted)
        return false;
    cursor->data++;
    cursor->size--;
    return true;
}

static bool cursor_number(struct bytes *cursor, int32_t max, int32_t *ret)
{
    int32_t value = 0;
    if (!ascii_is_digit(cursor_peek(cursor)))
        return false;
    while (ascii_is_digit(cursor_peek(cursor))) {
        value = value * 10 + (cursor_peek(cursor) - '0');
        if (value > max)
            return false;
        (void)cursor_skip(cursor, cursor_peek(cursor));
    }
    *ret = value;
    return true;
}

// Parses a time or offset of the form [+-]h[hh][:mm[:ss]].
static bool cursor_time(struct bytes *cursor, int32_t hours_max, int32_t *ret)
{
    bool negative = cursor_skip(cursor, '-');
    int32_t hours = 0, minutes = 0, seconds = 0;
    if (!negative)
        (void)cursor_skip(cursor, '+');
    if (!cursor_number(cursor, hours_max, &hours))
        return false;
    if (cursor_skip(cursor, ':')) {
        if (!cursor_number(cursor, 59, &minutes))
            return false;
        if (cursor_skip(cursor, ':') && !cursor_number(cursor, 59, &seconds))
            return false;
    }
    int32_t time_s = hours * 3600 + minutes * 60 + seconds;
    *ret = negative ? -time_s : time_s;
    return true;
}

// Parses an abbreviation of at least three characters: letters, or also digits and signs if enclosed in < and
// >.
static bool cursor_name(struct bytes *cursor, char *ret)
{
    bool quoted = cursor_skip(cursor, '<');
    size_t size = 0;
    char name[ZONE_ABBREVIATION_SIZE] = {0};
    for (char c; (c = cursor_peek(cursor));) {
        if (!ascii_is_letter(c) && !(quoted && (ascii_is_digit(c) || c == '+' || c == '-')))
            break;
        if (size + 1 >= sizeof name)
            return false;
        name[size++] = c;
        (void)cursor_skip(cursor, c);
    }
    if (size < 3 || (quoted && !cursor_skip(cursor, '>')))
        return false;
    memcpy(ret, name, sizeof name);
    return true;
}

static bool cursor_day(struct bytes *cursor, struct zone_rule_date *date)
{
    if (cursor_skip(cursor, 'J')) {
        date->form = ZONE_RULE_JULIAN;
        return cursor_number(cursor, 365, &date->day) && date->day >= 1;
    }
    if (!cursor_skip(cursor, 'M')) {
        date->form = ZONE_RULE_ORDINAL;
        return cursor_number(cursor, 365, &date->day);
    }
    date->form = ZONE_RULE_WEEKDAY;
    return cursor_number(cursor, 12, &date->month) && date->month >= 1 && cursor_skip(cursor, '.') &&
           cursor_number(cursor, 5, &date->week) && date->week >= 1 && cursor_skip(cursor, '.') &&
           cursor_number(cursor, 6, &date->day);
}

static bool cursor_date(struct bytes *cursor, struct zone_rule_date *ret)
{
    struct zone_rule_date date = {.time_s = 2 * 3600};
    if (!cursor_skip(cursor, ',') || !cursor_day(cursor, &date))
        return false;
    if (cursor_skip(cursor, '/') && !cursor_time(cursor, 167, &date.time_s))
        return false;
    *ret = date;
    return true;
}

bool zone_rule_parse(struct bytes text, struct zone_rule *ret)
{
    struct bytes cursor = text;
    struct zone_rule rule = {0};
    int32_t west_s;
    if (!cursor_name(&cursor, rule.standard.abbreviation) || !cursor_time(&cursor, 24, &west_s))
        return false;
    rule.standard.utc_offset_s = -west_s;
    if (cursor.size) {
        rule.has_daylight = true;
        rule.daylight.is_dst = true;
        if (!cursor_name(&cursor, rule.daylight.abbreviation))
            return false;
        rule.daylight.utc_offset_s = rule.standard.utc_offset_s + 3600;
        if (cursor_peek(&cursor) != ',') {
            if (!cursor_time(&cursor, 24, &west_s))
                return false;
            rule.daylight.utc_offset_s = -west_s;
        }
        if (!cursor_date(&cursor, &rule.start) || !cursor_date(&cursor, &rule.end) || cursor.size)
            return false;
    }
    *ret = rule;
    return true;
}

static int64_t weekday_of_month(const struct zone_rule_date *date, int32_t year)
{
    int64_t first = calendar_days_of((struct calendar_date){year, date->month, 1});
    int32_t ahead = (date->day - calendar_weekday_of(first) + 7) % 7;
    int32_t day = ahead + 7 * (date->week - 1);
    if (day >= calendar_month_length(year, date->month))
        day -= 7;
    return first + day;
}

// Returns the local time, in seconds since 1970, of a rule's date in `year`.
static int64_t date_local_s(const struct zone_rule_date *date, int32_t year)
{
    int64_t january = calendar_days_of((struct calendar_date){year, 1, 1});
    int64_t days = january + date->day;
    if (date->form == ZONE_RULE_JULIAN)
        days += (calendar_is_leap(year) && date->day >= 60) - 1;
    else if (date->form == ZONE_RULE_WEEKDAY)
        days = weekday_of_month(date, year);
    return days * CALENDAR_DAY_S + date->time_s;
}

int64_t zone_rule_start_s(const struct zone_rule *rule, int32_t year)
{
    return date_local_s(&rule->start, year) - rule->standard.utc_offset_s;
}

int64_t zone_rule_end_s(const struct zone_rule *rule, int32_t year)
{
    return date_local_s(&rule->end, year) - rule->daylight.utc_offset_s;
}
