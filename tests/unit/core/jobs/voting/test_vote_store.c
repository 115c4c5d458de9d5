// test_vote_store.c - tests that no part of a vote is lost, nor the low-water mark of any of countless jobs.
#include "node/core/jobs/voting/vote_store.h"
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

// Eight votes share each date, and four each executor.
static struct vote_row row_of(unsigned number)
{
    struct vote_row row = {.value = {.list = id_of(number / 64),
                                     .run = id_of(number),
                                     .alias = id_of(number + 1),
                                     .target = {{7}},
                                     .occurrence = id_of(number + 2),
                                     .date_ms = SUPPORT_WALL_MS + number / 8,
                                     .attempt = 2,
                                     .node = {{(uint8_t)(number / 4)}}},
                           .has_failed = number % 3 == 0};
    memset(row.value.nonce, (int)number, sizeof row.value.nonce);
    return row;
}

static void votes_stay_intact_when_shared_entries_are_reused(void **state)
{
    enum { COUNT = 400, KEPT = 80 };
    CLEANUP(vote_store_deinit)
    struct vote_store store = {.self = &core->self, .count = VOTE_STORE_COUNT_MAX - KEPT};
    struct vote_store_job *job = vote_store_get(&store, &(struct hash){{1}});
    size_t at;
    (void)state;
    for (unsigned i = 0; i < COUNT; i++) {
        const struct vote_row row = row_of(i);
        vote_store_put(&store, job, &row);
    }
    assert_in_range(job->shared_count, KEPT / 4, KEPT / 4 + 2);
    for (unsigned i = COUNT - KEPT; i < COUNT; i++) {
        const struct vote_row row = row_of(i);
        assert_true(vote_store_find(job, &row.value, &at)); // compares the hash of all fields
        assert_int_equal(vote_store_row(job, at).has_failed, row.has_failed);
    }
}

static void put_run(struct vote_store *store, unsigned number, unsigned count, bool is_protected)
{
    const struct hash id = id_of(number);
    struct vote_store_job *job = vote_store_get(store, &id);
    job->is_protected = is_protected;
    job->restricted_signer.b[0] = is_protected ? 0 : number ? 1 : 2; // job 0 is another key's
    for (unsigned i = 0; i < count; i++)
        vote_store_put(
            store, job,
            &(struct vote_row){.value = {.run = id_of(i), .date_ms = core->self.wall_ms, .attempt = 1}});
    core->self.wall_ms += 1000;
}

static void a_flood_of_jobs_displaces_no_run_in_progress(void **state)
{
    CLEANUP(vote_store_deinit) struct vote_store store = {.self = &core->self};
    (void)state;
    put_run(&store, 0, 200, true);
    for (unsigned i = 2; i < 2 + VOTE_STORE_COUNT_MAX / 128; i++)
        put_run(&store, i, 128, false);
    put_run(&store, 1, 200, false);
    assert_int_equal(store.count, VOTE_STORE_COUNT_MAX);
    assert_int_equal(store.jobs[0].mark_ms, 0);
    assert_int_equal(store.jobs[1].mark_ms, 0);
}

static void a_flood_of_a_restricted_key_displaces_no_past_run_of_others(void **state)
{
    CLEANUP(vote_store_deinit) struct vote_store store = {.self = &core->self};
    const struct hash id = id_of(0);
    (void)state;
    put_run(&store, 0, 1, false);
    vote_store_put(
        &store, vote_store_get(&store, &id),
        &(struct vote_row){.value = {.run = id_of(1), .date_ms = core->self.wall_ms, .attempt = 1}});
    for (unsigned i = 1; i <= VOTE_STORE_COUNT_MAX / 128; i++)
        put_run(&store, i, 128, false);
    assert_int_equal(vote_store_get(&store, &id)->count, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(old_marks_are_merged_and_still_copied),
        SUPPORT_CORE_TEST(a_flood_of_a_restricted_key_displaces_no_past_run_of_others),
        SUPPORT_CORE_TEST(a_flood_of_jobs_displaces_no_run_in_progress),
        SUPPORT_CORE_TEST(votes_stay_intact_when_shared_entries_are_reused)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
