#include "node/io/json/json_slice.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/name_validation.h"

enum { DEPTH_MAX = 512 };

static const char BLANKS[] = " \t\r\n", DIGITS[] = "0123456789";

// --- scanning: each function advances `text`, and returns true if it has found what it looks for ---

static bool skip_one(struct bytes *text, const char *set)
{
    while (text->size && *set && (uint8_t)*set != text->data[0])
        set++;
    if (!text->size || !*set)
        return false;
    *text = bytes_of(text->data + 1, text->size - 1);
    return true;
}

static bool skip_all(struct bytes *text, const char *set)
{
    const size_t size = text->size;
    while (skip_one(text, set))
        continue;
    return text->size < size;
}

static bool skip_word(struct bytes *text, const char *word)
{
    const size_t size = strlen(word);
    if (text->size < size || memcmp(text->data, word, size) != 0)
        return false;
    *text = bytes_of(text->data + size, text->size - size);
    return true;
}

static bool skip_separator(struct bytes *text, const char *set)
{
    skip_all(text, BLANKS);
    const bool is_found = skip_one(text, set);
    skip_all(text, BLANKS);
    return is_found;
}

static bool skip_escape(struct bytes *text)
{
    if (!skip_one(text, "u"))
        return skip_one(text, "\"\\/bfnrt");
    size_t count = 0;
    while (count < 4 && skip_one(text, "0123456789abcdefABCDEF"))
        count++;
    return count == 4;
}

static bool skip_string(struct bytes *text)
{
    if (!skip_one(text, "\""))
        return false;
    while (text->size) {
        const uint8_t byte = *text->data++;
        text->size--;
        if (byte == '"' || byte < ' ' || (byte == '\\' && !skip_escape(text)))
            return byte == '"';
    }
    return false;
}

static bool skip_number(struct bytes *text)
{
    skip_one(text, "-");
    if ((!skip_one(text, "0") && !skip_all(text, DIGITS)) || (skip_one(text, ".") && !skip_all(text, DIGITS)))
        return false;
    if (!skip_one(text, "eE"))
        return true;
    skip_one(text, "+-");
    return skip_all(text, DIGITS);
}

static bool skip_value(struct bytes *text, size_t depth)
{
    if (text->size && text->data[0] == '"')
        return skip_string(text);
    const bool is_object = skip_one(text, "{");
    const char *end = is_object ? "}" : "]";
    if (!is_object && !skip_one(text, "["))
        return skip_word(text, "true") || skip_word(text, "false") || skip_word(text, "null") ||
               skip_number(text);
    skip_all(text, BLANKS);
    if (skip_one(text, end))
        return true;
    do {
        if (is_object && !(skip_string(text) && skip_separator(text, ":")))
            return false;
        if (depth == DEPTH_MAX || !skip_value(text, depth + 1))
            return false;
    } while (skip_separator(text, ","));
    return skip_one(text, end);
}

// Like skip_value(), for a text that slice_parse() has checked. Each level of a selection scans it again, at
// a cost that the work budget counts by its size.
static bool skip_checked(struct bytes *text)
{
    size_t depth = 1;
    if (!skip_one(text, "{["))
        return skip_value(text, 0);
    while (depth && text->size) {
        const uint8_t byte = *text->data;
        depth += byte == '{' || byte == '[';
        depth -= byte == '}' || byte == ']';
        if (byte == '"')
            skip_string(text);
        else
            *text = (struct bytes){.data = text->data + 1, .size = text->size - 1};
    }
    return !depth;
}

// Returns the next value of a checked text, or nothing.
static struct bytes read_value(struct bytes *text)
{
    const struct bytes start = *text;
    return skip_checked(text) ? bytes_of(start.data, start.size - text->size) : (struct bytes){0};
}

// --- selecting ---

static bool is_container(struct bytes value)
{
    return skip_one(&value, "{[");
}

struct bytes slice_parse(struct bytes text)
{
    skip_all(&text, BLANKS);
    struct bytes value = text;
    value.size = skip_value(&text, 0) ? value.size - text.size : 0;
    skip_all(&text, BLANKS);
    return !text.size && is_container(value) && name_is_text(value, value.size) ? value : (struct bytes){0};
}

bool slice_next(struct bytes container, struct slice_item *item)
{
    const size_t at = item->value.size ? (size_t)(item->value.data - container.data) + item->value.size : 0;
    struct bytes rest = bytes_of(container.data + at, container.size - at);
    if (!skip_separator(&rest, "{[,"))
        return false;
    item->value = read_value(&rest);
    if (skip_separator(&rest, ":"))
        *item = (struct slice_item){item->value, read_value(&rest)};
    return item->value.size > 0;
}

void slice_add_text(struct bytes value, struct buffer *out)
{
    if (value.data[0] != '"') {
        buffer_add(out, value.data, value.data[0] == 'n' ? 0 : value.size);
        return;
    }
    json_auto_t *decoded = memchr(value.data, '\\', value.size)
                               ? json_loadb((const char *)value.data, value.size, JSON_DECODE_ANY, NULL)
                               : NULL;
    if (decoded)
        buffer_add_text(out, json_string_value(decoded));
    else // also for an escaped zero byte or half of a surrogate pair
        buffer_add(out, value.data + 1, value.size - 2);
}

static struct bytes find_item(struct bytes container, const char *step, size_t size,
                              struct work_budget *budget)
{
    CLEANUP(buffer_deinit) struct buffer key = {0};
    const size_t wanted = size && strspn(step, DIGITS) == size ? strtoul(step, NULL, 10) : SIZE_MAX;
    struct bytes found = bytes_of_text("null");
    struct slice_item item = {0};
    for (size_t index = 0; slice_next(container, &item) && work_budget_spend(budget, SLICE_ITEM_STEPS);
         index++) {
        buffer_clear(&key);
        if (item.key.size)
            slice_add_text(item.key, &key);
        if (item.key.size ? bytes_equal(buffer_view(&key), bytes_of(step, size)) : index == wanted)
            found = item.value;
    }
    return found;
}

static void add_compact(struct bytes value, struct buffer *out)
{
    for (; value.size; skip_all(&value, BLANKS)) {
        const struct bytes start = value;
        if (!skip_string(&value))
            value = bytes_of(start.data + 1, start.size - 1);
        buffer_add(out, start.data, start.size - value.size);
    }
}

void slice_select(struct bytes value, const char *path, struct work_budget *budget, struct buffer *out)
{
    const size_t size = strcspn(path, ".");
    const char *rest = path + size + (path[size] == '.');
    if (!work_budget_spend(budget, SLICE_ITEM_STEPS + size + value.size)) {
        buffer_add_text(out, "null");
    } else if (!path[0]) {
        add_compact(value, out);
    } else if (size == 1 && path[0] == '*' && is_container(value)) {
        const char *separator = "";
        buffer_add_text(out, "[");
        for (struct slice_item item = {0}; !budget->is_exceeded && slice_next(value, &item);
             separator = ",") {
            buffer_add_text(out, separator);
            slice_select(item.value, rest, budget, out);
        }
        buffer_add_text(out, "]");
    } else {
        slice_select(find_item(value, path, size, budget), rest, budget, out);
    }
}
