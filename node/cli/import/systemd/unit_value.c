#include "node/cli/import/systemd/unit_value.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "node/calendar/ascii.h"
#include "node/cli/output/arena_text.h"

#define SPACES " \t\n\r"

static bool is_one_of(const char *value, const char *const words[6])
{
    for (size_t i = 0; i < 6; i++)
        if (strcasecmp(value, words[i]) == 0)
            return true;
    return false;
}

bool unit_value_is_on(const char *value)
{
    return is_one_of(value, (const char *const[]){"1", "yes", "y", "true", "t", "on"});
}

bool unit_value_is_off(const char *value)
{
    return is_one_of(value, (const char *const[]){"0", "no", "n", "false", "f", "off"});
}

// Returns the length of a time unit in ms (seconds if `size` is 0), or 0 if the unit is unknown.
static double unit_ms(const char *text, size_t size)
{
    static const struct {
        const char *names;
        double ms;
    } UNITS[] = {
        {"us usec", 0.001},
        {"ms msec", 1},
        {"s sec second seconds", 1e3},
        {"m min minute minutes", 60e3},
        {"h hr hour hours", 3600e3},
        {"d day days", 86400e3},
        {"w week weeks", 604800e3},
        {"M month months", 2629800e3},
        {"y year years", 31557600e3},
    };
    char name[16] = "s";
    if (size)
        memcpy(name, text, MIN_OF(size, sizeof name - 1));
    for (size_t i = 0; i < COUNT_OF(UNITS); i++)
        if (arena_text_is_among(name, UNITS[i].names))
            return UNITS[i].ms;
    return 0;
}

static bool parse_number(const char **text, double *ret)
{
    const char *start = *text;
    for (*ret = 0; ascii_is_digit(**text); ++*text)
        *ret = *ret * 10 + (**text - '0');
    if (**text == '.' && ascii_is_digit((*text)[1]))
        for (double worth = 0.1; ascii_is_digit(*++*text); worth /= 10)
            *ret += worth * (**text - '0');
    return *text > start;
}

bool unit_value_span(const char *value, uint64_t *ret_ms)
{
    double total_ms = 0, number;
    if (strcmp(value, "infinity") == 0)
        value = "99y";
    do {
        size_t size = 0;
        if (!parse_number(&value, &number))
            return false;
        value += strspn(value, SPACES);
        while (ascii_is_letter(value[size]))
            size++;
        if (unit_ms(value, size) <= 0)
            return false;
        total_ms += number * unit_ms(value, size);
        value += size + strspn(value + size, SPACES);
    } while (*value);
    // NOLINTNEXTLINE(bugprone-incorrect-roundings): total_ms is never negative
    *ret_ms = total_ms < (double)LIMIT_PERIOD_MS_MAX ? (uint64_t)(total_ms + 0.5) : LIMIT_PERIOD_MS_MAX;
    return true;
}

// Parses exactly `count` digits in `base`. Returns 0 if there are too few.
static uint32_t code_of(const char *text, size_t count, int base)
{
    char digits[9] = "";
    if (strspn(text, base == 8 ? "01234567" : "0123456789abcdefABCDEF") < count)
        return 0;
    memcpy(digits, text, count);
    return (uint32_t)strtoul(digits, NULL, base);
}

static void add_character(struct buffer *out, uint32_t code)
{
    static const uint8_t LEADS[] = {0, 0xc0, 0xe0, 0xf0};
    int more = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
    buffer_add_u8(out, (uint8_t)(LEADS[more] | code >> 6 * more));
    while (more--)
        buffer_add_u8(out, (uint8_t)(0x80 | (code >> 6 * more & 0x3f)));
}

// Decodes the escape sequence at `text`, just after a backslash, and returns the number of bytes consumed. An
// unknown escape is copied unchanged.
static size_t add_escaped(struct buffer *out, const char *text)
{
    static const char LETTERS[] = "abfnrtvs\\\"'", DECODED[] = "\a\b\f\n\r\t\v \\\"'";
    size_t count = *text == 'x' ? 2 : *text == 'u' ? 4 : *text == 'U' ? 8 : 0;
    uint32_t code = count ? code_of(text + 1, count, 16) : code_of(text, 3, 8);
    if (code && count > 2 && code <= 0x10ffff) {
        add_character(out, code);
        return count + 1;
    }
    if (code && code <= UINT8_MAX) {
        buffer_add_u8(out, (uint8_t)code);
        return 3;
    }
    const char *letter = *text ? strchr(LETTERS, *text) : NULL;
    buffer_add_u8(out, (uint8_t)(letter ? DECODED[letter - LETTERS] : '\\'));
    if (*text && !letter)
        buffer_add_u8(out, (uint8_t)*text);
    return *text != '\0';
}

int unit_value_word(struct arena *arena, const char **text, const char **ret_word)
{
    struct buffer word = {0};
    const char *c = *text + strspn(*text, SPACES);
    char quote = '\0';
    if (!*c)
        return UNIT_VALUE_END;
    for (; *c && (quote || !ascii_is_space(*c)); c++) {
        if (*c == '\\')
            c += add_escaped(&word, c + 1);
        else if (quote ? *c == quote : *c == '"' || *c == '\'')
            quote = quote ? '\0' : *c;
        else
            buffer_add_u8(&word, (uint8_t)*c);
    }
    *text = c;
    *ret_word = arena_text_from_buffer(arena, &word);
    return quote ? UNIT_VALUE_OPEN : 0;
}
