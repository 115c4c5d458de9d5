#include "node/cli/import/kubernetes/cronjob_schedule.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "node/calendar/cron_field.h"
#include "node/cli/output/arena_text.h"
#include "proto/base/text.h"

#define DIGITS "0123456789"

static const struct field_range {
    enum cron_field_kind kind;
    uint64_t low, high;
    const char *names; // concatenated three-letter names
} RANGES[] = {
    {CRON_FIELD_MINUTE, 0, 59, ""},
    {CRON_FIELD_HOUR, 0, 23, ""},
    {CRON_FIELD_DAY, 1, 31, ""},
    {CRON_FIELD_MONTH, 1, 12, "janfebmaraprmayjunjulaugsepoctnovdec"},
    {CRON_FIELD_WEEKDAY, 0, 6, "sunmontuewedthufrisat"},
};

// ---- cron fields ----

struct field {
    uint64_t values; // bit n is set if the field matches value n
    bool is_any;     // has `*` or `?` without a step above 1
};

static bool read_number(const char *text, uint64_t *ret_number)
{
    return arena_text_number(text + (*text == '+'), INT64_MAX, ret_number);
}

static bool read_value(const struct field_range *range, const char *text, uint64_t *ret_value)
{
    for (size_t i = 0; strlen(text) == 3 && range->names[3 * i]; i++)
        if (strncasecmp(text, &range->names[3 * i], 3) == 0) {
            *ret_value = range->low + i;
            return true;
        }
    return read_number(text, ret_value);
}

// Ends `text` at the first `separator`. Returns the rest, or NULL if there is no separator.
static char *split(char *text, char separator)
{
    char *at = strchr(text, separator);
    if (at)
        *at++ = '\0';
    return at;
}

// Adds one item of a list, FIRST[-LAST][/STEP], to `field`. Returns false if it is invalid.
static bool read_item(const struct field_range *range, char *item, struct field *field)
{
    const char *step_text = split(item, '/'), *last_text = split(item, '-');
    const bool is_star = strcmp(item, "*") == 0 || strcmp(item, "?") == 0;
    uint64_t first = range->low, last = range->high, step = 1;
    if ((step_text && !read_number(step_text, &step)) ||
        (!is_star &&
         (!read_value(range, item, &first) || (last_text && !read_value(range, last_text, &last)))))
        return false;
    if (!is_star && !last_text && !step_text)
        last = first;
    if (!step || first < range->low || first > last || last > range->high)
        return false;
    for (uint64_t value = first; value <= last; value += step)
        field->values |= UINT64_C(1) << value;
    field->is_any |= is_star && step == 1;
    return true;
}

// Returns true if katydid reads `text` as the same values. In a day field, a star would also make both day
// fields necessary, whereas Kubernetes is content with either.
static bool means_the_same(const struct field_range *range, const char *text, const struct field *field)
{
    struct cron_field ours = {0};
    struct trigger_error error;
    const bool is_day = range->kind == CRON_FIELD_DAY || range->kind == CRON_FIELD_WEEKDAY;
    return !strpbrk(text, is_day ? "*?+" : "?+") &&
           cron_field_read(range->kind, &(struct cron_field_text){text, 0, strlen(text)}, "", &ours,
                           &error) &&
           ours.values == field->values;
}

// Appends the field in katydid's syntax. Returns false if it is invalid or empty.
static bool convert_field(const struct field_range *range, const char *text, struct buffer *out)
{
    AUTO_FREE char *list = base_copy_text(text);
    struct field field = {0};
    for (char *item = list, *rest; item; item = rest) {
        rest = split(item, ',');
        if (*item && !read_item(range, item, &field))
            return false;
    }
    if (field.is_any || means_the_same(range, text, &field)) {
        buffer_add_text(out, field.is_any ? "*" : text);
        return true;
    }
    for (unsigned value = 0; field.values >> value; value++)
        if (field.values >> value & 1)
            buffer_add_format(out, "%u%s", value, field.values >> (value + 1) ? "," : "");
    return field.values != 0;
}

static const char *convert_fields(struct arena *arena, const char *text,
                                  struct definition_trigger *ret_trigger)
{
    CLEANUP(buffer_deinit) struct buffer out = {0};
    for (size_t i = 0; i < COUNT_OF(RANGES); i++) {
        const char *field = arena_text_next_word(arena, &text);
        if (!*field || (i + 1 == COUNT_OF(RANGES) && *text))
            return "the schedule must have five fields";
        buffer_add_text(&out, i ? " " : "");
        if (!convert_field(&RANGES[i], field, &out))
            return arena_text_format(arena, "the schedule has an invalid field, `%.40s`", field);
    }
    *ret_trigger = (struct definition_trigger){.kind = DEFINITION_CRON,
                                               .expression = arena_text(arena, buffer_view(&out))};
    return NULL;
}

// ---- @every ----

// Returns the length in ns of the unit that `*text` starts with and advances past it, or returns 0.
static double read_unit(const char **text)
{
    static const struct {
        const char *name;
        double ns;
    } UNITS[] = {{"ns", 1},   {"us", 1e3}, {"\u00b5s", 1e3}, {"\u03bcs", 1e3},
                 {"ms", 1e6}, {"s", 1e9},  {"m", 60e9},      {"h", 3600e9}};
    for (size_t i = 0; i < COUNT_OF(UNITS); i++)
        if (text_starts_with(*text, UNITS[i].name)) {
            *text += strlen(UNITS[i].name);
            return UNITS[i].ns;
        }
    return 0;
}

// Parses a Go duration such as "1.5h" or "1h30m". Anything below one second counts as one second.
static bool read_period(struct arena *arena, const char *text, uint64_t *ret_ms)
{
    const bool is_negative = *text == '-';
    double total_ns = 0;
    text += *text == '-' || *text == '+';
    if (!*text)
        return false;
    for (const char *at = strcmp(text, "0") == 0 ? "" : text; *at;) {
        const char *number = arena_text_trim(arena, at, strspn(at, DIGITS "."));
        char *end = NULL;
        at += strlen(number);
        const double count = strtod(number, &end), unit_ns = read_unit(&at);
        if (!*number || *end || unit_ns == 0)
            return false;
        total_ns += count * unit_ns;
    }
    if (total_ns >= (double)INT64_MAX)
        return false;
    const uint64_t seconds = is_negative ? 0 : (uint64_t)(total_ns + 0.5) / 1000000000;
    *ret_ms = 1000 * MAX_OF(seconds, UINT64_C(1));
    return true;
}

const char *cronjob_schedule_convert(struct arena *arena, const char *text,
                                     struct definition_trigger *ret_trigger)
{
    struct definition_trigger trigger = {.kind = DEFINITION_EVERY};
    if (*text != '@')
        return convert_fields(arena, text, ret_trigger);
    if (arena_text_is_among(text, "@yearly @annually @monthly @weekly @daily @midnight @hourly"))
        trigger = (struct definition_trigger){.kind = DEFINITION_CRON, .expression = text};
    else if (!text_starts_with(text, "@every ") ||
             !read_period(arena, text + strlen("@every "), &trigger.period_ms))
        return arena_text_format(arena, "Kubernetes does not accept the schedule `%.40s`", text);
    *ret_trigger = trigger;
    return NULL;
}
