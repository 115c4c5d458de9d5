#include "proto/base/name_index.h"

#include "proto/base/name_validation.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>
#include <string.h>

struct name_index_entry {
    const char *key; // `pattern` if that has no wildcard, otherwise ""
    size_t number;
    char *pattern; // owned
};

void name_index_deinit(struct name_index *index)
{
    for (size_t i = 0; i < index->count; i++)
        free(index->entries[i].pattern);
    free(index->entries);
    *index = (struct name_index){0};
}

void name_index_add(struct name_index *index, const char *pattern, size_t number)
{
    char *copy = base_copy_text(pattern);
    *APPEND(index->entries, index->count, index->capacity) =
        (struct name_index_entry){strpbrk(copy, "*?") ? "" : copy, number, copy};
}

static int by_key(const void *left, const void *right)
{
    const struct name_index_entry *a = left, *b = right;
    const int order = strcmp(a->key, b->key);
    return order ? order : ORDER_OF(a->number, b->number);
}

void name_index_sort(struct name_index *index)
{
    if (index->count)
        qsort(index->entries, index->count, sizeof *index->entries, by_key);
}

// Never reports equality, so that a search ends before the first of several equal entries.
static int by_lower_bound(const void *entry, const void *wanted)
{
    return by_key(entry, wanted) < 0 ? -1 : 1;
}

// Returns the lowest matching number under `key` from `first` to before `end`, or else `end`.
static size_t find_under(const struct name_index *index, const char *key, const char *name, size_t first,
                         size_t end)
{
    size_t at;
    (void)sorted_find(SORTED(index->entries, index->count, by_lower_bound),
                      &(struct name_index_entry){.key = key, .number = first}, &at);
    const struct name_index_entry limit = {.key = key, .number = end};
    for (; at < index->count && by_key(&index->entries[at], &limit) < 0; at++)
        if (name_glob(index->entries[at].pattern, name))
            return index->entries[at].number;
    return end;
}

size_t name_index_find(const struct name_index *index, const char *name, size_t first)
{
    return find_under(index, "", name, first, find_under(index, name, name, first, SIZE_MAX));
}
