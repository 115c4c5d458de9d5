#include "node/cli/import/systemd/on_calendar.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "node/calendar/ascii.h"

enum {
    TEXT_SIZE_MAX = 500,
    NUMBER_MAX = 99999,
    WEEK = 7,
};

static const char INVALID[] = "not a valid systemd calendar event";

// The set of values matched by one component of a date or time.
struct part {
    int low, high;
    bool is_from_end; // days count back from the end of the month (1 = last)
    bool is_star;
    bool has[ON_CALENDAR_YEAR_MAX + 1];
};

struct event {
    struct part weekdays; // 0 is Monday
    struct part years, months, days, hours, minutes, seconds;
    bool has_fraction;
};

// ---- reading ----

static bool consume(const char **text, const char *word)
{
    bool is_there = strncasecmp(*text, word, strlen(word)) == 0;
    *text += is_there ? strlen(word) : 0;
    return is_there;
}

// Parses a number. Seconds may have a fractional part, which sets event->has_fraction.
static bool read_number(const char **text, struct event *event, const struct part *part, int *ret)
{
    if (!ascii_is_digit(**text))
        return false;
    for (*ret = 0; ascii_is_digit(**text); ++*text)
        *ret = MIN_OF(*ret * 10 + (**text - '0'), NUMBER_MAX);
    if (part == &event->seconds && **text == '.' && ascii_is_digit((*text)[1]))
        for (++*text; ascii_is_digit(**text); ++*text)
            event->has_fraction |= **text != '0';
    return true;
}

static int full_year(int year)
{
    return year < 0 || year >= 100 ? year : year < 70 ? year + 2000 : year + 1900;
}

// Adds every `step`-th value from `first` to `last` to the set. If `last` is -1, the steps continue up to the
// largest allowed value, and at least one step must fit. Returns false if the range is invalid.
static bool add_values(struct part *part, int first, int last, int step)
{
    if (first < part->low || first > part->high || (last >= 0 && last < first))
        return false;
    if (last < 0 && step && part->is_from_end) {
        for (int day = first; day >= part->low; day -= step)
            part->has[day] = true;
        return first - step >= part->low;
    }
    int end = last >= 0 ? last : step ? part->high : first;
    for (int value = first; value <= end; value += MAX_OF(step, 1)) {
        if (value > part->high)
            return false;
        part->has[value] = true;
    }
    return last >= 0 || first + step <= part->high;
}

static bool read_item(const char **text, struct event *event, struct part *part)
{
    int first, last = -1, step = 0;
    if (!read_number(text, event, part, &first) ||
        (consume(text, "..") && !read_number(text, event, part, &last)))
        return false;
    if (consume(text, "/") && (!read_number(text, event, part, &step) || step == 0))
        return false;
    // Systemd rejects a range like 5..5 in the seconds, but not in other fields
    if (part == &event->seconds && first == last && !step)
        return false;
    return part == &event->years ? add_values(part, full_year(first), full_year(last), step)
                                 : add_values(part, first, last, step);
}

static bool read_part(const char **text, struct event *event, struct part *part)
{
    part->is_star = consume(text, "*");
    if (part->is_star)
        return true;
    do {
        if (!read_item(text, event, part))
            return false;
    } while (consume(text, ","));
    return true;
}

static int read_weekday(const char **text)
{
    static const char *const NAMES[] = {"Monday", "Tuesday",  "Wednesday", "Thursday",
                                        "Friday", "Saturday", "Sunday"};
    for (int day = 0; day < WEEK; day++) {
        const char short_name[] = {NAMES[day][0], NAMES[day][1], NAMES[day][2], '\0'};
        if (consume(text, NAMES[day]) || consume(text, short_name))
            return day;
    }
    return -1;
}

static bool read_weekdays(const char **text, struct part *weekdays)
{
    weekdays->is_star = false;
    do {
        int first = read_weekday(text),
            last = consume(text, "..") || consume(text, "-") ? read_weekday(text) : first;
        if (last < 0 || !add_values(weekdays, first, last, 0))
            return false;
    } while (consume(text, ",") && **text && **text != ' ');
    return !**text || **text == ' ';
}

static bool read_date(const char **text, struct event *event)
{
    size_t separators = 0;
    for (const char *c = *text; *c && *c != ' '; c++)
        separators += *c == '-' || *c == '~';
    if (separators == 0)
        return true;
    if (separators == 2 && !(read_part(text, event, &event->years) && consume(text, "-")))
        return false;
    if (!read_part(text, event, &event->months))
        return false;
    event->days.is_from_end = consume(text, "~");
    if (event->days.is_from_end)
        // February has only 28 days, so a day counted from the end of the month may be at most 28
        event->days.high = 28;
    return (event->days.is_from_end || consume(text, "-")) && read_part(text, event, &event->days) &&
           (!**text || **text == ' ');
}

static bool read_time(const char *text, struct event *event)
{
    if (!read_part(&text, event, &event->hours) || !consume(&text, ":") ||
        !read_part(&text, event, &event->minutes))
        return false;
    if (!consume(&text, ":"))
        event->seconds.has[0] = true;
    else if (!read_part(&text, event, &event->seconds))
        return false;
    return !*text;
}

static bool read_event(const char *text, struct event *event)
{
    if (ascii_is_letter(*text) && !read_weekdays(&text, &event->weekdays))
        return false;
    text += strspn(text, " ");
    if (!read_date(&text, event))
        return false;
    text += strspn(text, " ");
    return read_time(*text ? text : "0:0", event);
}

// ---- writing ----

static bool is_all(const struct part *part)
{
    int value = part->low;
    while (value <= part->high && part->has[value])
        value++;
    return part->is_star || (value > part->high && !part->is_from_end);
}

static int next_value(const struct part *part, int after)
{
    while (++after <= part->high && !part->has[after])
        ;
    return after;
}

static void add_value(struct buffer *out, const struct part *part, int value)
{
    static const char *const WEEKDAYS[] = {"MON", "TUE", "WED", "THU", "FRI", "SAT", "SUN"};
    if (part->high == WEEK - 1)
        buffer_add_text(out, WEEKDAYS[value]);
    else if (part->is_from_end)
        buffer_add_format(out, value == 1 ? "L" : "L-%d", value - 1);
    else
        buffer_add_format(out, "%d", value);
}

// Appends a cron range for the evenly spaced values that start at `first`, if a range is shorter than listing
// them. Otherwise appends only `first`. Returns the last value written.
static int add_range(struct buffer *out, const struct part *part, int first)
{
    int step = next_value(part, first) - first, last = first;
    while (last + step <= part->high && next_value(part, last) == last + step)
        last += step;
    add_value(out, part, first);
    if (part->is_from_end || last - first < (step == 1 ? 2 : 3 * step) ||
        (step > 1 && part->high == WEEK - 1))
        return first;
    buffer_add_text(out, "-");
    add_value(out, part, last);
    if (step > 1)
        buffer_add_format(out, "/%d", step);
    return last;
}

static void add_part(struct buffer *out, const struct part *part, const char *suffix)
{
    if (is_all(part))
        buffer_add_text(out, "*");
    for (int value = next_value(part, part->low - 1); !is_all(part) && value <= part->high;) {
        value = next_value(part, add_range(out, part, value));
        buffer_add_text(out, value <= part->high ? "," : "");
    }
    buffer_add_text(out, suffix);
}

static void write_event(const struct event *event, struct on_calendar *calendar)
{
    CLEANUP(buffer_deinit) struct buffer out = {0};
    if (!event->seconds.has[0] || next_value(&event->seconds, 0) <= event->seconds.high)
        add_part(&out, &event->seconds, " ");
    add_part(&out, &event->minutes, " ");
    add_part(&out, &event->hours, " ");
    add_part(&out, &event->days, " ");
    add_part(&out, &event->months, is_all(&event->days) || is_all(&event->weekdays) ? " " : " +");
    add_part(&out, &event->weekdays, "");
    snprintf(calendar->expression, sizeof calendar->expression, "%.*s", (int)out.size,
             (const char *)out.data);
    calendar->has_years = !is_all(&event->years);
    memcpy(calendar->years, event->years.has, sizeof calendar->years);
}

// ---- complete events ----

static const char *expand_shorthand(const char *text)
{
    static const char *const WORDS[][2] = {
        {"minutely", "*:*"},       {"hourly", "*:0"},          {"daily", "0:0"},
        {"weekly", "Mon"},         {"monthly", "*-1"},         {"quarterly", "1,4,7,10-1"},
        {"semiannually", "1,7-1"}, {"semi-annually", "1,7-1"}, {"biannually", "1,7-1"},
        {"bi-annually", "1,7-1"},  {"yearly", "1-1"},          {"annually", "1-1"},
        {"anually", "1-1"},
    };
    for (size_t i = 0; i < COUNT_OF(WORDS); i++)
        if (strcasecmp(text, WORDS[i][0]) == 0)
            return WORDS[i][1];
    return text;
}

// Moves a trailing time zone from `text` to calendar->zone. Any word after the first that starts with a
// letter must be a zone.
static void cut_zone(char *text, struct on_calendar *calendar)
{
    char *blank = strrchr(text, ' ');
    if (!blank || !ascii_is_letter(blank[1]))
        return;
    snprintf(calendar->zone, sizeof calendar->zone, "%s",
             strcasecmp(blank + 1, "UTC") == 0 ? "UTC" : blank + 1);
    *blank = '\0';
}

static const char *read_instant(const char *digits, struct on_calendar *calendar)
{
    size_t size = strspn(digits, "0123456789");
    if (size == 0 || size > 10 || digits[size])
        return INVALID;
    calendar->at_ms = strtoll(digits, NULL, 10) * 1000;
    return NULL;
}

const char *on_calendar_read(const char *text, struct on_calendar *ret)
{
    char copy[TEXT_SIZE_MAX + 1];
    struct event event = {
        .weekdays = {.high = WEEK - 1, .is_star = true},
        .years = {.low = ON_CALENDAR_YEAR_MIN, .high = ON_CALENDAR_YEAR_MAX, .is_star = true},
        .months = {.low = 1, .high = 12, .is_star = true},
        .days = {.low = 1, .high = 31, .is_star = true},
        .hours = {.high = 23},
        .minutes = {.high = 59},
        .seconds = {.high = 59}};
    *ret = (struct on_calendar){0};
    if (strlen(text) > TEXT_SIZE_MAX)
        return "it is too long";
    snprintf(copy, sizeof copy, "%s", text);
    cut_zone(copy, ret);
    if (copy[0] == '@')
        return read_instant(copy + 1, ret);
    bool is_read = copy[0] && read_event(expand_shorthand(copy), &event);
    if (event.has_fraction)
        return "fractional seconds are not supported";
    if (!is_read)
        return INVALID;
    write_event(&event, ret);
    return NULL;
}
