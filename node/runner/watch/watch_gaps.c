#include "node/runner/watch/watch_gaps.h"

static struct hash hash_name(const char *name, uint64_t incarnation)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-watch-gap");
    hasher_add_text(&hasher, name);
    hasher_add_u64(&hasher, incarnation);
    return hasher_finish(&hasher);
}

static struct watch_gap gap_of(const struct watch_state *state, int64_t start_ms)
{
    return (struct watch_gap){hash_name(state->job, state->incarnation), hash_name(state->path, 0), start_ms};
}

static bool is_same(const struct watch_gap *a, const struct watch_gap *b)
{
    return hash_equal(&a->job, &b->job) && hash_equal(&a->path, &b->path);
}

void watch_gaps_open(struct watch_gaps *gaps, const struct watch_state *state, int64_t wall_ms)
{
    struct watch_gap *oldest = gaps->items;
    watch_gaps_close(gaps, state);
    for (size_t i = 0; i < COUNT_OF(gaps->items); i++)
        if (gaps->items[i].start_ms < oldest->start_ms)
            oldest = &gaps->items[i];
    *oldest = gap_of(state, wall_ms);
}

void watch_gaps_close(struct watch_gaps *gaps, const struct watch_state *state)
{
    const struct watch_gap gap = gap_of(state, 0);
    for (size_t i = 0; i < COUNT_OF(gaps->items); i++)
        if (is_same(&gaps->items[i], &gap))
            gaps->items[i] = (struct watch_gap){0};
}

int64_t watch_gaps_start_ms(const struct watch_gaps *gaps, const struct watch_state *state, int64_t wall_ms)
{
    const struct watch_gap gap = gap_of(state, 0);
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
