#include "node/cli/output/terminal_escaping.h"

#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "proto/base/name_validation.h"
#include "proto/base/unicode.h"

// Zero-width characters: combining marks, joiners and variation selectors.
static const struct unicode_range ZERO_WIDTH[] = {
    {0x0300, 0x036f}, {0x0483, 0x0489}, {0x0591, 0x05bd}, {0x0610, 0x061a},
    {0x064b, 0x065f}, {0x0670, 0x0670}, {0x06d6, 0x06dc}, {0x0e31, 0x0e31},
    {0x0e34, 0x0e3a}, {0x0e47, 0x0e4e}, {0x1ab0, 0x1aff}, {0x1dc0, 0x1dff},
    {0x20d0, 0x20ff}, {0xfe00, 0xfe0f}, {0xfe20, 0xfe2f}, {0xe0100, 0xe01ef},
};

// Double-width characters: East Asian wide and fullwidth, and the emoji that terminals draw wide.
static const struct unicode_range WIDE[] = {
    {0x1100, 0x115f},   {0x231a, 0x231b},   {0x2329, 0x232a},   {0x23e9, 0x23ec},   {0x25fd, 0x25fe},
    {0x2614, 0x2615},   {0x2648, 0x2653},   {0x26a1, 0x26a1},   {0x26c4, 0x26c5},   {0x2705, 0x2705},
    {0x274c, 0x274c},   {0x2753, 0x2755},   {0x2795, 0x2797},   {0x2e80, 0x303e},   {0x3041, 0x33ff},
    {0x3400, 0x4dbf},   {0x4e00, 0x9fff},   {0xa000, 0xa4cf},   {0xa960, 0xa97f},   {0xac00, 0xd7a3},
    {0xf900, 0xfaff},   {0xfe30, 0xfe6f},   {0xff00, 0xff60},   {0xffe0, 0xffe6},   {0x1f300, 0x1f64f},
    {0x1f680, 0x1f6ff}, {0x1f900, 0x1f9ff}, {0x1fa70, 0x1faff}, {0x20000, 0x3fffd},
};

static void add_escape(struct buffer *out, uint32_t character)
{
    if (character == '\n' || character == '\t' || character == '\r')
        buffer_add_format(out, "\\%c", character == '\n' ? 'n' : character == '\t' ? 't' : 'r');
    else if (character < 0x100)
        buffer_add_format(out, "\\x%02x", (unsigned)character);
    else
        buffer_add_format(out, character < 0x10000 ? "\\u%04x" : "\\U%06x", (unsigned)character);
}

// Returns the length of the leading run of printable ASCII. This is the fast path for almost all text.
static size_t plain_size(struct bytes text)
{
    size_t size = 0;
    while (size < text.size && text.data[size] >= ' ' && text.data[size] < 0x7f)
        size++;
    return size;
}

void terminal_escape(struct bytes text, enum terminal_lines lines, struct buffer *out)
{
    while (text.size) {
        uint32_t character = ' ';
        size_t size = plain_size(text);
        if (!size)
            size = unicode_decode(text, &character);
        bool passes = lines == TERMINAL_MANY_LINES && (character == '\n' || character == '\t');
        bool is_control = character < 0x20 || (character >= 0x7f && character < 0xa0);
        if (size == 0) {
            add_escape(out, text.data[0]);
            size = 1;
        } else if (!passes && (is_control || unicode_is_deceptive(character))) {
            add_escape(out, character);
        } else {
            buffer_add(out, text.data, size);
        }
        text = bytes_of(text.data + size, text.size - size);
    }
}

char *terminal_escape_text(const char *text)
{
    struct buffer out = {0};
    if (!text[plain_size(bytes_of_text(text))])
        return base_copy_text(text);
    terminal_escape(bytes_of_text(text), TERMINAL_ONE_LINE, &out);
    buffer_add_u8(&out, 0);
    return (char *)out.data;
}

// Removes the first character from `rest` and returns its display width.
static size_t next_width(struct bytes *rest)
{
    uint32_t character = 0;
    size_t size = unicode_decode(*rest, &character), step = MAX_OF(size, (size_t)1);
    *rest = bytes_of(rest->data + step, rest->size - step);
    if (size && unicode_is_within(character, ZERO_WIDTH, COUNT_OF(ZERO_WIDTH)))
        return 0;
    return size && unicode_is_within(character, WIDE, COUNT_OF(WIDE)) ? 2 : 1;
}

size_t terminal_width(const char *text)
{
    struct bytes rest = bytes_of_text(text);
    size_t width = plain_size(rest);
    rest = bytes_of(rest.data + width, rest.size - width);
    while (rest.size)
        width += next_width(&rest);
    return width;
}

size_t terminal_fitting_size(const char *text, size_t width)
{
    struct bytes rest = bytes_of_text(text);
    size_t total = rest.size, size = 0;
    for (size_t used = 0; rest.size && (used += next_width(&rest)) <= width;)
        size = total - rest.size;
    return size;
}

size_t terminal_columns(FILE *stream)
{
    const size_t min_width = 40; // narrower terminals are treated as this wide, because no table would fit
    const char *chosen = getenv("COLUMNS");
    long columns = chosen ? strtol(chosen, NULL, 10) : 0;
    struct winsize size;
    if (columns <= 0 && ioctl(fileno(stream), TIOCGWINSZ, &size) == 0)
        columns = size.ws_col ? size.ws_col : 80;
    return columns > 0 ? MAX_OF((size_t)columns, min_width) : SIZE_MAX;
}

bool terminal_has_colour(FILE *stream)
{
    const char *no_color = getenv("NO_COLOR");
    const char *kind = getenv("TERM");
    return isatty(fileno(stream)) && !(no_color && *no_color) && !(kind && strcmp(kind, "dumb") == 0);
}

const char *terminal_start(enum terminal_colour colour)
{
    static const char *const STARTS[] = {
        [TERMINAL_PLAIN] = "",        [TERMINAL_BOLD] = "\x1b[1m",   [TERMINAL_DIM] = "\x1b[2m",
        [TERMINAL_RED] = "\x1b[31m",  [TERMINAL_GREEN] = "\x1b[32m", [TERMINAL_YELLOW] = "\x1b[33m",
        [TERMINAL_BLUE] = "\x1b[34m",
    };
    return STARTS[colour];
}

const char *terminal_reset(enum terminal_colour colour)
{
    return colour == TERMINAL_PLAIN ? "" : "\x1b[0m";
}

enum terminal_colour terminal_colour_of(enum ledger_status status)
{
    if (!ledger_status_is(status, LEDGER_IS_UNSUCCESSFUL))
        return status == LEDGER_OK ? TERMINAL_GREEN : TERMINAL_BLUE;
    // A blocked run is shown in yellow rather than red, because it may still run once it is unblocked.
    return ledger_status_is(status, LEDGER_IS_PROBLEM) && status != LEDGER_BLOCKED ? TERMINAL_RED
                                                                                   : TERMINAL_YELLOW;
}
