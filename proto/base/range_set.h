// range_set.h - a set of positions in numbered series, stored as maximal ranges, like the scoreboard of TCP's
// selective acknowledgements (RFC 2018).
#ifndef PROTO_BASE_RANGE_SET_H
#define PROTO_BASE_RANGE_SET_H

#include "proto/base/base.h"

struct range { // the positions from `from` up to, but not including, `until`; empty if the two are equal
    uint64_t series, from, until;
};

struct range_set {       // a zeroed struct is empty
    struct range *items; // owned; in order, and no two touch
    size_t count, capacity;
    uint64_t size; // number of positions
};

bool range_is_before(struct range a, struct range b); // compares their first positions

void range_set_deinit(struct range_set *set); // leaves it empty

// Adds a range that is not empty. Returns the set's range that now contains it.
struct range range_set_add(struct range_set *set, struct range range);
void range_set_remove(struct range_set *set, struct range range);

// Returns the first part of `range` that the set lacks, which is empty if there is none.
struct range range_set_find_gap(const struct range_set *set, struct range range);
bool range_set_covers(const struct range_set *set, struct range range);
bool range_set_covers_all(const struct range_set *set, const struct range_set *other);
bool range_set_overlaps(const struct range_set *set, struct range range);

#endif
