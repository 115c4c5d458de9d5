// scenario_crossing_pairs.c - the suite's crossing seeds cover every pair of values that a job can have.
#include "tests/sim/crossings/crossing_case.h"
#include "tests/sim/world/scenario.h"

enum { VALUE_COUNT = CROSSING_DIMENSION_COUNT * CROSSING_VALUE_COUNT_MAX };

struct pairs {
    bool has[VALUE_COUNT][VALUE_COUNT];
    size_t count;
};

static void add_pairs(struct pairs *pairs, const struct crossing_case *crossing)
{
    for (size_t i = 0; i < CROSSING_DIMENSION_COUNT; i++) {
        for (size_t k = 0; k < i; k++) {
            bool *has = &pairs->has[i * CROSSING_VALUE_COUNT_MAX + crossing->values[i]]
                                   [k * CROSSING_VALUE_COUNT_MAX + crossing->values[k]];
            pairs->count += !*has;
            *has = true;
        }
    }
}

// Steps through the whole product like an odometer. Returns false after the last case.
static bool advance(struct crossing_case *crossing)
{
    for (enum crossing_dimension i = 0; i < CROSSING_DIMENSION_COUNT; i++) {
        if (++crossing->values[i] < crossing_value_count(i))
            return true;
        crossing->values[i] = 0;
    }
    return false;
}

static void each_block_of_seeds_covers_every_valid_pair(void **state)
{
    (void)state;
    struct pairs all = {0}, valid = {0};
    struct crossing_case crossing = {{0}};
    do {
        add_pairs(&all, &crossing);
        if (crossing_case_is_valid(&crossing))
            add_pairs(&valid, &crossing);
    } while (advance(&crossing));
    // `add` refuses a file trigger with 4 placements, `retry_on: other` with 3, and so these two together.
    assert_int_equal(all.count - valid.count, 4 + 3 + 1);
    for (uint64_t block = 0; block < 3; block++) { // sim.crossings runs the first block
        struct pairs covered = {0};
        for (uint64_t i = 1; i <= CROSSING_BLOCK_SEEDS; i++) {
            crossing = crossing_case_of(block * CROSSING_BLOCK_SEEDS + i);
            assert_true(crossing_case_is_valid(&crossing));
            add_pairs(&covered, &crossing);
        }
        assert_int_equal(covered.count, valid.count);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_block_of_seeds_covers_every_valid_pair)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
