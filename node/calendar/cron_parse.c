#include "node/calendar/cron.h"

#include <string.h>

#include "node/calendar/ascii.h"
#include "node/calendar/cron_field.h"
#include "proto/base/limits.h"

enum {
    QUOTE_SIZE_MAX = 20,
    YEAR_INDEX = CRON_FIELD_COUNT,
    SPAN_COUNT_MAX = YEAR_INDEX + 2, // one extra, to detect too many fields
};

// Splits the text at spaces and tabs. Returns the number of fields.
static size_t split(const char *text, struct cron_field_text *spans)
{
    size_t count = 0;
    size_t at = 0, size = ascii_trimmed_size(text);
    while (count < SPAN_COUNT_MAX) {
        while (ascii_is_blank(text[at]))
            at++;
        if (at >= size)
            break;
        spans[count].text = text;
        spans[count].start = at;
        while (at < size && !ascii_is_blank(text[at]))
            at++;
        spans[count++].end = at;
    }
    return count;
}

static struct cron cron_of(const struct cron_field *fields)
{
    const uint64_t every_hour = (1u << 24) - 1;
    const struct cron_field *day = &fields[CRON_FIELD_DAY], *weekday = &fields[CRON_FIELD_WEEKDAY];
    const struct cron_field *hour = &fields[CRON_FIELD_HOUR];
    struct cron cron = {
        .seconds = fields[CRON_FIELD_SECOND].values,
        .minutes = fields[CRON_FIELD_MINUTE].values,
        .hours = (uint32_t)hour->values,
        .days = {.days = (uint32_t)day->values,
                 .from_end = day->from_end,
                 .workdays = day->workdays,
                 .workdays_from_end = day->workdays_from_end,
                 .months = (uint16_t)fields[CRON_FIELD_MONTH].values,
                 .weekdays = (uint8_t)weekday->values,
                 .last_weekdays = weekday->last_weekdays,
                 .days_star = day->has_star,
                 .weekdays_star = weekday->has_star,
                 .needs_both = weekday->has_plus},
        .is_real_time = hour->has_star || hour->has_hashed_step || hour->values == every_hour,
    };
    memcpy(cron.days.nth_weekdays, weekday->nth_weekdays, sizeof cron.days.nth_weekdays);
    for (size_t i = 0; i < CRON_FIELD_COUNT; i++) {
        cron.is_hashed |= fields[i].is_hashed;
        cron.has_tilde |= fields[i].has_tilde;
    }
    return cron;
}

// Explains why an expression can never match: its months are too short for its days, or its two day fields
// never coincide.
static bool fail_never(const struct cron_days *days, size_t column, struct trigger_error *ret_error)
{
    static const uint32_t long_months = 1 << 1 | 1 << 3 | 1 << 5 | 1 << 7 | 1 << 8 | 1 << 10 | 1 << 12;
    int32_t length = days->months & long_months ? 31 : days->months == 1 << 2 ? 29 : 30;
    uint32_t numbers = days->days | days->workdays, before = days->from_end | days->workdays_from_end;
    bool is_one = __builtin_popcount(days->months) == 1;
    bool is_beyond =
        (!numbers || __builtin_ctz(numbers) > length) && (!before || __builtin_ctz(before) >= length);
    if (!is_beyond)
        return trigger_error_set(ret_error, column,
                                 "never fires: no day in the given months matches both day fields");
    if (numbers)
        return trigger_error_set(
            ret_error, column, "never fires: the given %s %s at most %d days, so there is no day %d",
            is_one ? "month" : "months", is_one ? "has" : "have", (int)length, __builtin_ctz(numbers));
    return trigger_error_set(
        ret_error, column,
        "never fires: the given %s %s at most %d days, so no day is %d days before the last",
        is_one ? "month" : "months", is_one ? "has" : "have", (int)length, __builtin_ctz(before));
}

static bool check_count(const char *text, const struct cron_field_text *spans, size_t count,
                        struct trigger_error *ret_error)
{
    bool is_over = count == SPAN_COUNT_MAX;
    if (is_over || count < CRON_FIELD_COUNT - 1)
        return trigger_error_set(ret_error, is_over ? spans[count - 1].start + 1 : strlen(text) + 1,
                                 "%s fields; expected 5 (minute, hour, day of month, month, day of week), 6 "
                                 "(with seconds first) or 7 (with * for the year last)",
                                 is_over ? "too many" : "too few");
    if (count <= YEAR_INDEX)
        return true;
    const char *year = text + spans[YEAR_INDEX].start;
    size_t size = spans[YEAR_INDEX].end - spans[YEAR_INDEX].start;
    return (size == 1 && *year == '*') ||
           trigger_error_set(ret_error, spans[YEAR_INDEX].start + 1,
                             "year: '%.*s' is not *; to limit the years, use --not-before and --not-after "
                             "(not_before: and not_after: in a job file)",
                             trigger_error_quoted(year, size, QUOTE_SIZE_MAX), year);
}

static bool parse_fields(const char *text, const char *job_name, struct cron *ret,
                         struct trigger_error *ret_error)
{
    struct cron_field_text spans[SPAN_COUNT_MAX];
    struct cron_field fields[CRON_FIELD_COUNT] = {{.values = 1}};
    size_t count = split(text, spans);
    if (!check_count(text, spans, count, ret_error))
        return false;
    size_t skipped = count < CRON_FIELD_COUNT;
    for (size_t i = skipped; i < CRON_FIELD_COUNT; i++)
        if (!cron_field_read((enum cron_field_kind)i, &spans[i - skipped], job_name, &fields[i], ret_error))
            return false;
    struct cron cron = cron_of(fields);
    if (!cron_days_can_match(&cron.days))
        return fail_never(&cron.days, spans[CRON_FIELD_DAY - skipped].start + 1, ret_error);
    *ret = cron;
    return true;
}

static bool is_word(const char *text, size_t size, const char *word)
{
    return size == strlen(word) && ascii_begins_with(text, word);
}

static bool parse_name(const char *text, size_t start, struct cron *ret, struct trigger_error *ret_error)
{
    static const char *const names[][2] = {
        {"@YEARLY", "0 0 1 1 *"},         {"@ANNUALLY", "0 0 1 1 *"},     {"@MONTHLY", "0 0 1 * *"},
        {"@WEEKLY", "0 0 * * 0"},         {"@DAILY", "0 0 * * *"},        {"@MIDNIGHT", "0 0 * * *"},
        {"@HOURLY", "0 * * * *"},         {"@EVERY_MINUTE", "* * * * *"}, {"@MINUTELY", "* * * * *"},
        {"@EVERY_SECOND", "* * * * * *"},
    };
    const char *name = text + start;
    size_t size = ascii_trimmed_size(name);
    bool is_every = ascii_begins_with(name, "@EVERY") && name[strlen("@EVERY")] != '_';
    for (size_t i = 0; i < COUNT_OF(names); i++)
        if (is_word(name, size, names[i][0]))
            return parse_fields(names[i][1], "", ret, ret_error);
    if (is_every || is_word(name, size, "@REBOOT"))
        return trigger_error_set(
            ret_error, start + 1, "'%.*s' is not a cron expression but a separate kind of trigger (%s)",
            trigger_error_quoted(name, size, QUOTE_SIZE_MAX), name, is_every ? "every" : "boot");
    return trigger_error_set(
        ret_error, start + 1,
        "'%.*s' is unknown; expected @yearly @annually @monthly @weekly @daily "
        "@midnight @hourly @every_minute, and @every DUR and @reboot as separate triggers",
        trigger_error_quoted(name, size, QUOTE_SIZE_MAX), name);
}

bool cron_parse(const char *text, const char *job_name, struct cron *ret, struct trigger_error *ret_error)
{
    if (strlen(text) > LIMIT_CRON_SIZE_MAX)
        return trigger_error_set(ret_error, LIMIT_CRON_SIZE_MAX + 1,
                                 "too long: a cron expression has at most %d characters",
                                 LIMIT_CRON_SIZE_MAX);
    size_t start = 0;
    while (ascii_is_blank(text[start]))
        start++;
    if (ascii_begins_with(text + start, "TZ=") || ascii_begins_with(text + start, "CRON_TZ="))
        return trigger_error_set(
            ret_error, start + 1,
            "a cron expression cannot contain a time zone; use --zone (zone: in a job file)");
    return text[start] == '@' ? parse_name(text, start, ret, ret_error)
                              : parse_fields(text, job_name, ret, ret_error);
}
