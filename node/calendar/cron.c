#include "node/calendar/cron.h"

#include "node/calendar/calendar_arithmetic.h"
#include "proto/base/limits.h"

enum {
    YEAR_MAX = 2500, // later than LIMIT_WALL_MS_MAX
    HOUR_S = 3600,
    MINUTE_S = 60,
};

// State of a search for the times at which a cron expression fires in a time zone. The search looks
// separately at each period between two changes of the UTC offset. The last match is cached (no local time in
// [from_s, found_s) matches), because most periods would otherwise find the same match again.
struct walk {
    const struct cron *cron;
    struct trigger_rules rules;
    int64_t from_s;
    int64_t found_s;
};

static uint64_t bits_below(uint64_t bits, int64_t value)
{
    return bits & ((1ULL << value) - 1);
}

static int64_t bits_count(uint64_t bits)
{
    return __builtin_popcountll(bits);
}

static int64_t lowest_bit(uint64_t bits)
{
    return __builtin_ctzll(bits);
}

// A calendar month; `first` is the day number of its first day.
struct month {
    int64_t first;
    int32_t year;
    int32_t month;
};

static int32_t month_length(const struct month *month)
{
    return calendar_month_length(month->year, month->month);
}

// Returns the matching days of the month as bits 1-31.
static uint64_t month_days(const struct cron *cron, const struct month *month)
{
    if (!(cron->days.months >> month->month & 1))
        return 0;
    return cron_days_of_month(&cron->days, month_length(month), calendar_weekday_of(month->first));
}

// Advances to the next month that matches the month field.
static void month_advance(const struct cron *cron, struct month *month)
{
    uint32_t months = cron->days.months;
    uint32_t later = months >> month->month >> 1;
    month->year += !later;
    month->month = later ? month->month + 1 + __builtin_ctz(later) : __builtin_ctz(months);
    month->first = calendar_days_of((struct calendar_date){month->year, month->month, 1});
}

// Finds the first matching second of the day at or after `second`. Returns false if there is none.
static bool next_of_day(const struct cron *cron, int64_t second, int64_t *ret)
{
    int64_t hour = second / HOUR_S, minute = second / MINUTE_S % 60;
    uint64_t hours = cron->hours >> hour << hour;
    if (hours >> hour & 1) {
        uint64_t minutes = cron->minutes >> minute << minute;
        uint64_t seconds = cron->seconds >> second % 60 << second % 60;
        if ((minutes >> minute & 1) && seconds) {
            *ret = second - second % 60 + lowest_bit(seconds);
            return true;
        }
        minutes = minutes >> minute >> 1 << minute << 1;
        if (minutes) {
            *ret = hour * HOUR_S + lowest_bit(minutes) * MINUTE_S + lowest_bit(cron->seconds);
            return true;
        }
        hours ^= 1ULL << hour;
    }
    if (!hours)
        return false;
    *ret = lowest_bit(hours) * HOUR_S + lowest_bit(cron->minutes) * MINUTE_S + lowest_bit(cron->seconds);
    return true;
}

// Finds the first matching local time at or after `local_s`. Returns false if there is none up to YEAR_MAX.
// The longest search is 40 years (29 February on a given weekday), which takes 40 steps.
static bool next_local(const struct cron *cron, int64_t local_s, int64_t *ret)
{
    int64_t day = calendar_floor_divide(local_s, CALENDAR_DAY_S);
    int64_t second = local_s - day * CALENDAR_DAY_S;
    struct calendar_date date = calendar_date_of(day);
    struct month month = {day - date.day + 1, date.year, date.month};
    uint64_t days = month_days(cron, &month) >> date.day << date.day;
    if ((days >> date.day & 1) && next_of_day(cron, second, &second)) {
        *ret = day * CALENDAR_DAY_S + second;
        return true;
    }
    days = days >> date.day >> 1 << date.day << 1;
    while (!days && month.year <= YEAR_MAX) {
        month_advance(cron, &month);
        days = month_days(cron, &month);
    }
    if (!days || !next_of_day(cron, 0, &second))
        return false;
    *ret = (month.first + lowest_bit(days) - 1) * CALENDAR_DAY_S + second;
    return true;
}

static bool next_match(struct walk *walk, int64_t local_s, int64_t *ret)
{
    if (local_s < walk->from_s || local_s > walk->found_s) {
        if (!next_local(walk->cron, local_s, &walk->found_s))
            return false;
        walk->from_s = local_s;
    }
    *ret = walk->found_s;
    return true;
}

// Returns true if `period` begins with a DST jump that skips a local time matching the expression, so that
// the job fires at the moment of the jump instead.
static bool gap_fires(struct walk *walk, const struct zone_period *period)
{
    int64_t local_s;
    if (walk->cron->is_real_time || walk->rules.skip_in_gap || period->before_s >= period->utc_offset_s)
        return false;
    return next_match(walk, period->start_s + period->before_s, &local_s) &&
           local_s < period->start_s + period->utc_offset_s;
}

// Returns the local time at which a search from the instant `at_s` should start. If the clock was just set
// back, this skips the repeated local times at which the job must not fire a second time.
static int64_t first_local(const struct walk *walk, const struct zone_period *period, int64_t at_s)
{
    int64_t local_s = at_s + period->utc_offset_s;
    if (!walk->cron->is_real_time && !walk->rules.twice_in_overlap)
        local_s = MAX_OF(local_s, period->start_s + period->before_s);
    return local_s;
}

static bool next_in_period(struct walk *walk, const struct zone_period *period, int64_t at_s, int64_t *ret)
{
    int64_t local_s;
    if (at_s == period->start_s && gap_fires(walk, period)) {
        *ret = at_s;
        return true;
    }
    if (!next_match(walk, first_local(walk, period, at_s), &local_s))
        return false;
    if (local_s - period->utc_offset_s >= period->end_s)
        return false;
    *ret = local_s - period->utc_offset_s;
    return true;
}

// Returns the first whole second after `after_ms`, clamped to the supported range.
static int64_t second_after(int64_t after_ms)
{
    int64_t bounded_ms = MAX_OF(MIN_OF(after_ms, LIMIT_WALL_MS_MAX), -1);
    return calendar_floor_divide(bounded_ms, 1000) + 1;
}

bool cron_next(const struct cron *cron, const struct zone *zone, struct trigger_rules rules, int64_t after_ms,
               int64_t *ret_due_ms)
{
    struct walk walk = {cron, rules, 1, 0};
    int64_t at_s = second_after(after_ms);
    int64_t match_s, due_s;
    struct zone_period period = zone_period_at(zone, at_s);
    while (at_s <= LIMIT_WALL_MS_MAX / 1000) {
        // Skip ahead to shortly before the next matching local time. The job cannot be due earlier, because a
        // UTC offset is at most ZONE_OFFSET_S_MAX. For 29 February this skips years of DST changes.
        if (!next_match(&walk, at_s - ZONE_OFFSET_S_MAX, &match_s))
            return false;
        at_s = MAX_OF(at_s, match_s - ZONE_OFFSET_S_MAX);
        period = zone_period_forward(zone, &period, at_s);
        if (next_in_period(&walk, &period, at_s, &due_s)) {
            if (due_s > LIMIT_WALL_MS_MAX / 1000)
                return false;
            *ret_due_ms = due_s * 1000;
            return true;
        }
        at_s = period.end_s;
    }
    return false;
}

bool cron_is_moved(const struct cron *cron, const struct zone *zone, struct trigger_rules rules,
                   int64_t due_ms, int64_t *ret_local_s)
{
    struct walk walk = {cron, rules, 1, 0};
    int64_t due_s = calendar_floor_divide(due_ms, 1000), wall_s, local_s;
    struct zone_period period = zone_period_at(zone, due_s);
    if (period.start_s != due_s || !gap_fires(&walk, &period))
        return false;
    wall_s = due_s + period.utc_offset_s;
    if (next_local(cron, wall_s, &local_s) && local_s == wall_s)
        return false;
    return next_local(cron, due_s + period.before_s, ret_local_s);
}

// Returns the number of matching seconds of a day before `second` (0-86400).
static int64_t count_of_day(const struct cron *cron, int64_t second)
{
    int64_t hour = second / HOUR_S, minute = second / MINUTE_S % 60;
    int64_t per_minute = bits_count(cron->seconds);
    int64_t per_hour = bits_count(cron->minutes) * per_minute;
    int64_t count = bits_count(bits_below(cron->hours, hour)) * per_hour;
    if (cron->hours >> hour & 1) {
        count += bits_count(bits_below(cron->minutes, minute)) * per_minute;
        if (cron->minutes >> minute & 1)
            count += bits_count(bits_below(cron->seconds, second % 60));
    }
    return count;
}

// Returns the number of matching local times in [from_s, to_s).
static int64_t count_local(const struct cron *cron, int64_t from_s, int64_t to_s)
{
    if (from_s >= to_s)
        return 0;
    int64_t from = calendar_floor_divide(from_s, CALENDAR_DAY_S),
            to = calendar_floor_divide(to_s, CALENDAR_DAY_S);
    int64_t per_day = count_of_day(cron, CALENDAR_DAY_S);
    int64_t count = 0;
    struct calendar_date date = calendar_date_of(from);
    struct month month = {from - date.day + 1, date.year, date.month};
    for (; month.first <= to; month_advance(cron, &month)) {
        uint64_t days = month_days(cron, &month);
        int64_t end = month.first + month_length(&month);
        if (month.first <= from && (days >> (from - month.first + 1) & 1))
            count -= count_of_day(cron, from_s - from * CALENDAR_DAY_S);
        if (to < end && (days >> (to - month.first + 1) & 1))
            count += count_of_day(cron, to_s - to * CALENDAR_DAY_S);
        uint64_t before_from = month.first < from ? bits_below(days, from - month.first + 1) : 0;
        uint64_t before_to = to < end ? bits_below(days, to - month.first + 1) : days;
        count += bits_count(before_to & ~before_from) * per_day;
    }
    return count;
}

uint64_t cron_count(const struct cron *cron, const struct zone *zone, struct trigger_rules rules,
                    int64_t after_ms, int64_t until_ms)
{
    struct walk walk = {cron, rules, 1, 0};
    int64_t end_s = second_after(until_ms); // exclusive
    int64_t count = 0, at_s = second_after(after_ms);
    struct zone_period period = zone_period_at(zone, at_s);
    while (at_s < end_s) {
        period = zone_period_forward(zone, &period, at_s);
        int64_t stop_s = MIN_OF(end_s, period.end_s);
        int64_t local_s = first_local(&walk, &period, at_s);
        if (at_s == period.start_s && gap_fires(&walk, &period)) {
            // Count the run that DST moved to the moment of the jump. Then skip that second, so that it is
            // not counted again if it also matches the expression.
            count++;
            local_s++;
        }
        count += count_local(cron, local_s, stop_s + period.utc_offset_s);
        at_s = stop_s;
    }
    return (uint64_t)count;
}
