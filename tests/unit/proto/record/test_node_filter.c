// test_node_filter.c - any subset of the largest fleet fits into a run request, and is exact.
#include "proto/record/node_filter.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct node_id id_of(size_t number)
{
    return (struct node_id){{1, (uint8_t)(number >> 8), (uint8_t)number}};
}

static void subsets_of_the_largest_fleet_are_exact(void **state)
{
    (void)state;
    enum { COUNT = LIMIT_MEMBER_COUNT_MAX };
    const size_t included_counts[] = {0, 1, 257, COUNT / 2, COUNT - 1000, COUNT - 1, COUNT};
    AUTO_FREE struct node_filter_item *items = base_alloc(COUNT, sizeof *items);
    for (size_t k = 0; k < COUNT_OF(included_counts); k++) {
        CLEANUP(buffer_deinit) struct buffer filter = {0};
        for (size_t i = 0; i < COUNT; i++)
            items[i] = (struct node_filter_item){id_of(i), i < included_counts[k]};
        node_filter_build(items, COUNT, &filter);
        assert_in_range(filter.size, 0, NODE_FILTER_SIZE_MAX * 7 / 8);
        for (size_t i = 0; i < COUNT; i++) {
            const struct node_id id = id_of(i);
            assert_int_equal(node_filter_has(buffer_view(&filter), &id), i < included_counts[k]);
        }
    }
}

static void truncated_level_includes_no_node(void **state)
{
    (void)state;
    for (size_t size = 0; size <= 4; size++)
        assert_false(node_filter_has(bytes_of("\xff\xff\xff\xff", size), &(struct node_id){{1}}));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(subsets_of_the_largest_fleet_are_exact),
        cmocka_unit_test(truncated_level_includes_no_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
