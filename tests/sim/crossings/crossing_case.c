#include "tests/sim/crossings/crossing_case.h"

#include <stdio.h>

enum { CANDIDATE_COUNT = 24 }; // random starting points per case

static const char *const NAMES[CROSSING_DIMENSION_COUNT][CROSSING_VALUE_COUNT_MAX] = {
    [CROSSING_TRIGGER] = {"cron", "interval", "one-time", "event", "manual", "file"},
    [CROSSING_PLACEMENT] = {"any node", "pinned", "labels", "all nodes", "shards", "rolling"},
    [CROSSING_SHAPE] = {"no dependency", "chain", "uneven diamond", "window join"},
    [CROSSING_BUSY] = {"busy queue", "busy skip", "busy replace", "busy allow"},
    [CROSSING_RETRY] = {"no retry", "retry", "retry on other"},
    [CROSSING_CATCH_UP] = {"catch-up last", "catch-up none", "catch-up all"},
    [CROSSING_DISTURBANCE] = {"undisturbed", "edit", "pause", "restart", "failover", "offline node"},
    [CROSSING_COMMAND] = {"succeeds", "overruns", "hangs", "fails once", "fails"},
};

struct coverage {
    bool has_pair[CROSSING_DIMENSION_COUNT][CROSSING_DIMENSION_COUNT][CROSSING_VALUE_COUNT_MAX]
                 [CROSSING_VALUE_COUNT_MAX];
};

size_t crossing_value_count(enum crossing_dimension dimension)
{
    size_t count = 0;
    while (count < CROSSING_VALUE_COUNT_MAX && NAMES[dimension][count])
        count++;
    return count;
}

const char *crossing_value_name(enum crossing_dimension dimension, size_t value)
{
    return NAMES[dimension][value];
}

bool crossing_case_is_valid(const struct crossing_case *crossing)
{
    const enum crossing_placement placement = crossing->values[CROSSING_PLACEMENT];
    const bool is_local = placement == PLACE_PINNED || placement == PLACE_ALL;
    if (crossing->values[CROSSING_TRIGGER] == ON_FILE && !is_local)
        return false;
    return crossing->values[CROSSING_RETRY] != RETRIES_ELSEWHERE || (!is_local && placement != PLACE_ROLLING);
}

void crossing_case_text(const struct crossing_case *crossing, char *out, size_t size)
{
    size_t used = 0;
    for (size_t i = 0; i < CROSSING_DIMENSION_COUNT && used < size; i++)
        used +=
            (size_t)snprintf(out + used, size - used, "%s%s", i ? ", " : "", NAMES[i][crossing->values[i]]);
}

// SplitMix64.
static uint64_t draw(uint64_t *state, uint64_t below)
{
    uint64_t mixed = *state += 0x9e3779b97f4a7c15;
    mixed = (mixed ^ mixed >> 30) * 0xbf58476d1ce4e5b9;
    mixed = (mixed ^ mixed >> 27) * 0x94d049bb133111eb;
    return (mixed ^ mixed >> 31) % below;
}

static size_t count_new_pairs(const struct coverage *coverage, const struct crossing_case *crossing)
{
    size_t count = 0;
    for (size_t i = 0; i < CROSSING_DIMENSION_COUNT; i++)
        for (size_t k = 0; k < i; k++)
            count += !coverage->has_pair[i][k][crossing->values[i]][crossing->values[k]];
    return count;
}

// Draws a valid case, then changes one value at a time wherever that covers more new pairs.
static struct crossing_case draw_candidate(const struct coverage *coverage, uint64_t *random)
{
    struct crossing_case best = {{0}};
    do {
        for (enum crossing_dimension i = 0; i < CROSSING_DIMENSION_COUNT; i++)
            best.values[i] = (uint8_t)draw(random, crossing_value_count(i));
    } while (!crossing_case_is_valid(&best));
    size_t best_count = count_new_pairs(coverage, &best);
    for (enum crossing_dimension i = 0; i < CROSSING_DIMENSION_COUNT; i++) {
        struct crossing_case changed = best;
        for (changed.values[i] = 0; changed.values[i] < crossing_value_count(i); changed.values[i]++) {
            const size_t count = crossing_case_is_valid(&changed) ? count_new_pairs(coverage, &changed) : 0;
            if (count > best_count) {
                best = changed;
                best_count = count;
            }
        }
    }
    return best;
}

static struct crossing_case add_case(struct coverage *coverage, uint64_t *random)
{
    struct crossing_case best = draw_candidate(coverage, random);
    for (size_t i = 1; i < CANDIDATE_COUNT; i++) {
        const struct crossing_case candidate = draw_candidate(coverage, random);
        if (count_new_pairs(coverage, &candidate) > count_new_pairs(coverage, &best))
            best = candidate;
    }
    for (size_t i = 0; i < CROSSING_DIMENSION_COUNT; i++)
        for (size_t k = 0; k < i; k++)
            coverage->has_pair[i][k][best.values[i]][best.values[k]] = true;
    return best;
}

struct crossing_case crossing_case_of(uint64_t seed)
{
    struct coverage coverage = {0};
    uint64_t random = (seed - 1) / CROSSING_BLOCK_SEEDS;
    for (uint64_t i = 0; i < (seed - 1) % CROSSING_BLOCK_SEEDS; i++)
        add_case(&coverage, &random);
    return add_case(&coverage, &random);
}
