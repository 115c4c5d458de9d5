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
