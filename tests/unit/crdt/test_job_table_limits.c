// test_job_table_limits.c - tests that a full job table refuses only what fills it, and can be emptied.
#include "proto/record/transient_job.h"
#include "tests/unit/support/support_table.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#define HOUR 3600000LL
#define DAY  (24 * HOUR)

static struct support_table fx;

static int setup(void **state)
{
    (void)state;
    support_table_init(&fx);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    support_table_deinit(&fx);
    return 0;
}

static int submit(struct support_record record)
{
    struct record_id id;
    int outcome = table_submit(&fx.table, &fx.trust.log, buffer_view(&record.envelope), SUPPORT_WALL_MS, &id);
    support_record_deinit(&record);
    return outcome;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

static void deleting_a_job_makes_space_for_another(void **state)
{
    (void)state;
    fx.table.job_count_max = 1;
    for (char name[] = "a"; name[0] <= 'h'; name[0]++) {
        assert_int_equal(submit(support_define(&fx, &fx.alice, name, 1, 1)), 0);
        assert_int_equal(submit(support_define(&fx, &fx.alice, "second", 1, 1)), TABLE_TOO_MANY_JOBS);
        assert_int_equal(submit(support_delete(&fx, &fx.alice, name, 2, 5)), 0);
        table_prune(&fx.table, SUPPORT_WALL_MS + 36 * DAY);
    }
    assert_int_equal(support_table_take(&fx, support_define(&fx, &fx.alice, "a", 1, 1)), TABLE_SUPERSEDED);
}

static void run_requests_leave_space_for_edits(void **state)
{
    (void)state;
    int outcome = submit(support_define(&fx, &fx.alice, "backup", 1, 1));
    fx.table.job_count_max = 4;
    for (int i = 0; !outcome; i++)
        outcome = submit(support_run_request(&fx, &fx.alice, "backup", i));
    assert_int_equal(outcome, TABLE_TOO_MANY_REQUESTS);
    assert_int_equal(submit(support_define(&fx, &fx.alice, "backup", 1, 2)), 0);
}

static void job_that_is_paused_very_often_can_be_resumed_and_deleted(void **state)
{
    (void)state;
    int outcome = submit(support_define(&fx, &fx.alice, "backup", 1, 1));
    fx.table.job_record_count_max = 32;
    for (int i = 0; !outcome; i++) {
        const struct support_record pause = support_pause(&fx, &fx.alice, "backup", 1, i);
        outcome = submit(pause);
        if (!outcome)
            assert_int_equal(submit(support_resume(&fx, &fx.alice, "backup", &pause.id, i)), 0);
    }
    assert_int_equal(outcome, TABLE_PAUSED_TOO_OFTEN);
    assert_int_equal(submit(support_delete(&fx, &fx.alice, "backup", 2, 100)), 0);
}

static struct envelope_signer add_guest(uint8_t number)
{
    struct scope scope = support_scope_all();
    scope.slots = 1;
    support_trust_entry(&fx.trust, support_operator(number, &scope), NULL);
    return support_signer(&fx.trust.fleet, number);
}

static size_t fill(const struct envelope_signer *signer, char prefix)
{
    char name[] = {prefix, 'a', 0};
    int outcome;
    while (!(outcome = submit(support_define(&fx, signer, name, 1, 1))))
        name[1]++;
    assert_int_equal(outcome, TABLE_SHARE_USED_UP);
    return (size_t)(name[1] - 'a');
}

static void restricted_key_fills_only_its_share(void **state)
{
    (void)state;
    const struct envelope_signer guest = add_guest(10), other = add_guest(11);
    struct support_record sample = support_define(&fx, &guest, "aa", 1, 1);
    fx.table.shares.budget.bytes = 8 * sample.envelope.size;
    fx.table.job_count_max = 4;
    support_record_deinit(&sample);
    assert_int_equal(fill(&guest, 'a'), 8);
    assert_int_equal(submit(support_run_request(&fx, &guest, "aa", 1)), TABLE_SHARE_USED_UP);
    assert_int_equal(submit(support_pause(&fx, &guest, "aa", 1, 1)), 0);
    assert_int_equal(submit(support_delete(&fx, &fx.alice, "aa", 2, 5)), 0);
    assert_int_equal(fill(&guest, 'b'), 1);
    assert_int_equal(fill(&other, 'c'), 4);
    assert_int_equal(submit(support_define(&fx, &fx.alice, "own", 1, 1)), 0);
    support_trust_entry(&fx.trust, support_revoke(10, support_stamp(9)), NULL);
    table_recheck(&fx.table, &fx.trust.log);
    assert_int_equal(fill(&other, 'd'), 4);
}

static int request_until_refused(const struct envelope_signer *signer, const char *name)
{
    int count = 0;
    while (submit(support_run_request(&fx, signer, name, count)) == 0)
        count++;
    return count;
}

static void void_run_requests_leave_the_indexes(void **state)
{
    (void)state;
    const struct envelope_signer guest = add_guest(10);
    fx.table.shares.budget.count = 8;
    assert_int_equal(submit(support_run_request(&fx, &fx.alice, "a", 1)), 0);
    assert_int_equal(request_until_refused(&guest, "a"), 8);
    support_trust_entry(&fx.trust, support_revoke(10, support_stamp(9)), NULL);
    table_recheck(&fx.table, &fx.trust.log);
    assert_int_equal(fx.table.requests.count, 9);
    assert_int_equal(fx.table.requests_by_job.count, 1);
    assert_int_equal(fx.table.requests_by_expiry.count, 1);
}

static void deleting_a_job_releases_its_run_requests(void **state)
{
    (void)state;
    const struct envelope_signer guest = add_guest(10);
    fx.table.shares.budget.count = 8;
    for (int i = 0; i < 3; i++) {
        const char *name = &"abc"[i];
        assert_int_equal(submit(support_define(&fx, &fx.alice, name, 1, 1)), 0);
        // Released requests still take memory, so there is only one further budget for them.
        assert_int_equal(request_until_refused(&guest, name), i < 2 ? 8 : 0);
        assert_int_equal(submit(support_delete(&fx, &fx.alice, name, 2, 20)), 0);
        assert_int_equal(request_until_refused(&guest, "other"),
                         0); // a series of deletions reads them only once
        while (table_pop_changed_job(&fx.table))
            ;
        table_recheck(&fx.table, &fx.trust.log);
    }
}

static void a_worker_brings_two_budgets(void **state)
{
    (void)state;
    const struct envelope_signer guest = add_guest(10);
    const struct node_id key = node_id_of(&guest.key);
    fx.table.shares.budget.count = 8;
    assert_int_equal(submit(support_define(&fx, &fx.alice, "a", 1, 1)), 0);
    assert_int_equal(request_until_refused(&guest, "a"), 8);
    assert_true(table_shares_admit_upload(&fx.table.shares, &fx.trust.log, &key, 0));
    fx.table.shares.budget.count = 4;
    assert_false(table_shares_admit_upload(&fx.table.shares, &fx.trust.log, &key, 0));
}

static void excess_merges_alike_in_any_order(void **state)
{
    (void)state;
    enum { COUNT = 23 };
    const struct envelope_signer guest = add_guest(10);
    struct support_record records[COUNT] = {support_define(&fx, &fx.alice, "own", 1, 1)};
    struct hash first;
    for (int i = 1; i < COUNT; i++) {
        const char *name = &"abcdefghijklmnopqrstuvwxyz"[i];
        records[i] =
            i % 2 ? support_define(&fx, &guest, name, 1, 1) : support_run_request(&fx, &guest, "own", i - 8);
    }
    for (int step = 1; step < COUNT; step++) {
        table_deinit(&fx.table);
        table_init(&fx.table);
        fx.table.shares.ceiling.bytes = 1500;
        for (int i = 1; i <= COUNT; i++)
            (void)support_table_add(&fx, &records[i * step % COUNT]);
        const struct hash digest = table_digest(&fx.table);
        if (step == 1)
            first = digest;
        assert_true(hash_equal(&digest, &first));
        assert_in_range(fx.table.records.count, 4, COUNT / 2 + 1);
        assert_non_null(support_table_job(&fx, "own")->active);
    }
    for (int i = 0; i < COUNT; i++)
        support_record_deinit(&records[i]);
}

static void pauses_of_one_key_lock_no_other_out(void **state)
{
    (void)state;
    const struct envelope_signer guest = add_guest(10);
    assert_int_equal(submit(support_define(&fx, &fx.alice, "backup", 1, 1)), 0);
    fx.table.job_record_count_max = 32;
    fx.table.shares.budget.count = 8;
    for (int i = 0; i < 40; i++)
        assert_int_equal(support_table_take(&fx, support_pause(&fx, &guest, "backup", 1, i)),
                         i < 32 ? 0 : TABLE_SHARE_USED_UP);
    assert_int_equal(submit(support_pause(&fx, &fx.alice, "backup", 1, 50)), 0);
    assert_int_equal(submit(support_delete(&fx, &fx.alice, "backup", 2, 100)), 0);
    assert_int_equal(submit(support_define(&fx, &guest, "next", 1, 1)), 0);
    assert_int_equal(share_count_outside_reserve(&fx.table.shares.superseded), 8);
}

static void conflicts_are_limited_alike_in_any_order(void **state)
{
    (void)state;
    enum { COUNT = 101 };
    struct hash digests[3];
    for (size_t order = 0; order < COUNT_OF(digests); order++) {
        table_deinit(&fx.table);
        table_init(&fx.table);
        for (size_t i = 0; i < COUNT; i++) {
            const struct record_id base = {{{1, (uint8_t)(i * (1 + 40 * order) % COUNT)}}};
            (void)support_table_take(&fx, support_edit(&fx, &fx.alice, 2, &base, 1));
        }
        digests[order] = table_digest(&fx.table);
        assert_true(hash_equal(&digests[order], &digests[0]));
        assert_int_equal(fx.table.records.count,
                         1 + TABLE_JOB_CONFLICT_COUNT_MAX + TABLE_JOB_OLD_DEFINITION_COUNT_MAX);
    }
}

// Returns the processor time that the pauses and resumes took.
static clock_t pause_and_resume(int first, int count)
{
    const clock_t start = clock();
    for (int i = first; i < first + count; i++) {
        const struct support_record pause = support_pause(&fx, &fx.alice, "backup", 1, i);
        assert_int_equal(submit(pause), 0);
        assert_int_equal(submit(support_resume(&fx, &fx.alice, "backup", &pause.id, i)), 0);
    }
    return clock() - start;
}

static void earlier_pauses_do_not_slow_the_next(void **state)
{
    (void)state;
    assert_int_equal(submit(support_define(&fx, &fx.alice, "backup", 1, 1)), 0);
    const clock_t first = pause_and_resume(0, 200);
    (void)pause_and_resume(200, 2400);
    assert_in_range(pause_and_resume(2600, 200), 0, 4 * first);
}

static void no_key_evicts_the_last_records_of_another(void **state)
{
    (void)state;
    static const char *const names[] = {"removed", "paused"};
    assert_int_equal(submit(support_define(&fx, &fx.alice, "removed", 1, 1)), 0);
    assert_int_equal(submit(support_delete(&fx, &fx.alice, "removed", 2, 5)), 0);
    assert_int_equal(submit(support_define(&fx, &fx.alice, "paused", 1, 2)), 0);
    assert_int_equal(submit(support_pause(&fx, &fx.alice, "paused", 1, 5)), 0);
    const struct hash before = table_digest(&fx.table);
    for (size_t i = 0; i < COUNT_OF(names); i++)
        for (uint64_t incarnation = 3; incarnation < 3 * TABLE_JOB_OLD_DELETE_COUNT_MAX; incarnation += 2) {
            assert_int_equal(support_table_take(&fx, support_define(&fx, &fx.bob, names[i], incarnation, 1)),
                             0);
            assert_int_equal(submit(support_delete(&fx, &fx.bob, names[i], incarnation + 1, 9)), 0);
        }
    table_prune(&fx.table, SUPPORT_WALL_MS + 36 * DAY);
    assert_int_equal(fx.table.live.count, 2);
    assert_int_equal(fx.table.records.count, 2 + 3);
    const struct table_job *job = support_table_job(&fx, "paused");
    assert_null(table_job_next_record(job, job->records)); // an old definition must vouch for no node
    support_trust_entry(&fx.trust, support_revoke(SUPPORT_BOB, support_stamp(10)), NULL);
    table_recheck(&fx.table, &fx.trust.log);
    const struct hash after = table_digest(&fx.table);
    assert_true(hash_equal(&before, &after));
}

static void assert_loses_no_last_record(struct authority_entry voiding)
{
    CLEANUP(support_record_deinit)
    struct support_record deletion = support_delete(&fx, &fx.alice, "old", 2, 5);
    assert_int_equal(support_table_add(&fx, &deletion), 0);
    for (uint64_t incarnation = 4; incarnation < 3 * TABLE_JOB_OLD_DELETE_COUNT_MAX; incarnation += 2)
        assert_int_equal(submit(support_delete(&fx, &fx.bob, "old", incarnation, 9)), 0);
    assert_int_equal(submit(support_define(&fx, &fx.bob, "paused", 1, 1)), 0);
    CLEANUP(support_record_deinit)
    struct support_record pause = support_pause(&fx, &fx.alice, "paused", 1, 6);
    assert_int_equal(support_table_add(&fx, &pause), 0);
    support_trust_entry(&fx.trust, voiding, NULL);
    table_recheck(&fx.table, &fx.trust.log); // before the first pruning, as on a node that has just started
    table_prune(&fx.table, SUPPORT_WALL_MS + 100 * DAY);
    table_prune(&fx.table, SUPPORT_WALL_MS + 134 * DAY);
    assert_non_null(table_find_record(&fx.table, &deletion.id));
    assert_non_null(table_find_record(&fx.table, &pause.id));
    table_prune(&fx.table, SUPPORT_WALL_MS + 136 * DAY);
    assert_null(table_find_record(&fx.table, &deletion.id));
}

static void a_revocation_that_may_be_undone_loses_no_last_record(void **state)
{
    (void)state;
    assert_loses_no_last_record(support_revoke(SUPPORT_ALICE, support_stamp(10)));
}

static void a_narrowing_that_may_be_undone_loses_no_last_record(void **state)
{
    (void)state;
    struct scope other = support_scope_all();
    other.namespaces = (const char *const[]){"lab"};
    assert_loses_no_last_record(support_operator(SUPPORT_ALICE, &other));
}

static void the_last_good_version_outlasts_edits_age_and_a_full_share(void **state)
{
    (void)state;
    const struct envelope_signer guest = add_guest(10);
    CLEANUP(support_record_deinit) struct support_record good = support_define(&fx, &guest, "app", 1, 1);
    assert_int_equal(support_table_add(&fx, &good), 0);
    struct definition definition = support_definition("app");
    definition.authority_number = authority_log_get_head(&fx.trust.log).number;
    definition.fallback = good.id.hash;
    for (definition.version = 2; definition.version < 30; definition.version++) {
        struct support_record edit = {0};
        fx.table.shares.budget.count = definition.version < 20 ? 100 : 2;
        edit.id = support_sign_definition(&guest, &definition, &edit.envelope);
        assert_int_equal(support_table_take(&fx, edit), 0);
    }
    table_prune(&fx.table, SUPPORT_WALL_MS + 400 * DAY);
    assert_non_null(table_job_last_good(support_table_job(&fx, "app")));
    assert_int_equal(fx.table.records.count, 2);
    assert_int_equal(fx.table.live.count, 1); // as in version 1.1
    assert_int_equal(support_table_take(&fx, support_define(&fx, &guest, "app", 1, 30)), 0);
    table_prune(&fx.table, SUPPORT_WALL_MS + 401 * DAY);
    assert_null(table_find_record(&fx.table, &good.id));
}

static void patterns_meet_few_names_that_cost_no_trigger(void **state)
{
    (void)state;
    char name[NAME_SIZE];
    size_t count;
    const struct envelope_signer guest = add_guest(10);
    assert_int_equal(submit(support_define(&fx, &fx.alice, "kept", 1, 1)), 0);
    assert_int_equal(submit(support_delete(&fx, &fx.alice, "removed", 2, 5)), 0);
    (void)table_named_jobs(&fx.table, &count);
    assert_int_equal(count, 2);
    transient_name("exec", 1, SUPPORT_WALL_MS + DAY, name);
    assert_int_equal(submit(support_delete(&fx, &fx.alice, name, 2, 5)), 0);
    for (int i = 0; i < TABLE_NAMED_DELETED_COUNT_MAX + 5; i++) {
        snprintf(name, sizeof name, "gone%d", i);
        assert_int_equal(submit(support_delete(&fx, &guest, name, 2, 5)), 0);
    }
    struct table_job *const *jobs = table_named_jobs(&fx.table, &count);
    assert_int_equal(count, 2 + TABLE_NAMED_DELETED_COUNT_MAX);
    assert_string_equal(table_job_get_key(jobs[count - 1]).name, "removed");
}

static void a_small_one_off_job_counts_as_a_large_one(void **state)
{
    (void)state;
    const struct envelope_signer guest = add_guest(10);
    uint32_t count = 0;
    fx.table.shares.budget.bytes = 4 * TABLE_SHARES_ONE_OFF_BYTES;
    for (int outcome = 0; outcome != TABLE_SHARE_USED_UP; count += !outcome) {
        struct support_record record = {0};
        struct definition job = support_definition("any");
        transient_name("exec", count, SUPPORT_WALL_MS + DAY, job.name);
        job.trigger_count = 0;
        job.stamp = support_stamp(count);
        job.authority_number = authority_log_get_head(&fx.trust.log).number;
        support_sign_definition(&guest, &job, &record.envelope);
        outcome = submit(record);
        assert_true(!outcome || outcome == TABLE_SHARE_USED_UP);
    }
    assert_int_equal(count, 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(deleting_a_job_makes_space_for_another),
        TEST(run_requests_leave_space_for_edits),
        TEST(job_that_is_paused_very_often_can_be_resumed_and_deleted),
        TEST(restricted_key_fills_only_its_share),
        TEST(deleting_a_job_releases_its_run_requests),
        TEST(void_run_requests_leave_the_indexes),
        TEST(a_worker_brings_two_budgets),
        TEST(excess_merges_alike_in_any_order),
        TEST(conflicts_are_limited_alike_in_any_order),
        TEST(earlier_pauses_do_not_slow_the_next),
        TEST(no_key_evicts_the_last_records_of_another),
        TEST(a_revocation_that_may_be_undone_loses_no_last_record),
        TEST(a_narrowing_that_may_be_undone_loses_no_last_record),
        TEST(the_last_good_version_outlasts_edits_age_and_a_full_share),
        TEST(pauses_of_one_key_lock_no_other_out),
        TEST(a_small_one_off_job_counts_as_a_large_one),
        TEST(patterns_meet_few_names_that_cost_no_trigger),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
