#include "proto/reason/reason.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/time_text.h"

enum {
    CLAUSE_START = 0x02,
    CLAUSE_END = 0x03,
    ARGUMENT_START = 0x1f,
    // Maximum depth of nested reasons. Deeper ones, which only a malicious peer sends, are rendered as "".
    NESTING_MAX = 6,
    // When a reason is shortened to fit a buffer, each argument keeps at least this many bytes, so numbers
    // are never cut
    SHORTENED_SIZE_MIN = 24,
};

// ---- the table ----

// The names and message templates of all reason codes, each stored as "NAME\0template". The table uses
// offsets instead of pointers, so that it needs no relocation and stays in shared read-only pages.
static const struct rows {
#define ROW(name, class, template) char row_##name[sizeof #name "\0" template];
    REASON_TABLE(ROW)
#undef ROW
} ROWS = {
#define ROW(name, class, template) #name "\0" template,
    REASON_TABLE(ROW)
#undef ROW
};

static const struct {
    unsigned offset : 24, class : 8;
} INDEX[REASON_CODE_COUNT] = {
#define ROW(name, class, template)                                                                           \
    [REASON_##name] = {offsetof(struct rows, row_##name), REASON_CLASS_##class},
    REASON_TABLE(ROW)
#undef ROW
};

static const char *name_of(enum reason_code code)
{
    assert(code > REASON_UNKNOWN && code < REASON_CODE_COUNT);
    return (const char *)&ROWS + INDEX[code].offset;
}

static const char *template_of(enum reason_code code)
{
    return code > REASON_UNKNOWN ? strchr(name_of(code), 0) + 1 : "";
}

// ---- templates ----

// Types of template arguments. NUMBER, DURATION and TIME are numeric, and must come last.
enum type { TEXT, JOB, NESTED, NUMBER, DURATION, TIME };

struct parameter {
    struct bytes name;
    enum type type;
    size_t index; // position among the template's arguments
};

// Parses a template parameter. `at` points to its opening brace.
static struct parameter read_parameter(const char *at)
{
    static const char TYPES[][12] = {"}", ":job}", ":reason}", ":number}", ":duration}", ":time}"};
    at += at[1] == '?' ? 2 : 1;
    struct parameter parameter = {.name = bytes_of(at, strcspn(at, ":}"))};
    while (strncmp(at + parameter.name.size, TYPES[parameter.type], strlen(TYPES[parameter.type])) != 0) {
        assert(parameter.type != TIME);
        parameter.type++;
    }
    return parameter;
}

// Lists the distinct parameters of a template and returns their count.
static size_t list_parameters(enum reason_code code, struct parameter ret[REASON_ARGUMENT_COUNT_MAX])
{
    size_t count = 0;
    for (const char *at = template_of(code); (at = strchr(at, '{')); at++) {
        struct parameter parameter = read_parameter(at);
        while (parameter.index < count && !bytes_equal(ret[parameter.index].name, parameter.name))
            parameter.index++;
        assert(parameter.index < REASON_ARGUMENT_COUNT_MAX);
        if (parameter.index == count)
            ret[count++] = parameter;
    }
    return count;
}

// ---- the packed form ----

// Returns the end of the name or argument that starts at `at`, skipping nested reasons.
static const char *field_end(const char *at)
{
    for (size_t depth = 0; *at && (depth || (*at != ARGUMENT_START && *at != CLAUSE_END)); at++)
        depth = depth + (*at == CLAUSE_START) - (*at == CLAUSE_END);
    return at;
}

// Returns the clause after this one, or NULL.
static const char *next_clause(const char *clause)
{
    const char *at = field_end(clause + 1);
    while (*at == ARGUMENT_START)
        at = field_end(at + 1);
    return *at && at[1] == CLAUSE_START ? at + 1 : NULL;
}

struct argument {
    enum type type;
    struct bytes value; // points into the packed reason
};

static struct argument find_argument(const char *clause, struct bytes name)
{
    struct parameter parameters[REASON_ARGUMENT_COUNT_MAX];
    size_t count = list_parameters(reason_code(clause), parameters);
    const char *at = count ? field_end(clause + 1) : "";
    for (size_t i = 0; i < count && *at == ARGUMENT_START; i++) {
        const char *start = at + 1;
        at = field_end(start);
        if (bytes_equal(parameters[i].name, name))
            return (struct argument){parameters[i].type, bytes_of(start, (size_t)(at - start))};
    }
    return (struct argument){TEXT, bytes_of_text("")};
}

// Parses a numeric argument. Reads at most 18 digits, so it cannot overflow.
static int64_t number_of(struct bytes value)
{
    int64_t number = 0;
    size_t start = value.size && value.data[0] == '-';
    for (size_t i = start; i < MIN_OF(value.size, start + 18); i++)
        number = 10 * number + (value.data[i] >= '0' && value.data[i] <= '9' ? value.data[i] - '0' : 0);
    return start ? -number : number;
}

static struct reason_text text_of(struct bytes value)
{
    struct reason_text out;
    snprintf(out.text, sizeof out.text, "%.*s", (int)value.size, value.size ? (const char *)value.data : "");
    name_trim(out.text);
    return out;
}

enum reason_code reason_code(const char *packed)
{
    if (!packed || packed[0] != CLAUSE_START)
        return packed && packed[0] ? REASON_UNKNOWN : REASON_NONE;
    size_t size = (size_t)(field_end(packed + 1) - packed - 1);
    for (enum reason_code code = REASON_UNKNOWN + 1; code < REASON_CODE_COUNT; code++) {
        const char *name = name_of(code);
        if (name[0] == packed[1] && strncmp(name, packed + 1, size) == 0 && !name[size])
            return code;
    }
    return REASON_UNKNOWN;
}

enum reason_class reason_class(const char *packed)
{
    return INDEX[reason_code(packed)].class;
}

const char *reason_find(const char *packed, enum reason_code code)
{
    for (const char *at = packed; at && (at = strchr(at, CLAUSE_START)); at++)
        if (reason_code(at) == code)
            return at;
    return NULL;
}

int64_t reason_number(const char *packed, const char *name)
{
    return number_of(find_argument(packed, bytes_of_text(name)).value);
}

struct reason_text reason_string(const char *packed, const char *name)
{
    return text_of(find_argument(packed, bytes_of_text(name)).value);
}

bool reason_has_advice(const char *packed)
{
    for (const char *at = packed; at && (at = strchr(at, CLAUSE_START)); at++) {
        const char *template = template_of(reason_code(at));
        if (strpbrk(template, "|^@") || strstr(template, "`katydid "))
            return true;
    }
    return false;
}

struct reason_command reason_command(const char *packed, const char *job)
{
    const char *mark = "^";
    for (const char *at = packed; at && (at = strchr(at, CLAUSE_START)); at++) {
        const char *found = strpbrk(template_of(reason_code(at)), "^@");
        mark = found && reason_class(at) != REASON_CLASS_ADVICE ? found : mark;
    }
    struct reason_command command = {.is_remote = *mark++ == '@'};
    const char *variable = mark + strcspn(mark, "`{J"), *rest = variable + strcspn(variable, "` ");
    snprintf(command.text, sizeof command.text, "%.*s%s%.*s", (int)(variable - mark), mark,
             rest > variable ? job : "", (int)strcspn(rest, "`"), rest);
    return command;
}

// ---- building ----

// Shortens the longest text argument by up to `excess` bytes. Returns false if all of them are short.
static bool shorten_argument(char *packed, size_t excess)
{
    char *longest = NULL;
    size_t length = SHORTENED_SIZE_MIN + sizeof "...";
    for (char *at = packed; (at = strchr(at, ARGUMENT_START));) {
        size_t size = strcspn(++at, "\2\3\37");
        longest = size >= length ? at : longest;
        length = MAX_OF(length, size);
    }
    if (!longest)
        return false;
    size_t kept = length - MIN_OF(excess + 3, length - SHORTENED_SIZE_MIN);
    while (kept && (longest[kept] & 0xc0) == 0x80) // do not cut inside a UTF-8 character
        kept--;
    memset(longest + kept, '.', 3);
    memmove(longest + kept + 3, longest + length, strlen(longest + length) + 1);
    return true;
}

void reason_copy(char *out, size_t size, const char *packed)
{
    char *shortened = packed && strlen(packed) >= size ? base_copy_text(packed) : NULL;
    while (shortened && strlen(shortened) >= size &&
           shorten_argument(shortened, strlen(shortened) + 1 - size))
        continue;
    snprintf(out, size, "%s", shortened ? shortened : packed ? packed : "");
    name_trim(out);
    free(shortened);
}

void reason_append(struct reason *reason, const char *packed)
{
    size_t size = strlen(reason->packed);
    reason_copy(reason->packed + size, sizeof reason->packed - size, packed);
}

struct reason_value reason_value_text(const char *text)
{
    return (struct reason_value){.text = text ? text : ""};
}

struct reason_value reason_value_signed(int64_t number)
{
    static const int64_t MAX = 999999999999999999; // 18 digits, the most that number_of reads
    return (struct reason_value){.number = MAX_OF(MIN_OF(number, MAX), -MAX)};
}

struct reason_value reason_value_unsigned(uint64_t number)
{
    return reason_value_signed((int64_t)MIN_OF(number, (uint64_t)INT64_MAX));
}

// Appends a text argument, replacing separators and invalid UTF-8 with '?', since file names and command
// output may hold any bytes.
static void append_text(struct buffer *out, const char *text)
{
    char clean[REASON_ARGUMENT_SIZE] = "";
    size_t length = strlen(text);
    for (size_t at = 0, size; at < length; at += MAX_OF(size, 1)) {
        size = name_character_size(bytes_of(text + at, length - at));
        if (at + MAX_OF(size, 1) >= sizeof clean)
            break;
        memcpy(clean + at, text + at, size);
        if (!size || text[at] == CLAUSE_START || text[at] == CLAUSE_END || text[at] == ARGUMENT_START)
            clean[at] = '?';
    }
    buffer_add_text(out, clean);
}

struct reason reason_pack(enum reason_code code, size_t count, const struct reason_value *values)
{
    struct parameter parameters[REASON_ARGUMENT_COUNT_MAX];
    struct reason reason = {0};
    struct buffer out = {0};
    size_t parameter_count = list_parameters(code, parameters);
    assert(count == parameter_count);
    buffer_add_format(&out, "%c%s", CLAUSE_START, name_of(code));
    for (size_t i = 0; i < count; i++) {
        assert((parameters[i].type >= NUMBER) == !values[i].text);
        buffer_add_u8(&out, ARGUMENT_START);
        if (values[i].number)
            buffer_add_format(&out, "%" PRId64, values[i].number);
        else if (parameters[i].type == NESTED)
            buffer_add_text(&out, values[i].text);
        else if (values[i].text)
            append_text(&out, values[i].text);
    }
    buffer_add(&out, (const char[]){CLAUSE_END, 0}, 2);
    reason_copy(reason.packed, sizeof reason.packed, (const char *)out.data);
    buffer_deinit(&out);
    return reason;
}

// ---- English ----

struct rendering {
    struct buffer out;
    const struct reason_clock *clock;
    unsigned depth;
    bool omits_advice;
    bool is_command; // only the command after the `^` is rendered
};

static void render(struct rendering *rendering, const char *packed);

// Returns true if a shell passes the text on as one word, and katydid does not take that for an option.
static bool is_plain_word(const char *text)
{
    static const char ALLOWED[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/:+@";
    return text[0] != '-' && !text[strspn(text, ALLOWED)];
}

// Any node can sign a reason with any arguments, so within an advised command only a name is shown.
static void render_argument(struct rendering *rendering, struct argument argument, bool is_in_command)
{
    struct reason_text value = text_of(argument.value);
    int64_t number = number_of(argument.value);
    if (argument.type == NESTED) {
        render(rendering, value.text);
        return;
    }
    if (argument.type == TIME && rendering->clock) {
        rendering->clock->print(rendering->clock->context, instant_printable_ms(number), &rendering->out);
        return;
    }
    if (argument.type == TIME)
        instant_print(number, value.text);
    else if (argument.type == DURATION)
        duration_print((uint64_t)MAX_OF(number, 0), value.text);
    else if (argument.type == NUMBER)
        snprintf(value.text, sizeof value.text, "%" PRId64, number);
    const char *text = argument.type == JOB ? name_short_job(value.text) : value.text;
    buffer_add_text(&rendering->out, is_in_command && !is_plain_word(text) ? "NAME" : text);
}

// Renders one clause of a reason from its message template. An optional part of the template is omitted if
// its argument is empty. This also covers the number 0, which is encoded as an empty argument.
static void render_clause(struct rendering *rendering, const char *clause)
{
    const char *at = template_of(reason_code(clause));
    bool is_in_command = false;
    if (reason_code(clause) == REASON_UNKNOWN)
        buffer_add_text(&rendering->out, reason_name(clause).text);
    if (rendering->is_command)
        at = strchr(at, '^') + 1;
    for (; *at && !(*at == '|' && rendering->omits_advice); at++) {
        if (rendering->is_command ? *at == '`' : strchr("^@", *at) && !strchr(at, '`'))
            break;
        if (*at == '`')
            is_in_command = !is_in_command && strncmp(at + strspn(at, "`^@"), "katydid ", 8) == 0;
        if (*at == '[' && !find_argument(clause, read_parameter(strchr(at, '{')).name).value.size)
            at = strchr(at, ']');
        else if (*at == '{' && at[1] != '?')
            render_argument(rendering, find_argument(clause, read_parameter(at).name), is_in_command);
        else if (!strchr("{[]|^@", *at))
            buffer_add_u8(&rendering->out, (uint8_t)*at);
        if (*at == '{')
            at = strchr(at, '}');
    }
}

static void render(struct rendering *rendering, const char *packed)
{
    if (packed[0] != CLAUSE_START) {
        buffer_add_text(&rendering->out, packed);
        return;
    }
    rendering->depth++;
    for (const char *at = packed; at && rendering->depth <= NESTING_MAX; at = next_clause(at)) {
        bool is_omitted = rendering->omits_advice && template_of(reason_code(at))[0] == '|';
        buffer_add_text(&rendering->out, at == packed || is_omitted ? "" : "; ");
        render_clause(rendering, at);
    }
    rendering->depth--;
}

#ifdef KATYDID_TESTING
static bool is_scrambled;

void reason_scramble(bool is_on)
{
    is_scrambled = is_on;
}

// Garbles text for tests, by rotating letters by 13 and digits by 5.
static void scramble(char *text)
{
    for (char *at = text; is_scrambled && *at; at++) {
        if (*at >= '0' && *at <= '9')
            *at = (char)('0' + (*at - '0' + 5) % 10);
        else if ((*at | 0x20) >= 'a' && (*at | 0x20) <= 'z')
            *at = (char)(*at + ((*at | 0x20) < 'n' ? 13 : -13));
    }
}
#endif

static struct reason_text render_text(struct rendering rendering, const char *packed)
{
    render(&rendering, packed ? packed : "");
    struct reason_text out = text_of(buffer_view(&rendering.out));
    buffer_deinit(&rendering.out);
#ifdef KATYDID_TESTING
    if (!rendering.is_command)
        scramble(out.text);
#endif
    return out;
}

struct reason_text reason_text_local(const char *packed, const struct reason_clock *clock)
{
    return render_text((struct rendering){.clock = clock}, packed);
}

struct reason_text reason_text_brief(const char *packed, const struct reason_clock *clock)
{
    return render_text((struct rendering){.clock = clock, .omits_advice = true}, packed);
}

struct reason_text reason_advice_command(const char *packed)
{
    assert(reason_class(packed) == REASON_CLASS_ADVICE && strchr(template_of(reason_code(packed)), '^'));
    return render_text((struct rendering){.is_command = true}, packed);
}

struct reason_text reason_text(const char *packed)
{
    return reason_text_local(packed, NULL);
}

// ---- machine-readable output ----

struct reason_text reason_name(const char *packed)
{
    bool is_clause = packed && packed[0] == CLAUSE_START;
    const char *name = is_clause ? packed + 1 : "";
    struct reason_text out = text_of(bytes_of(name, strcspn(name, "\2\3\37")));
    for (char *at = out.text; *at; at++)
        if (*at >= 'A' && *at <= 'Z')
            *at = (char)(*at - 'A' + 'a');
    return out;
}

static void add_json(const char *packed, unsigned depth, struct buffer *out)
{
    buffer_add_u8(out, '[');
    for (const char *at = packed; at && *at == CLAUSE_START && depth < NESTING_MAX; at = next_clause(at)) {
        struct parameter parameters[REASON_ARGUMENT_COUNT_MAX];
        buffer_add_text(out, at == packed ? "{\"code\":" : ",{\"code\":");
        buffer_add_quoted(out, reason_name(at).text);
        for (size_t i = 0, count = list_parameters(reason_code(at), parameters); i < count; i++) {
            struct bytes value = find_argument(at, parameters[i].name).value;
            buffer_add_format(out, ",\"%s\":", text_of(parameters[i].name).text);
            if (parameters[i].type >= NUMBER)
                buffer_add_format(out, "%" PRId64, number_of(value));
            else if (parameters[i].type == NESTED)
                add_json(text_of(value).text, depth + 1, out);
            else
                buffer_add_quoted(out, text_of(value).text);
        }
        buffer_add_u8(out, '}');
    }
    buffer_add_u8(out, ']');
}

void reason_add_json(const char *packed, struct buffer *out)
{
    add_json(packed, 0, out);
}
