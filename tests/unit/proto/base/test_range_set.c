// test_range_set.c - compares a range set with a table of booleans.
#include "proto/base/range_set.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { SERIES_COUNT = 3, LENGTH = 40 };

static uint64_t draw(uint64_t *seed, uint64_t bound)
{
    *seed = *seed * UINT64_C(6364136223846793005) + 1;
    return (*seed >> 33) % bound;
}

static void agrees_with_a_table(void **state)
{
    (void)state;
    CLEANUP(range_set_deinit) struct range_set set = {0};
    bool has[SERIES_COUNT][LENGTH + 1] = {0};
    uint64_t seed = 1;
    for (size_t round = 0; round < 20000; round++) {
        struct range range = {.series = draw(&seed, SERIES_COUNT)};
        range.from = draw(&seed, LENGTH - 8);
        range.until = range.from + 1 + draw(&seed, 8);
        bool *row = has[range.series];
        struct range gap = range;
        while (gap.from < range.until && row[gap.from])
            gap.from++;
        for (gap.until = gap.from; gap.until < range.until && !row[gap.until];)
            gap.until++;
        const struct range found = range_set_find_gap(&set, range);
        assert_memory_equal(&found, &gap, sizeof gap);
        assert_int_equal(range_set_overlaps(&set, range), gap.until - gap.from < range.until - range.from);
        const bool adds = draw(&seed, 2);
        if (adds)
            range_set_add(&set, range);
        else
            range_set_remove(&set, range);
        for (uint64_t i = range.from; i < range.until; i++)
            row[i] = adds;
        size_t size = 0, count = 0;
        for (size_t s = 0; s < SERIES_COUNT; s++)
            for (size_t i = 0; i < LENGTH; i++) {
                size += has[s][i];
                count += has[s][i] && !has[s][i + 1];
            }
        assert_int_equal(set.size, size);
        assert_int_equal(set.count, count);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(agrees_with_a_table)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
