// label_selector.c - matches a node's labels against a selector.
#include "proto/record/authority_records.h"

#include <string.h>

const char *labels_find(const struct labels *labels, const char *key)
{
    for (size_t i = 0; i < labels->count; i++)
        if (strcmp(labels->items[i].key, key) == 0)
            return labels->items[i].value;
    return NULL;
}

bool labels_cover(const struct labels *labels, const struct labels *wanted)
{
    for (size_t i = 0; i < wanted->count; i++) {
        const char *value = labels_find(labels, wanted->items[i].key);
        if (!value || !name_matches(wanted->items[i].value, value))
            return false;
    }
    return true;
}

bool labels_equal(const struct labels *a, const struct labels *b)
{
    return a->count == b->count && labels_cover(a, b);
}

bool label_selector_mentions(const char *selector, const char *name, const struct labels *labels)
{
    const char *sign = strstr(selector, "!=");
    if (!sign)
        return name_glob(selector + (selector[0] == '!'), name);
    for (size_t i = 0; i < labels->count; i++)
        if (bytes_equal(bytes_of_text(labels->items[i].key), bytes_of(selector, (size_t)(sign - selector))))
            return name_matches(sign + 2, labels->items[i].value);
    return false;
}

bool label_selectors_allow(const char *const *selectors, size_t count, const char *name,
                           const struct labels *labels)
{
    bool has_names = false, is_named = false;
    for (size_t i = 0; i < count; i++) {
        const bool excludes = strchr(selectors[i], '!'),
                   is_mentioned = label_selector_mentions(selectors[i], name, labels);
        if (excludes && is_mentioned)
            return false;
        has_names |= !excludes;
        is_named |= is_mentioned;
    }
    return is_named || !has_names;
}
