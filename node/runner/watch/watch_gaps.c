#include "node/runner/watch/watch_gaps.h"

static struct hash hash_name(const char *name, uint64_t incarnation)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-watch-gap");
    hasher_add_text(&hasher, name);
    hasher_add_u64(&hasher, incarnation);
    return hasher_finish(&hasher);
}

static struct watch_gap gap_of(const struct watch_state *state)
{
    return (struct watch_gap){.job = hash_name(state->job, state->incarnation),
                              .path = hash_name(state->path, 0)};
}

static bool is_same(const struct watch_gap *a, const struct watch_gap *b)
{
    return hash_equal(&a->job, &b->job) && hash_equal(&a->path, &b->path);
}

static bool goes_before(const struct watch_gap *a, const struct watch_gap *b)
{
    return a->is_protected == b->is_protected ? a->start_ms < b->start_ms : b->is_protected;
}

void watch_gaps_open(struct watch_gaps *gaps, const struct watch_state *state, int64_t wall_ms,
                     bool is_protected)
{
    struct watch_gap *oldest = gaps->items;
    watch_gaps_close(gaps, state);
    for (size_t i = 0; i < COUNT_OF(gaps->items); i++)
        if (goes_before(&gaps->items[i], oldest))
            oldest = &gaps->items[i];
    if (oldest->is_protected && !is_protected)
        return;
    *oldest = gap_of(state);
    oldest->start_ms = wall_ms;
    oldest->is_protected = is_protected;
}

void watch_gaps_close(struct watch_gaps *gaps, const struct watch_state *state)
{
    const struct watch_gap gap = gap_of(state);
    for (size_t i = 0; i < COUNT_OF(gaps->items); i++)
        if (is_same(&gaps->items[i], &gap))
            gaps->items[i] = (struct watch_gap){0};
}

int64_t watch_gaps_start_ms(const struct watch_gaps *gaps, const struct watch_state *state, int64_t wall_ms)
{
    const struct watch_gap gap = gap_of(state);
    for (size_t i = 0; i < COUNT_OF(gaps->items); i++)
        if (is_same(&gaps->items[i], &gap) && wall_ms - gaps->items[i].start_ms < WATCH_GAPS_KEEP_MS)
            return gaps->items[i].start_ms;
    return wall_ms;
}

void watch_gaps_forget_job(struct watch_gaps *gaps, const struct watch_state *state)
{
    const struct hash job = hash_name(state->job, state->incarnation);
    for (size_t i = 0; i < COUNT_OF(gaps->items); i++)
        if (hash_equal(&gaps->items[i].job, &job))
            gaps->items[i] = (struct watch_gap){0};
}
