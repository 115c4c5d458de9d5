#include "node/calendar/cron_days.h"

#include "node/calendar/calendar_arithmetic.h"

enum {
    FEBRUARY = 2,
    WEEK = 7,
};

static uint32_t bit(int32_t day)
{
    return 1u << day;
}

// Rotates a weekday bit set (bit 0 = Sunday) so that bit 0 stands for `weekday`.
static uint32_t rotate(uint32_t weekdays, int32_t weekday)
{
    return (weekdays << WEEK | weekdays) >> weekday & 0x7f;
}

// Returns the workday nearest to `day` within the same month.
static int32_t nearest_workday(int32_t day, int32_t length, int32_t first_weekday)
{
    int32_t weekday = (first_weekday + day - 1) % WEEK;
    if (weekday == 6)
        return day > 1 ? day - 1 : day + 2;
    if (weekday == 0)
        return day < length ? day + 1 : day - 2;
    return day;
}

static uint32_t by_day(const struct cron_days *days, int32_t length, int32_t first_weekday)
{
    uint32_t found = days->days, wanted = days->workdays;
    for (uint32_t rest = days->from_end; rest; rest &= rest - 1)
        if (__builtin_ctz(rest) < length)
            found |= bit(length - __builtin_ctz(rest));
    for (uint32_t rest = days->workdays_from_end; rest; rest &= rest - 1)
        if (__builtin_ctz(rest) < length)
            wanted |= bit(length - __builtin_ctz(rest));
    for (; wanted; wanted &= wanted - 1)
        if (__builtin_ctz(wanted) <= length)
            found |= bit(nearest_workday(__builtin_ctz(wanted), length, first_weekday));
    return found;
}

static uint32_t by_weekday(const struct cron_days *days, int32_t length, int32_t first_weekday)
{
    uint32_t week = rotate(days->weekdays, first_weekday);
    uint32_t found = week << 1 | week << 8 | week << 15 | week << 22 | week << 29;
    for (int32_t i = 0; i < CRON_DAYS_NTH_MAX; i++)
        found |= rotate(days->nth_weekdays[i], first_weekday) << (1 + WEEK * i);
    int32_t last_week = length - WEEK + 1; // day of the month on which its last seven days begin
    return found | rotate(days->last_weekdays, (first_weekday + last_week - 1) % WEEK) << last_week;
}

bool cron_days_is_either(const struct cron_days *days)
{
    return !days->days_star && !days->weekdays_star && !days->needs_both;
}

uint32_t cron_days_of_month(const struct cron_days *days, int32_t length, int32_t first_weekday)
{
    uint32_t left = by_day(days, length, first_weekday);
    uint32_t right = by_weekday(days, length, first_weekday);
    uint32_t month = (uint32_t)((2ULL << length) - 2);
    return (cron_days_is_either(days) ? left | right : left & right) & month;
}

static bool can_match_in(const struct cron_days *days, int32_t length)
{
    for (int32_t weekday = 0; weekday < WEEK; weekday++)
        if (cron_days_of_month(days, length, weekday))
            return true;
    return false;
}

// Tries every month length with every first weekday. All of these combinations really occur in the 400-year
// Gregorian cycle.
bool cron_days_can_match(const struct cron_days *days)
{
    const int32_t common_year = 2023;
    for (int32_t month = 1; month <= 12; month++)
        if ((days->months >> month & 1) && can_match_in(days, calendar_month_length(common_year, month)))
            return true;
    return (days->months >> FEBRUARY & 1) &&
           can_match_in(days, calendar_month_length(common_year + 1, FEBRUARY));
}
