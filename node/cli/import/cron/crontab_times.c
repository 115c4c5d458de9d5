#include "node/cli/import/cron/crontab_times.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "node/calendar/cron.h"
#include "node/calendar/cron_field.h"
#include "node/calendar/text/phrase.h"

static const struct field_range {
    const char *what;
    long low, high;
    const char *names; // concatenated three-letter names
} RANGES[CRON_FIELD_COUNT] = {
    {"second", 0, 59, ""},
    {"minute", 0, 59, ""},
    {"hour", 0, 23, ""},
    {"day", 1, 31, ""},
    {"month", 1, 12, "janfebmaraprmayjunjulaugsepoctnovdec"},
    {"weekday", 0, 7, "sunmontuewedthufrisat"},
};

struct field {
    const struct crontab_dialect *dialect;
    enum cron_field_kind kind;
    struct field_range range;
    const char *written;
    uint64_t values;  // bit n is set if the field matches value n
    bool is_full;     // matches every value
    bool is_verbatim; // uses syntax such as L or ~ that is passed through unparsed
    char text[CRONTAB_TIMES_FIELD_SIZE];
};

static bool is(const struct field *field, enum crontab_dialect_kind kind)
{
    return field->dialect->kind == kind;
}

// ---- parsing a field as the original cron daemon does ----

static bool parse_number(const char **at, long *ret_number)
{
    char *end;
    if (!isdigit((unsigned char)**at))
        return false;
    long number = strtol(*at, &end, 10);
    *ret_number = MIN_OF(number, 1000L);
    *at = end;
    return true;
}

static bool parse_name(const struct field *field, const char **at, long *ret_number)
{
    for (long i = 0; field->range.names[3 * i]; i++) {
        if (strncasecmp(*at, &field->range.names[3 * i], 3) != 0)
            continue;
        *ret_number = field->range.low + i;
        *at += 3;
        while (is(field, CRONTAB_DIALECT_SUPERCRONIC) && isalpha((unsigned char)**at))
            ++*at;
        return true;
    }
    return false;
}

static bool parse_value(const struct field *field, const char **at, long *ret_number)
{
    return (parse_number(at, ret_number) || parse_name(field, at, ret_number)) &&
           (!isalnum((unsigned char)**at) || is(field, CRONTAB_DIALECT_BUSYBOX)) &&
           *ret_number >= field->range.low && *ret_number <= field->range.high;
}

static void add_values(struct field *field, long first, long last, long step)
{
    long count = field->range.high - field->range.low + 1;
    if (last < first && is(field, CRONTAB_DIALECT_BUSYBOX))
        last += count;
    for (long value = first; value <= last; value += step)
        field->values |= UINT64_C(1) << (value > field->range.high ? value - count : value);
}

static bool parse_range(struct field *field, const char **at)
{
    long first = field->range.low, last = field->range.high, step = 1;
    if (**at == '*') {
        ++*at;
    } else if (!parse_value(field, at, &first)) {
        return false;
    } else if (**at == '-') {
        ++*at;
        if (!parse_value(field, at, &last))
            return false;
    } else if (**at != '/' || is(field, CRONTAB_DIALECT_BUSYBOX)) {
        last = first;
    } else if (!is(field, CRONTAB_DIALECT_SUPERCRONIC)) {
        return false;
    }
    if (**at == '/') {
        ++*at;
        if (!parse_number(at, &step) || !step)
            return false;
    }
    add_values(field, first, last, step);
    return true;
}

static uint64_t full_mask(const struct field *field)
{
    long high = field->kind == CRON_FIELD_WEEKDAY ? 6 : field->range.high;
    return (UINT64_C(2) << high) - (UINT64_C(1) << field->range.low);
}

static bool parse_list(struct field *field)
{
    const char *at = field->written;
    for (;; at++) {
        if (!parse_range(field, &at))
            return false;
        if (*at != ',')
            break;
    }
    if (field->kind == CRON_FIELD_WEEKDAY && field->values >> 7)
        field->values = (field->values & 0x7f) | 1;
    // Debian's cron and busybox ignore trailing characters in a field.
    return !*at || is(field, CRONTAB_DIALECT_DEBIAN) || is(field, CRONTAB_DIALECT_BUSYBOX);
}

// ---- converting to katydid's syntax ----

static bool has_shared_words(const struct field *field)
{
    if (is(field, CRONTAB_DIALECT_SUPERCRONIC))
        return (field->kind == CRON_FIELD_DAY || field->kind == CRON_FIELD_WEEKDAY) &&
               strpbrk(field->written, field->kind == CRON_FIELD_DAY ? "?LWlw" : "?Ll#");
    return (is(field, CRONTAB_DIALECT_CRONIE) || is(field, CRONTAB_DIALECT_BSD)) &&
           strchr(field->written, '~');
}

static void spell_out(struct field *field)
{
    struct phrase phrase;
    const char *comma = "";
    phrase_init(&phrase, field->text, sizeof field->text);
    for (unsigned first = 0; first < 60; first++) {
        unsigned last = first;
        if (!(field->values >> first & 1))
            continue;
        while (field->values >> (last + 1) & 1)
            last++;
        phrase_add(&phrase, "%s%u", comma, first);
        comma = ",";
        if (last > first)
            phrase_add(&phrase, "-%u", last);
        first = last;
    }
}

PRINTF_LIKE(3, 4) static int fail(struct crontab_times *times, int outcome, const char *format, ...)
{
    FORMAT_TEXT(times->why, format);
    return outcome;
}

static int explain_bad(const struct field *field, const char *our_reason, struct crontab_times *times)
{
    if (is(field, CRONTAB_DIALECT_BUSYBOX) && field->kind == CRON_FIELD_WEEKDAY &&
        strchr(field->written, '7'))
        return fail(times, CRONTAB_TIMES_USELESS,
                    "%s does not support weekday 7 and runs this every day; use 0 or *",
                    field->dialect->daemon);
    if (our_reason)
        return fail(times, CRONTAB_TIMES_BAD, "%s", our_reason);
    return fail(times, CRONTAB_TIMES_BAD, "%s rejects the %s `%.40s`, so the line never ran",
                field->dialect->daemon, field->range.what, field->written);
}

static int read_field(struct field *field, struct crontab_times *times)
{
    struct cron_field ours = {0};
    struct trigger_error error;
    const struct cron_field_text text = {field->written, 0, strlen(field->written)};
    bool is_parsed = cron_field_read(field->kind, &text, "", &ours, &error);
    bool fits = strlen(field->written) < sizeof field->text;
    field->is_verbatim = is_parsed && fits && has_shared_words(field);
    if (!field->is_verbatim && !parse_list(field))
        return explain_bad(field, is_parsed ? NULL : error.text, times);
    if (!field->is_verbatim && !field->values)
        return fail(times, CRONTAB_TIMES_USELESS,
                    "the range `%.40s` goes backwards and matches no %s in %s, so the line never ran",
                    field->written, field->range.what, field->dialect->daemon);
    field->is_full = field->values == full_mask(field);
    if (field->kind == CRON_FIELD_DAY)
        field->values &= ~UINT64_C(1); // drop day 0, which busybox allows but no month has
    bool is_same = is_parsed && fits && ours.values == field->values && !strpbrk(field->written, "~#");
    if (field->is_verbatim || is_same)
        snprintf(field->text, sizeof field->text, "%s", field->written);
    else
        spell_out(field);
    return 0;
}

// ---- the two day fields ----

static bool is_either_enough(const struct field *day, const struct field *weekday)
{
    if (is(day, CRONTAB_DIALECT_BUSYBOX))
        return !day->is_full && !weekday->is_full;
    if (is(day, CRONTAB_DIALECT_SUPERCRONIC))
        return day->written[strspn(day->written, "*?")] && weekday->written[strspn(weekday->written, "*?")];
    return day->written[0] != '*' && weekday->written[0] != '*';
}

// Rewrites the day-of-month and weekday fields so that katydid fires on the same days as the original cron
// daemon. In katydid, a day must match either field if neither contains a star, and both fields otherwise.
static void join_days(struct field *day, struct field *weekday)
{
    bool day_has_star = strpbrk(day->text, "*?"), weekday_has_star = strpbrk(weekday->text, "*?");
    if (is_either_enough(day, weekday)) {
        if (day_has_star && !day->is_verbatim)
            spell_out(day);
        if (weekday_has_star && !weekday->is_verbatim)
            spell_out(weekday);
    } else if (!day_has_star && !weekday_has_star) {
        char text[sizeof weekday->text];
        snprintf(text, sizeof text, "+%.100s", weekday->text);
        memcpy(weekday->text, text, sizeof text);
    }
}

// ---- the complete expression ----

static struct field new_field(const struct crontab_dialect *dialect, size_t kind, const char *written)
{
    struct field field = {dialect, (enum cron_field_kind)kind, RANGES[kind], .written = written};
    if (is(&field, CRONTAB_DIALECT_BUSYBOX)) {
        field.range.low -= kind == CRON_FIELD_DAY;
        field.range.high -= kind == CRON_FIELD_WEEKDAY;
    }
    return field;
}

static int join_fields(const struct field *fields, size_t count, struct crontab_times *times)
{
    struct phrase phrase;
    struct trigger_error error;
    struct cron cron;
    phrase_init(&phrase, times->expression, sizeof times->expression);
    for (size_t i = 0; i < count; i++) {
        phrase_add(&phrase, "%s%s", i ? " " : "", fields[i].text);
        times->is_reworded |= strcmp(fields[i].text, fields[i].written) != 0;
    }
    // If the whole expression is rejected below, blame the day-of-month field. Each field is valid on its
    // own, so the error must be a day that does not exist in the chosen months.
    times->index = count - 3;
    return cron_parse(times->expression, "", &cron, &error)
               ? 0
               : fail(times, CRONTAB_TIMES_USELESS, "%s", error.text);
}

int crontab_times_read(const struct crontab_dialect *dialect, const char *const *written, size_t count,
                       struct crontab_times *ret)
{
    struct field fields[CRON_FIELD_COUNT];
    int worst = 0;
    assert(count == 5 || count == 6);
    *ret = (struct crontab_times){0};
    for (size_t i = 0; i < count && worst != CRONTAB_TIMES_BAD; i++) {
        fields[i] = new_field(dialect, CRON_FIELD_COUNT - count + i, written[i]);
        int outcome = read_field(&fields[i], ret);
        ret->index = outcome ? i : ret->index;
        worst = outcome ? outcome : worst;
    }
    if (worst)
        return worst;
    join_days(&fields[count - 3], &fields[count - 1]);
    return join_fields(fields, count, ret);
}
