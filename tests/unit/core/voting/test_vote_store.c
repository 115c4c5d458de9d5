// test_vote_store.c - tests that the low-water marks of countless jobs are merged, and that none is lost.
#include "node/core/voting/vote_store.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define OLD_MS (SUPPORT_WALL_MS - 2 * VOTE_STORE_MARK_KEEP_MS)

enum { JOB_COUNT = VOTE_STORE_MARK_COUNT_KEPT + 200 };

static struct support_core *const core = &support_core_fixture;

static struct hash id_of(unsigned number)
{
    return (struct hash){{(uint8_t)(number >> 8), (uint8_t)number, 1}};
}

static int64_t mark_of(unsigned number)
{
    return number % 10 ? OLD_MS + number : SUPPORT_WALL_MS;
}

static void assert_marks(struct vote_store *store)
{
    assert_in_range(store->job_count, 1, VOTE_STORE_MARK_COUNT_KEPT + 1);
    for (unsigned i = 0; i < JOB_COUNT; i++) {
        const struct hash id = id_of(i);
        assert_in_range(vote_store_get(store, &id)->mark_ms, mark_of(i), mark_of(i) + JOB_COUNT);
    }
}

static void old_marks_are_merged_and_still_copied(void **state)
{
    CLEANUP(vote_store_deinit) struct vote_store store = {.self = &core->self};
    CLEANUP(vote_store_deinit) struct vote_store copy = {.self = &core->self};
    struct vote_page page = {0};
    (void)state;
    core->self.clock.aging_ms = core->self.wall_ms;
    for (unsigned i = 0; i < JOB_COUNT; i++)
        vote_store_copy_page(&store, &(struct vote_page){.cursor.job = id_of(i), .mark_ms = mark_of(i)},
                             INT64_MAX);
    for (vote_store_read_page(&store, &page); !page.is_end; vote_store_read_page(&store, &page))
        vote_store_copy_page(&copy, &page, INT64_MAX);
    assert_marks(&store);
    assert_marks(&copy);
}

int main(void)
{
    const struct CMUnitTest tests[] = {SUPPORT_CORE_TEST(old_marks_are_merged_and_still_copied)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
