// test_page_pool.c - blocks keep their contents through trimming and resizing, in the pool and beyond it.
#include "node/io/store/page_pool.h"

#include "node/io/store/database.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static void blocks_in_use_survive(void **state)
{
    (void)state;
    enum { COUNT = 1500, SIZE = DATABASE_PAGE_SIZE + 320, KEPT_EVERY = 11 };
    uint8_t *blocks[COUNT], expected[SIZE];
    memset(expected, 1, SIZE);
    page_pool_install();
    for (size_t i = 0; i < COUNT; i++)
        blocks[i] = memcpy(sqlite3_malloc(SIZE), expected, SIZE);
    assert_ptr_equal(blocks[1], blocks[0] + SIZE);
    for (size_t i = 0; i < COUNT; i++)
        if (i % KEPT_EVERY)
            sqlite3_free(blocks[i]);
    page_pool_trim();
    for (size_t i = 0; i < COUNT; i += KEPT_EVERY) {
        blocks[i] = sqlite3_realloc(blocks[i], 2 * SIZE);
        assert_memory_equal(blocks[i], expected, SIZE);
        sqlite3_free(blocks[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(blocks_in_use_survive)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
