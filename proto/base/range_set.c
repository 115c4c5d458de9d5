#include "proto/base/range_set.h"

#include <assert.h>
#include <stdlib.h>

#include "proto/base/sorted_array.h"

bool range_is_before(struct range a, struct range b)
{
    return a.series != b.series ? a.series < b.series : a.from < b.from;
}

void range_set_deinit(struct range_set *set)
{
    free(set->items);
    *set = (struct range_set){0};
}

static int by_end(const void *element, const void *key)
{
    const struct range *item = element, *range = key;
    return (item->series != range->series ? item->series < range->series : item->until <= range->from) ? -1
                                                                                                       : 1;
}

// Returns the index of the first item that ends after the start of `range`.
static size_t seek(const struct range_set *set, struct range range)
{
    size_t at;
    (void)sorted_find(SORTED(set->items, set->count, by_end), &range, &at);
    return at;
}

static bool overlaps_at(const struct range_set *set, size_t at, struct range range)
{
    return at < set->count && set->items[at].series == range.series && set->items[at].from < range.until;
}

static void insert_at(struct range_set *set, size_t at, struct range range)
{
    *SORTED_INSERT(set->items, set->count, set->capacity, at) = range;
    set->size += range.until - range.from;
}

static struct range remove_at(struct range_set *set, size_t at)
{
    const struct range range = set->items[at];
    SORTED_REMOVE(set->items, set->count, at);
    set->size -= range.until - range.from;
    return range;
}

struct range range_set_add(struct range_set *set, struct range range)
{
    assert(range.from < range.until);
    const struct range touching = {range.series, range.from - (range.from > 0), range.until + 1};
    const size_t at = seek(set, touching);
    while (overlaps_at(set, at, touching)) {
        const struct range merged = remove_at(set, at);
        range.from = MIN_OF(range.from, merged.from);
        range.until = MAX_OF(range.until, merged.until);
    }
    insert_at(set, at, range);
    return range;
}

void range_set_remove(struct range_set *set, struct range range)
{
    assert(range.from < range.until);
    for (size_t at = seek(set, range); overlaps_at(set, at, range);) {
        const struct range cut = remove_at(set, at);
        if (cut.from < range.from)
            insert_at(set, at++, (struct range){cut.series, cut.from, range.from});
        if (cut.until > range.until)
            insert_at(set, at++, (struct range){cut.series, range.until, cut.until});
    }
}

struct range range_set_find_gap(const struct range_set *set, struct range range)
{
    size_t at = seek(set, range);
    if (overlaps_at(set, at, range) && set->items[at].from <= range.from) {
        range.from = MIN_OF(set->items[at].until, range.until);
        at++;
    }
    if (overlaps_at(set, at, range))
        range.until = set->items[at].from;
    return range;
}

bool range_set_covers(const struct range_set *set, struct range range)
{
    const struct range gap = range_set_find_gap(set, range);
    return gap.from == gap.until;
}

bool range_set_covers_all(const struct range_set *set, const struct range_set *other)
{
    for (size_t i = 0; i < other->count; i++)
        if (!range_set_covers(set, other->items[i]))
            return false;
    return true;
}

bool range_set_overlaps(const struct range_set *set, struct range range)
{
    return overlaps_at(set, seek(set, range), range);
}
