#include "proto/record/step_values.h"

#include <string.h>

#include "proto/base/limits.h"
#include "proto/base/name_validation.h"

static bool has_only(struct bytes text, const char *punctuation)
{
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t c = text.data[i];
        if (!(c >= 'A' && c <= 'Z') && !(c >= 'a' && c <= 'z') && !(c >= '0' && c <= '9') &&
            !(c && strchr(punctuation, c)))
            return false;
    }
    return true;
}

// Returns the part of `rest` before the first `separator`, and removes that part and the separator.
static struct bytes cut(struct bytes *rest, char separator)
{
    const uint8_t *end = memchr(rest->data, separator, rest->size);
    const struct bytes part = bytes_of(rest->data, end ? (size_t)(end - rest->data) : rest->size);
    const size_t used = part.size + (end != NULL);
    *rest = bytes_of(rest->data + used, rest->size - used);
    return part;
}

bool values_is_key(struct bytes key)
{
    return key.size && key.size <= LIMIT_NAME_SIZE_MAX && has_only(key, "_-");
}

size_t values_find_malformed(struct bytes text)
{
    for (size_t number = 1; text.size; number++) {
        struct bytes line = cut(&text, '\n');
        if (line.size && (!memchr(line.data, '=', line.size) || !values_is_key(cut(&line, '=')) ||
                          !name_is_text(line, SIZE_MAX)))
            return number;
    }
    return 0;
}

bool values_find(struct bytes text, const char *key, struct bytes *ret_value)
{
    bool is_found = false;
    while (text.size) {
        struct bytes line = cut(&text, '\n');
        if (!memchr(line.data, '=', line.size) || !bytes_equal(cut(&line, '='), bytes_of_text(key)))
            continue;
        *ret_value = line;
        is_found = true;
    }
    return is_found;
}

bool values_is_plain(struct bytes value)
{
    return has_only(value, "._:/@+=,-") && (!value.size || value.data[0] != '-');
}

// --- lists ---

struct list_reader {
    struct bytes key, end; // of the open list; `end` is empty outside a list
    uint32_t count;        // of its items so far
};

enum line_kind { LINE_VALUE, LINE_BEGIN, LINE_ITEM, LINE_BLANK, LINE_END };

static enum line_kind read_line(struct list_reader *list, struct bytes line)
{
    if (!list->end.size) {
        const struct bytes key = cut(&line, '<');
        if (!values_is_key(key) || cut(&line, '<').size || !values_is_key(line))
            return LINE_VALUE;
        *list = (struct list_reader){.key = key, .end = line};
        return LINE_BEGIN;
    }
    if (bytes_equal(line, list->end)) {
        list->end.size = 0;
        return LINE_END;
    }
    list->count += line.size > 0;
    return line.size ? LINE_ITEM : LINE_BLANK;
}

bool values_is_item(struct bytes item)
{
    return item.size && name_is_text(item, LIMIT_ITEM_SIZE_MAX);
}

size_t values_split(struct bytes text, struct buffer *values, struct buffer *lists)
{
    CLEANUP(buffer_deinit) struct buffer lengths = {0};
    struct list_reader list = {0};
    size_t malformed = 0, begin = 0;
    for (size_t number = 1; text.size; number++) {
        const struct bytes line = cut(&text, '\n');
        const enum line_kind kind = read_line(&list, line);
        buffer_add(kind == LINE_VALUE ? values : lists, line.data, (size_t)(text.data - line.data));
        if (kind == LINE_BEGIN)
            begin = number;
        if (kind == LINE_END)
            buffer_add_format(&lengths, "\n%.*s=%u", (int)list.key.size, (const char *)list.key.data,
                              (unsigned)list.count);
        const bool is_valid =
            kind == LINE_VALUE ? !values_find_malformed(line) : kind != LINE_ITEM || values_is_item(line);
        if (!is_valid && !malformed)
            malformed = number;
    }
    buffer_add(values, lengths.data, lengths.size); // last, so that no value replaces one
    return list.end.size && !malformed ? begin : malformed;
}

struct values_list values_list_of(struct bytes values, const struct content_ref *lists, const char *key)
{
    struct values_list list = {.content = *lists};
    struct bytes digits;
    if (!lists->size_bytes || !values_find(values, key, &digits) || !digits.size)
        return (struct values_list){0};
    for (size_t i = 0; i < digits.size; i++) {
        if (digits.data[i] < '0' || digits.data[i] > '9' || list.count > LIMIT_LISTS_SIZE_MAX)
            return (struct values_list){0};
        list.count = list.count * 10 + (uint32_t)(digits.data[i] - '0');
    }
    return list;
}

struct bytes values_item(struct bytes lists, const char *key, uint32_t number)
{
    struct list_reader list = {0};
    struct bytes item = {0};
    while (lists.size) {
        const struct bytes line = cut(&lists, '\n');
        const enum line_kind kind = read_line(&list, line);
        if (kind == LINE_BEGIN && bytes_equal(list.key, bytes_of_text(key)))
            item.size = 0;
        if (kind == LINE_ITEM && list.count == number && bytes_equal(list.key, bytes_of_text(key)))
            item = line;
    }
    return item;
}

uint64_t values_list_tag(const struct values_list *list, const char *key)
{
    return short_hash(list->content.hash.b, bytes_of_text(key)) | 1;
}
