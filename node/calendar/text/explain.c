#include "node/calendar/text/explain.h"

#include "node/calendar/instant.h"
#include "node/calendar/text/phrase.h"

enum {
    LISTED_MAX = 6, // up to this many times of day are listed individually
    HOUR_COUNT = 24,
};

static const uint64_t all_minutes = (1ULL << 60) - 1;
static const uint64_t all_hours = (1ULL << HOUR_COUNT) - 1;

// The bit sets of the three time-of-day fields.
struct times {
    uint64_t seconds;
    uint64_t minutes;
    uint64_t hours;
};

static int32_t count_of(uint64_t bits)
{
    return __builtin_popcountll(bits);
}

static int32_t lowest(uint64_t bits)
{
    return __builtin_ctzll(bits);
}

static bool is_whole_minutes(const struct times *times) // true if only second 0 matches
{
    return times->seconds == 1;
}

// Returns true if the minutes or seconds in `bits` are evenly spaced, including the gap from the last one to
// the first one of the next cycle of 60.
static bool find_even(uint64_t bits, struct phrase_steps *ret)
{
    struct phrase_steps steps;
    if (!phrase_find_steps(bits, &steps) || steps.step == 0 || 60 % steps.step != 0)
        return false;
    if (steps.first >= steps.step || steps.last + steps.step < 60)
        return false;
    *ret = steps;
    return true;
}

// Appends a step, such as "every 15 minutes" or "every 10 seconds from second 5 on".
static void add_even(struct phrase *phrase, const struct phrase_steps *steps, const char *unit)
{
    if (steps->step == 1)
        phrase_add(phrase, "every %s", unit);
    else
        phrase_add(phrase, "every %d %ss", (int)steps->step, unit);
    if (steps->first)
        phrase_add(phrase, " from %s %d on", unit, (int)steps->first);
}

static void add_listed(struct phrase *phrase, const struct times *times)
{
    size_t index = 0,
           count = (size_t)(count_of(times->hours) * count_of(times->minutes) * count_of(times->seconds));
    phrase_add(phrase, "at ");
    for (uint64_t hours = times->hours; hours; hours &= hours - 1)
        for (uint64_t minutes = times->minutes; minutes; minutes &= minutes - 1)
            for (uint64_t seconds = times->seconds; seconds; seconds &= seconds - 1) {
                phrase_add(phrase, "%s%02d:%02d", phrase_separator(index++, count), lowest(hours),
                           lowest(minutes));
                if (!is_whole_minutes(times))
                    phrase_add(phrase, ":%02d", lowest(seconds));
            }
}

// Returns true if the hours form one consecutive range, possibly across midnight.
static bool find_hours(uint64_t hours, int32_t *ret_first, int32_t *ret_last)
{
    uint64_t doubled = hours | hours << HOUR_COUNT;
    int32_t count = count_of(hours), first = 0;
    while (first < HOUR_COUNT && (doubled >> first & ((1ULL << count) - 1)) != (1ULL << count) - 1)
        first++;
    if (first == HOUR_COUNT || count == HOUR_COUNT)
        return false;
    *ret_first = first;
    *ret_last = (first + count - 1) % HOUR_COUNT;
    return true;
}

static void add_window(struct phrase *phrase, int32_t first_hour, int32_t last_hour, uint64_t minutes)
{
    phrase_add(phrase, " from %02d:%02d to %02d:%02d", (int)first_hour, lowest(minutes), (int)last_hour,
               63 - __builtin_clzll(minutes));
}

// Appends a set of values, such as "minute 5" or "minutes 0, 7, 14 ... 56".
static void add_set(struct phrase *phrase, const char *unit, uint64_t bits)
{
    phrase_add(phrase, "%s%s ", unit, count_of(bits) > 1 ? "s" : "");
    phrase_add_values(phrase, bits, NULL);
}

// Appends the hours after a phrase such as "at minute 5".
static void add_hours(struct phrase *phrase, uint64_t hours)
{
    if (hours == all_hours) {
        phrase_add(phrase, " of every hour");
    } else {
        phrase_add(phrase, " of ");
        add_set(phrase, "hour", hours);
    }
}

// Describes times of day that have non-zero seconds and are too many to list.
static void add_seconds(struct phrase *phrase, const struct times *times)
{
    struct phrase_steps steps;
    bool is_even = find_even(times->seconds, &steps);
    if (is_even) {
        add_even(phrase, &steps, "second");
    } else {
        phrase_add(phrase, "at ");
        add_set(phrase, "second", times->seconds);
    }
    if (times->minutes == all_minutes) {
        if (!is_even || times->hours != all_hours)
            phrase_add(phrase, " of every minute");
        if (times->hours != all_hours)
            add_hours(phrase, times->hours);
        return;
    }
    phrase_add(phrase, " in ");
    add_set(phrase, "minute", times->minutes);
    add_hours(phrase, times->hours);
}

static void add_every_hour(struct phrase *phrase, uint64_t minutes)
{
    struct phrase_steps steps;
    if (find_even(minutes, &steps)) {
        add_even(phrase, &steps, "minute");
    } else if (minutes == 1) {
        phrase_add(phrase, "every hour, on the hour");
    } else {
        phrase_add(phrase, "at ");
        add_set(phrase, "minute", minutes);
        phrase_add(phrase, " of every hour");
    }
}

static void add_some_hours(struct phrase *phrase, const struct times *times)
{
    struct phrase_steps minutes, hours;
    int32_t first, last;
    bool is_run = find_hours(times->hours, &first, &last);
    bool is_even = find_even(times->minutes, &minutes), is_one = count_of(times->minutes) == 1;
    if (is_run && is_even && minutes.step > 1) {
        phrase_add(phrase, "every %d minutes", (int)minutes.step);
        add_window(phrase, first, last, times->minutes);
    } else if (is_run && (is_one || is_even)) {
        phrase_add(phrase, "%s", is_one ? "every hour" : "every minute");
        add_window(phrase, first, last, times->minutes);
    } else if (is_one && phrase_find_steps(times->hours, &hours)) {
        phrase_add(phrase, "every %d hours", (int)hours.step);
        add_window(phrase, hours.first, hours.last, times->minutes);
    } else {
        phrase_add(phrase, "%s", times->minutes == all_minutes ? "every minute" : "at ");
        if (times->minutes != all_minutes)
            add_set(phrase, "minute", times->minutes);
        add_hours(phrase, times->hours);
    }
}

// Describes the times of day. Returns the suffix (" every day" or "") that the caller should append if the
// expression matches every day.
static const char *add_times(struct phrase *phrase, const struct times *times)
{
    int32_t count = count_of(times->hours) * count_of(times->minutes) * count_of(times->seconds);
    if (times->hours != all_hours && count <= LISTED_MAX) {
        add_listed(phrase, times);
        return " every day";
    }
    if (!is_whole_minutes(times))
        add_seconds(phrase, times);
    else if (times->hours == all_hours)
        add_every_hour(phrase, times->minutes);
    else
        add_some_hours(phrase, times);
    return times->hours == all_hours ? "" : " every day";
}

// --- days: "on the last Friday of the month" ---

enum {
    ALL_WEEKDAYS = 0x7f,
    WORKDAYS = 0x3e,
    WEEKEND = 0x41,
    ALL_MONTHS = 0x1ffe,
};

static const uint32_t all_days = 0xfffffffe;

static const char *const weekday_names[] = {"Sunday",   "Monday", "Tuesday", "Wednesday",
                                            "Thursday", "Friday", "Saturday"};
static const char *const weekday_plurals[] = {"Mondays", "Tuesdays",  "Wednesdays", "Thursdays",
                                              "Fridays", "Saturdays", "Sundays"};
static const char *const month_names[] = {"",        "January",  "February", "March",  "April",
                                          "May",     "June",     "July",     "August", "September",
                                          "October", "November", "December"};
static const char *const ordinals[] = {"first", "second", "third", "fourth", "fifth"};

// State for writing a list such as "on A, on B and on C". A first pass only counts the items.
struct parts {
    struct phrase *phrase; // NULL during the counting pass
    size_t index;
    size_t count;
};

// Starts the next list item. Returns false during the counting pass, when nothing is written.
static bool begin_part(struct parts *parts)
{
    size_t index = parts->index++;
    if (!parts->phrase)
        return false;
    phrase_add(parts->phrase, "%s", phrase_separator(index, parts->count));
    return true;
}

static const char *ordinal_ending(int number)
{
    bool is_teen = number / 10 == 1;
    return is_teen            ? "th"
           : number % 10 == 1 ? "st"
           : number % 10 == 2 ? "nd"
           : number % 10 == 3 ? "rd"
                              : "th";
}

static void add_from_end(struct parts *parts, uint32_t bits, bool is_workday)
{
    for (; bits; bits &= bits - 1) {
        int before = __builtin_ctz(bits);
        if (!begin_part(parts))
            continue;
        if (before == 0)
            phrase_add(parts->phrase, "on the last %s", is_workday ? "workday" : "day");
        else
            phrase_add(parts->phrase, "on the %s%d%s day before the last",
                       is_workday ? "workday nearest to the " : "", before, ordinal_ending(before));
    }
}

static void add_days(struct parts *parts, const struct cron_days *days)
{
    if (days->days && begin_part(parts)) {
        phrase_add(parts->phrase, "on day%s ", days->days & (days->days - 1) ? "s" : "");
        phrase_add_values(parts->phrase, days->days, NULL);
    }
    for (uint32_t bits = days->workdays; bits; bits &= bits - 1)
        if (begin_part(parts))
            phrase_add(parts->phrase, "on the workday nearest to day %d", __builtin_ctz(bits));
    add_from_end(parts, days->from_end, false);
    add_from_end(parts, days->workdays_from_end, true);
}

static void add_plain_weekdays(struct phrase *phrase, uint32_t weekdays, bool is_alone)
{
    if (weekdays == WORKDAYS) {
        phrase_add(phrase, "on weekdays");
    } else if (weekdays == WEEKEND) {
        phrase_add(phrase, "on weekends");
    } else if (is_alone && !(weekdays & (weekdays - 1))) {
        phrase_add(phrase, "every %s", weekday_names[__builtin_ctz(weekdays)]);
    } else {
        // Weekdays are listed from Monday, so Sunday comes last.
        uint64_t from_monday = (weekdays >> 1) | (weekdays & 1) << 6;
        phrase_add(phrase, "on ");
        phrase_add_values(phrase, from_monday, weekday_plurals);
    }
}

static void add_weekdays(struct parts *parts, const struct cron_days *days, bool is_alone)
{
    if (days->weekdays && begin_part(parts))
        add_plain_weekdays(parts->phrase, days->weekdays, is_alone);
    for (size_t i = 0; i < CRON_DAYS_NTH_MAX; i++)
        for (uint32_t bits = days->nth_weekdays[i]; bits; bits &= bits - 1)
            if (begin_part(parts))
                phrase_add(parts->phrase, "on the %s %s", ordinals[i], weekday_names[__builtin_ctz(bits)]);
    for (uint32_t bits = days->last_weekdays; bits; bits &= bits - 1)
        if (begin_part(parts))
            phrase_add(parts->phrase, "on the last %s", weekday_names[__builtin_ctz(bits)]);
}

static void write_days(struct phrase *phrase, const struct cron_days *days)
{
    struct parts parts = {NULL, 0, 0};
    add_days(&parts, days);
    parts = (struct parts){phrase, 0, parts.index};
    add_days(&parts, days);
}

static void write_weekdays(struct phrase *phrase, const struct cron_days *days, bool is_alone)
{
    struct parts parts = {NULL, 0, 0};
    add_weekdays(&parts, days, is_alone);
    parts = (struct parts){phrase, 0, parts.index};
    add_weekdays(&parts, days, is_alone && parts.count == 1);
}

static bool has_counted(const struct cron_days *days)
{
    uint32_t bits = days->last_weekdays;
    for (size_t i = 0; i < CRON_DAYS_NTH_MAX; i++)
        bits |= days->nth_weekdays[i];
    return bits != 0;
}

static void write_months(struct phrase *phrase, const struct cron_days *days, bool is_of_month)
{
    if (days->months == ALL_MONTHS) {
        phrase_add(phrase, "%s", is_of_month ? " of the month" : "");
        return;
    }
    phrase_add(phrase, "%s", is_of_month ? " of " : " in ");
    phrase_add_values(phrase, days->months, month_names);
}

// Describes the day and month fields of a cron expression, with a leading space. If every day matches,
// appends the text in `all` instead.
static void add_day_fields(const struct cron_days *days, const char *all, struct phrase *phrase)
{
    bool left_all = days->days == all_days, right_all = days->weekdays == ALL_WEEKDAYS;
    bool is_either = cron_days_is_either(days);
    if ((left_all && right_all) || (is_either && (left_all || right_all))) {
        phrase_add(phrase, "%s", all);
        write_months(phrase, days, false);
        return;
    }
    phrase_add(phrase, " ");
    if (left_all) {
        write_weekdays(phrase, days, true);
        write_months(phrase, days, has_counted(days));
    } else if (right_all) {
        write_days(phrase, days);
        write_months(phrase, days, true);
    } else if (!is_either) {
        write_days(phrase, days);
        write_months(phrase, days, true);
        phrase_add(phrase, ", but only ");
        write_weekdays(phrase, days, false);
        if (!days->needs_both)
            phrase_add(phrase, " (both day fields must match, because one has a *)");
    } else {
        write_days(phrase, days);
        phrase_add(phrase, " or ");
        write_weekdays(phrase, days, false);
        write_months(phrase, days, false);
        phrase_add(phrase, " (both day fields are set: either may match)");
    }
}

// --- public functions ---

static void add_zone(struct phrase *phrase, const char *zone_name)
{
    if (zone_name)
        phrase_add(phrase, ", %s", zone_name);
}

void explain_cron(const struct cron *cron, const char *zone_name, char *out)
{
    const struct times times = {cron->seconds, cron->minutes, cron->hours};
    struct phrase phrase;
    phrase_init(&phrase, out, EXPLAIN_TEXT_SIZE);
    add_day_fields(&cron->days, add_times(&phrase, &times), &phrase);
    if (cron->is_hashed)
        phrase_add(&phrase, " (%c: chosen by the job's name)", cron->has_tilde ? '~' : 'H');
    add_zone(&phrase, zone_name);
}

const char *explain_day_fields_warning(const struct cron *cron)
{
    const struct cron_days *days = &cron->days;
    if (cron_days_is_either(days) || days->needs_both || days->days == all_days ||
        days->weekdays == ALL_WEEKDAYS)
        return NULL;
    return "both the day of month and the day of week must match, because one has a * (as in Vixie cron; "
           "most cron libraries accept either). To run on either, replace the * with a range, as in 1-31/5 "
           "or 0-6/2";
}

void explain_every(const struct every *every, char *out)
{
    struct phrase phrase;
    phrase_init(&phrase, out, EXPLAIN_TEXT_SIZE);
    phrase_add(&phrase, "every ");
    phrase_add_duration(&phrase, (uint64_t)every->period_ms);
}

void explain_at(const struct at *at, const struct zone *zone, const char *zone_name, char *out)
{
    char first[INSTANT_TEXT_SIZE], last[INSTANT_TEXT_SIZE];
    struct phrase phrase;
    phrase_init(&phrase, out, EXPLAIN_TEXT_SIZE);
    instant_print_local(at->instants_ms[0], zone, first);
    instant_print_local(at->instants_ms[at->count - 1], zone, last);
    if (at->count == 1)
        phrase_add(&phrase, "once, at %s", first);
    else if (at->count == 2)
        phrase_add(&phrase, "twice, at %s and %s", first, last);
    else
        phrase_add(&phrase, "%zu times, from %s to %s", at->count, first, last);
    add_zone(&phrase, zone_name);
}
