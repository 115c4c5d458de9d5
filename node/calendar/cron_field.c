#include "node/calendar/cron_field.h"

#include "node/calendar/ascii.h"
#include "proto/base/ids.h"

enum {
    NAME_LENGTH = 3,
    NUMBER_MAX = 9999, // parsed numbers saturate here, above any valid value
    QUOTE_SIZE_MAX = 20,
    DAY_OF_EVERY_MONTH = 28,
    DAYS_BEFORE_LAST_MAX = 30,
};

struct rules {
    const char *name;
    const char *allowed;
    int32_t low;
    int32_t count;            // number of distinct values, starting at `low`
    int32_t last;             // highest accepted number; for weekdays 7 also means Sunday
    const char *const *names; // value names, starting at `low`, or NULL
};

static const char *const months[] = {"JANUARY", "FEBRUARY", "MARCH",     "APRIL",   "MAY",      "JUNE",
                                     "JULY",    "AUGUST",   "SEPTEMBER", "OCTOBER", "NOVEMBER", "DECEMBER"};
static const char *const weekdays[] = {"SUNDAY",   "MONDAY", "TUESDAY", "WEDNESDAY",
                                       "THURSDAY", "FRIDAY", "SATURDAY"};

static const struct rules all_rules[CRON_FIELD_COUNT] = {
    {"second", "0-59, ranges, lists, steps, * and H", 0, 60, 59, NULL},
    {"minute", "0-59, ranges, lists, steps, * and H", 0, 60, 59, NULL},
    {"hour", "0-23, ranges, lists, steps, * and H", 0, 24, 23, NULL},
    {"day of month", "1-31, ranges, lists, steps, *, ?, H, L, L-3, 15W and LW", 1, 31, 31, NULL},
    {"month", "1-12, JAN-DEC, ranges, lists, steps, * and H", 1, 12, 12, months},
    {"day of week", "0-7 (0 and 7 are Sunday), SUN-SAT, ranges, lists, steps, *, ?, H, 5L, MON#2 and +FRI", 0,
     7, 7, weekdays},
};

// Parser state for one field.
struct parser {
    enum cron_field_kind kind;
    const struct rules *rules;
    const char *text; // the whole expression, so that errors can give a column
    size_t at;
    size_t end; // end offset of this field
    const char *job_name;
    struct trigger_error *error;
};

static char peek(const struct parser *parser)
{
    return parser->at < parser->end ? ascii_upper(parser->text[parser->at]) : 0;
}

static bool consume(struct parser *parser, char wanted)
{
    if (!wanted || peek(parser) != wanted)
        return false;
    parser->at++;
    return true;
}

static size_t letters_end(const struct parser *parser)
{
    size_t end = parser->at;
    while (end < parser->end && ascii_is_letter(parser->text[end]))
        end++;
    return end;
}

// Reports an error that quotes the text in [from, to) and lists the accepted values. Returns false.
static bool fail(const struct parser *parser, size_t from, size_t to, const char *what)
{
    return trigger_error_set(parser->error, from + 1, "%s: '%.*s' %s; expected %s", parser->rules->name,
                             trigger_error_quoted(parser->text + from, to - from, QUOTE_SIZE_MAX),
                             parser->text + from, what, parser->rules->allowed);
}

static bool fail_next(const struct parser *parser)
{
    char c = peek(parser);
    if (!c || c == ',' || c == '/' || c == '-' || c == ')' || c == '#')
        return trigger_error_set(parser->error, parser->at + 1, "%s: a value is missing; expected %s",
                                 parser->rules->name, parser->rules->allowed);
    return fail(parser, parser->at, parser->at + 1, "is not valid here");
}

static bool read_number(struct parser *parser, int32_t *ret)
{
    int32_t value = 0;
    if (!ascii_is_digit(peek(parser)))
        return fail_next(parser);
    for (; ascii_is_digit(peek(parser)); parser->at++)
        value = MIN_OF(value * 10 + (peek(parser) - '0'), NUMBER_MAX);
    *ret = value;
    return true;
}

// Returns the index of the month or weekday name that starts with the next `size` letters, or -1.
static int32_t find_name(const struct parser *parser, size_t size)
{
    const char *given = parser->text + parser->at;
    for (int32_t i = 0; parser->rules->names && i < parser->rules->count; i++) {
        size_t same = 0;
        while (same < size && ascii_upper(given[same]) == parser->rules->names[i][same])
            same++;
        if (same == size)
            return i;
    }
    return -1;
}

static bool read_name(struct parser *parser, int32_t *ret)
{
    size_t start = parser->at, end = letters_end(parser);
    if (end - start < NAME_LENGTH)
        return fail_next(parser);
    bool has_l = parser->kind == CRON_FIELD_WEEKDAY && end - start > NAME_LENGTH &&
                 // A name may be followed by L, as in FRIL (the last Friday)
                 ascii_upper(parser->text[end - 1]) == 'L';
    size_t size = end - start - has_l;
    int32_t name = find_name(parser, size);
    if (name < 0)
        return fail(parser, start, end, parser->rules->names ? "is not a valid name" : "is not a number");
    parser->at = start + size;
    *ret = parser->rules->low + name;
    return true;
}

static bool read_value(struct parser *parser, int32_t *ret)
{
    size_t start = parser->at;
    int32_t value;
    if (ascii_is_letter(peek(parser)))
        return read_name(parser, ret);
    if (!read_number(parser, &value))
        return false;
    if (value < parser->rules->low || value > parser->rules->last)
        return fail(parser, start, parser->at, "is out of range");
    *ret = value;
    return true;
}

// Reads the number, from 1 to `max`, that follows /, - or #. `what` names it in error messages.
static bool read_extra(struct parser *parser, const char *what, int32_t max, int32_t *ret)
{
    size_t start = parser->at;
    int32_t value;
    if (!ascii_is_digit(peek(parser)))
        return trigger_error_set(parser->error, start + 1, "%s: %s is missing; expected 1-%d",
                                 parser->rules->name, what, (int)max);
    if (!read_number(parser, &value))
        return false;
    if (value < 1 || value > max)
        return trigger_error_set(
            parser->error, start + 1, "%s: %s of '%.*s' is out of range; expected 1-%d", parser->rules->name,
            what, trigger_error_quoted(parser->text + start, parser->at - start, QUOTE_SIZE_MAX),
            parser->text + start, (int)max);
    *ret = value;
    return true;
}

// Reads the step that follows a slash. A step larger than `max` is rejected, because "*/90" minutes would
// silently mean once an hour.
static bool read_step(struct parser *parser, int32_t max, int32_t *ret)
{
    return read_extra(parser, "a step", max, ret);
}

// Returns the number of values in the range first-last, which may wrap around.
static int32_t count_in(const struct rules *rules, int32_t first, int32_t last)
{
    int32_t span = last - first;
    if (span < 0)
        span += rules->count;
    return MIN_OF(span + 1, rules->count);
}

static uint64_t bits_of(const struct rules *rules, int32_t first, int32_t count, int32_t step)
{
    uint64_t bits = 0;
    for (int32_t i = 0; i < count; i += step)
        bits |= 1ULL << (rules->low + (first - rules->low + i) % rules->count);
    return bits;
}

static uint64_t hashed_choice(const struct parser *parser, int32_t choices)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-spread-1");
    hasher_add_text(&hasher, parser->job_name);
    hasher_add_u64(&hasher, (uint64_t)parser->kind);
    struct hash hash = hasher_finish(&hasher);
    struct reader reader = reader_of(bytes_of(hash.b, sizeof hash.b));
    return reader_u64(&reader) % (uint64_t)choices;
}

static bool read_brackets(struct parser *parser, int32_t *first, int32_t *last)
{
    if (!read_value(parser, first))
        return false;
    if (!consume(parser, '-'))
        return trigger_error_set(parser->error, parser->at + 1,
                                 "%s: expected a range in the parentheses, as in H(%d-%d)",
                                 parser->rules->name, (int)parser->rules->low, (int)parser->rules->last);
    if (!read_value(parser, last))
        return false;
    return consume(parser, ')') ||
           trigger_error_set(parser->error, parser->at + 1, "%s: missing ')'", parser->rules->name);
}

// Evaluates an H: picks a value from `first` to `last` by hashing the job name, and applies an optional step.
// `has_range` is true if the user wrote the range.
static bool choose(struct parser *parser, int32_t first, int32_t last, bool has_range,
                   struct cron_field *field)
{
    const struct rules *rules = parser->rules;
    int32_t count = count_in(rules, first, last), step = 0;
    if (consume(parser, '/') && !read_step(parser, count, &step))
        return false;
    int32_t choices = step ? step : count;
    if (parser->kind == CRON_FIELD_DAY && !has_range)
        choices = MIN_OF(choices, DAY_OF_EVERY_MONTH);
    int32_t chosen = (int32_t)hashed_choice(parser, choices);
    field->values |= bits_of(rules, first + chosen, step ? count - chosen : 1, step ? step : 1);
    field->is_hashed = true;
    field->has_hashed_step |= step && !has_range;
    return true;
}

// Parses the rest of a hashed value, such as H(0-29)/10, after its H.
static bool read_hashed(struct parser *parser, struct cron_field *field)
{
    int32_t first = parser->rules->low, last = first + parser->rules->count - 1;
    bool has_range = consume(parser, '(');
    return (!has_range || read_brackets(parser, &first, &last)) &&
           choose(parser, first, last, has_range, field);
}

// Parses the rest of a hashed value in OpenBSD syntax, such as 0~29, after its ~. `has_first` is true if the
// number `first` was written before the ~.
static bool read_tilde(struct parser *parser, int32_t first, bool has_first, struct cron_field *field)
{
    int32_t last = parser->rules->low + parser->rules->count - 1;
    bool has_last = ascii_is_digit(peek(parser)) || ascii_is_letter(peek(parser));
    field->has_tilde = true;
    if (has_last && !read_value(parser, &last))
        return false;
    return choose(parser, first, last, has_first || has_last, field);
}

// Parses the rest of a day counted from the end of the month, such as L-3 or LW, after its L.
static bool read_from_end(struct parser *parser, struct cron_field *field)
{
    int32_t before = 0;
    if (consume(parser, '-') &&
        !read_extra(parser, "a number of days before the last", DAYS_BEFORE_LAST_MAX, &before))
        return false;
    if (consume(parser, 'W'))
        field->workdays_from_end |= 1u << before;
    else
        field->from_end |= 1u << before;
    return true;
}

// Parses an optional suffix after a day value, as in 15W (nearest workday), 5L or 5#L (last Friday) or 5#3
// (third Friday). Sets *ret_done if there was one.
static bool read_suffix(struct parser *parser, int32_t value, struct cron_field *field, bool *ret_done)
{
    int32_t nth;
    *ret_done = true;
    if (parser->kind == CRON_FIELD_DAY && consume(parser, 'W')) {
        field->workdays |= 1u << value;
    } else if (parser->kind == CRON_FIELD_WEEKDAY && consume(parser, 'L')) {
        field->last_weekdays |= (uint8_t)(1u << value % 7);
    } else if (parser->kind == CRON_FIELD_WEEKDAY && consume(parser, '#')) {
        if (consume(parser, 'L'))
            field->last_weekdays |= (uint8_t)(1u << value % 7);
        else if (read_extra(parser, "a week number", CRON_DAYS_NTH_MAX, &nth))
            field->nth_weekdays[nth - 1] |= (uint8_t)(1u << value % 7);
        else
            return false;
    } else {
        *ret_done = false;
    }
    return true;
}

// Reads the value after the dash of a range. A day of the month may be L, as in 25-L, which equals 31.
static bool read_range_end(struct parser *parser, int32_t *ret)
{
    if (parser->kind != CRON_FIELD_DAY || !consume(parser, 'L'))
        return read_value(parser, ret);
    *ret = parser->rules->last;
    return true;
}

static bool read_range(struct parser *parser, struct cron_field *field)
{
    const struct rules *rules = parser->rules;
    int32_t first, last, step = 1;
    bool is_done;
    if (!read_value(parser, &first) || !read_suffix(parser, first, field, &is_done))
        return false;
    if (is_done)
        return true;
    if (consume(parser, '~'))
        return read_tilde(parser, first, true, field);
    bool is_single = !consume(parser, '-');
    last = first;
    if (!is_single && !read_range_end(parser, &last))
        return false;
    if (consume(parser, '/')) {
        if (!read_step(parser, rules->count, &step))
            return false;
        last = is_single ? rules->last : last;
    }
    if (first >= rules->low + rules->count) { // 7 is Sunday
        last = last == first ? rules->low : last;
        first = rules->low;
    }
    field->values |= bits_of(rules, first, count_in(rules, first, last), step);
    return true;
}

static bool read_item(struct parser *parser, struct cron_field *field)
{
    const struct rules *rules = parser->rules;
    bool is_day_field = parser->kind == CRON_FIELD_DAY || parser->kind == CRON_FIELD_WEEKDAY;
    bool is_word = letters_end(parser) - parser->at == 1;
    int32_t step = 1;
    if (consume(parser, '*') || (is_day_field && consume(parser, '?'))) {
        field->has_star = true;
        if (consume(parser, '/') && !read_step(parser, rules->count, &step))
            return false;
        field->values |= bits_of(rules, rules->low, rules->count, step);
        return true;
    }
    if (consume(parser, '~'))
        return read_tilde(parser, rules->low, false, field);
    if (is_word && consume(parser, 'H'))
        return read_hashed(parser, field);
    if (parser->kind == CRON_FIELD_DAY && consume(parser, 'L'))
        return read_from_end(parser, field);
    if (parser->kind == CRON_FIELD_WEEKDAY && is_word && peek(parser) == 'L')
        return fail(parser, parser->at, parser->at + 1, "needs a weekday before it, as in 5L or FRIL");
    return read_range(parser, field);
}

static bool has_extension(const struct cron_field *field)
{
    uint32_t bits = field->from_end | field->workdays | field->workdays_from_end | field->last_weekdays;
    for (size_t i = 0; i < CRON_DAYS_NTH_MAX; i++)
        bits |= field->nth_weekdays[i];
    return bits != 0;
}

// Reports unexpected text after a complete list item.
static bool fail_trailing(const struct parser *parser, const struct cron_field *field)
{
    char before = ascii_upper(parser->text[parser->at - 1]), next = peek(parser);
    bool is_operator = next == '-' || next == '/';
    if (is_operator && before == 'H')
        return fail(parser, parser->at - 1, parser->at + 1, "is not valid; write a range as H(1-5)");
    if (is_operator && has_extension(field))
        return fail(parser, parser->at, parser->at + 1,
                    "cannot follow L, W or #, which take no range or step");
    if (parser->kind == CRON_FIELD_WEEKDAY && next == '#')
        return fail(parser, parser->at, parser->at + 1,
                    "must follow a single weekday; write 1-3#1 as 1#1,2#1,3#1");
    return fail_next(parser);
}

bool cron_field_read(enum cron_field_kind kind, const struct cron_field_text *where, const char *job_name,
                     struct cron_field *ret, struct trigger_error *ret_error)
{
    struct parser parser = {kind,       &all_rules[kind], where->text, where->start,
                            where->end, job_name,         ret_error};
    struct cron_field field = {.has_plus = kind == CRON_FIELD_WEEKDAY && consume(&parser, '+')};
    do {
        if (!read_item(&parser, &field))
            return false;
    } while (consume(&parser, ','));
    if (parser.at < parser.end)
        return fail_trailing(&parser, &field);
    *ret = field;
    return true;
}
