#include "node/cli/jobfile/yaml_writer.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "node/calendar/duration.h"
#include "node/calendar/trigger_error.h"
#include "node/cli/output/terminal_escaping.h"
#include "proto/base/unicode.h"

#define NESTED_LINE "\n      " // newline and indentation for a value nested under a job's key

// Returns true for a duration such as "90s" or "2h30m", which no YAML parser mistakes for a number.
static bool is_duration(const char *text)
{
    uint64_t ms;
    struct trigger_error ignored;
    return duration_parse(text, &ms, &ignored);
}

// Returns true if `text` needs no quotes: a word or path that no YAML parser mistakes for a number, boolean
// or null.
static bool is_plain(const char *text)
{
    static const char *const SPECIAL[] = {"true", "false", "null", "yes", "no", "on", "off", "y", "n"};
    size_t size = strlen(text);
    if (is_duration(text))
        return true;
    if (size == 0 || (!isalpha((unsigned char)text[0]) && text[0] != '/'))
        return false;
    for (size_t i = 0; i < COUNT_OF(SPECIAL); i++) {
        if (strcasecmp(text, SPECIAL[i]) == 0)
            return false;
    }
    return strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/_.+-") == size;
}

// Returns true if `c` must be escaped in a double-quoted YAML string, or could mislead a user who reviews the
// job before signing.
static bool needs_escape(uint32_t c)
{
    return c < 0x20 || c == '"' || c == '\\' || (c >= 0x7f && c < 0xa0) || c == 0xfffe || c == 0xffff ||
           unicode_is_deceptive(c);
}

void yaml_writer_value(struct buffer *out, const char *text)
{
    struct bytes rest = bytes_of_text(text);
    if (is_plain(text)) {
        buffer_add_text(out, text);
        return;
    }
    buffer_add_text(out, "\"");
    while (rest.size) {
        uint32_t c = 0;
        size_t size = unicode_decode(rest, &c);
        assert(size); // definitions hold valid UTF-8
        if (c == '"' || c == '\\')
            buffer_add_format(out, "\\%c", (char)c);
        else if (c == '\n' || c == '\t')
            buffer_add_format(out, "\\%c", c == '\n' ? 'n' : 't');
        else if (needs_escape(c))
            buffer_add_format(out,
                              c < 0x100     ? "\\x%02" PRIx32
                              : c < 0x10000 ? "\\u%04" PRIx32
                                            : "\\U%08" PRIx32,
                              c);
        else
            buffer_add(out, rest.data, size);
        rest = bytes_of(rest.data + size, rest.size - size);
    }
    buffer_add_text(out, "\"");
}

void yaml_writer_comment(struct buffer *out, const char *text)
{
    for (struct bytes rest = bytes_of_text(text); rest.size;) {
        uint32_t c = 0;
        size_t size = unicode_decode(rest, &c);
        bool is_safe = size && (!needs_escape(c) || c == '"' || c == '\\' || c == '\t');
        buffer_add(out, is_safe ? (const void *)rest.data : "?", is_safe ? size : 1);
        size += !size;
        rest = bytes_of(rest.data + size, rest.size - size);
    }
}

void yaml_writer_values(struct buffer *out, const char *const *texts, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        buffer_add_text(out, i ? ", " : "[");
        yaml_writer_value(out, texts[i]);
    }
    buffer_add_text(out, count ? "]" : "");
}

void yaml_writer_text(struct buffer *out, const char *text)
{
    if (text && text[0])
        yaml_writer_value(out, text);
}

// Returns true if `text` can be written as a literal block: it has several lines, does not begin with white
// space, and has no character that needs an escape.
static bool is_block(const char *text)
{
    const char *newline = strchr(text, '\n');
    for (struct bytes rest = bytes_of_text(text); rest.size;) {
        uint32_t c = 0;
        const size_t size = unicode_decode(rest, &c);
        if (!size || (needs_escape(c) && c != '\n' && c != '\t' && c != '"' && c != '\\'))
            return false;
        rest = bytes_of(rest.data + size, rest.size - size);
    }
    return newline && newline[1] && !strchr(" \t\n", text[0]);
}

void yaml_writer_lines(struct buffer *out, const char *text)
{
    if (!text || !is_block(text)) {
        yaml_writer_text(out, text);
        return;
    }
    const char *end = text + strlen(text);
    buffer_add_text(out, end[-1] != '\n' ? "|-" : end[-2] == '\n' ? "|+" : "|");
    for (size_t size; text < end; text += size + 1) {
        size = strcspn(text, "\n");
        buffer_add_format(out, "%s%.*s", size ? NESTED_LINE : "\n", (int)size, text);
    }
}

void yaml_writer_duration(struct buffer *out, uint64_t ms)
{
    char text[DURATION_TEXT_SIZE];
    duration_print(ms, text);
    yaml_writer_value(out, text);
}

void yaml_writer_labels(struct buffer *out, const struct labels *labels)
{
    for (size_t i = 0; i < labels->count; i++) {
        buffer_add_text(out, i ? ", " : "{");
        yaml_writer_value(out, labels->items[i].key);
        buffer_add_text(out, ": ");
        yaml_writer_value(out, labels->items[i].value);
    }
    buffer_add_text(out, labels->count ? "}" : "");
}

void yaml_writer_instant(struct buffer *out, int64_t at_ms)
{
    char text[INSTANT_TEXT_SIZE];
    instant_print(at_ms, text);
    yaml_writer_value(out, text);
}

void yaml_writer_pairs(struct buffer *out, const struct definition_pair *pairs, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        buffer_add_text(out, NESTED_LINE);
        yaml_writer_value(out, pairs[i].key);
        buffer_add_text(out, ": ");
        yaml_writer_value(out, pairs[i].value);
    }
}
