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
