// test_upstream_fan_in.c - tests job dependencies: which upstream results trigger a job, and that every node
// derives the same cause.
#include "node/core/jobs/causes/upstream_fan_in.h"

#include "node/calendar/join_window.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static const char *const BOTH[] = {"main/a", "main/b"};
static const char *const EVERYBODY[] = {"*"};

static const struct definition_trigger ANY = {.kind = DEFINITION_AFTER, .jobs = BOTH, .job_count = 2};
static const struct definition_trigger JOIN = {
    .kind = DEFINITION_AFTER, .jobs = BOTH, .job_count = 2, .all = true};
static const struct definition_trigger WINDOWED = {
    .kind = DEFINITION_AFTER, .jobs = BOTH, .job_count = 2, .all = true, .period_ms = 1000};
static const struct definition_trigger ALERT = {
    .kind = DEFINITION_AFTER, .jobs = EVERYBODY, .job_count = 1, .outcome = DEFINITION_OUTCOME_NOT_OK};

static struct upstream_result end_of(const char *job, int64_t due_ms, enum ledger_status status)
{
    return (struct upstream_result){.job = job,
                                    .occurrence = {{{(uint8_t)job[5], (uint8_t)due_ms}}},
                                    .due_ms = due_ms,
                                    .root.time_ms = due_ms,
                                    .status = status,
                                    .ended_ms = due_ms + 10};
}

// Computes the cause with which the last of `ends` triggers job main/down. Returns false if that result does
// not trigger the job.
static bool cause_of(const struct definition_trigger *trigger, const struct upstream_result *ends,
                     size_t count, struct hash *ret_cause)
{
    size_t chosen[LIMIT_UPSTREAM_COUNT_MAX];
    struct upstream_result found[LIMIT_UPSTREAM_COUNT_MAX];
    const struct upstream_trigger of = {.downstream = "main/down", .trigger = trigger, .index = 0};
    size_t chosen_count = upstream_choose(&of, ends, count, count - 1, chosen);
    for (size_t i = 0; i < chosen_count; i++)
        found[i] = ends[chosen[i]];
    return chosen_count && upstream_cause(&of, found, chosen_count, ret_cause);
}

static void each_upstream_result_is_a_separate_occurrence(void **state)
{
    (void)state;
    const struct upstream_result ends[] = {end_of("main/a", 100, LEDGER_OK),
                                           end_of("main/b", 100, LEDGER_OK)};
    struct hash first, second;
    assert_true(cause_of(&ANY, ends, 1, &first));
    assert_true(cause_of(&ANY, ends, 2, &second));
    assert_true(hash_equal(&first, &ends[0].occurrence.hash));
    assert_true(hash_equal(&second, &ends[1].occurrence.hash));
}

static void wrong_outcome_or_unlisted_job_triggers_nothing(void **state)
{
    (void)state;
    struct hash cause;
    const struct upstream_result failed = end_of("main/a", 100, LEDGER_FAILED),
                                 other = end_of("main/c", 100, LEDGER_OK),
                                 open = end_of("main/a", 100, LEDGER_OPEN);
    assert_false(cause_of(&ANY, &failed, 1, &cause));
    assert_false(cause_of(&ANY, &other, 1, &cause));
    assert_false(cause_of(&ANY, &open, 1, &cause));
}

static void every_outcome_but_ok_is_not_ok(void **state)
{
    (void)state;
    for (int status = LEDGER_DENIED; status < LEDGER_OK; status++)
        assert_true(upstream_fits(&ALERT, (enum ledger_status)status));
    assert_false(upstream_fits(&ALERT, LEDGER_OK));
    assert_false(upstream_fits(&ALERT, LEDGER_OPEN));
    struct definition_trigger any = ALERT;
    any.outcome = DEFINITION_OUTCOME_ANY;
    assert_true(upstream_fits(&any, LEDGER_OK));
    assert_true(upstream_fits(&any, LEDGER_MISSED));
}

static void job_never_depends_on_itself(void **state)
{
    (void)state;
    assert_true(upstream_is_named(&ALERT, "main/alert", "main/a", false));
    assert_true(upstream_is_named(&ALERT, "main/alert", "night/a", false));
    assert_false(upstream_is_named(&ALERT, "main/alert", "main/alert", true));
}

static void wildcard_does_not_match_hook_jobs(void **state)
{
    (void)state;
    const struct definition hook = {.triggers = &ALERT, .trigger_count = 1},
                            plain = {.triggers = &ANY, .trigger_count = 1};
    assert_true(upstream_is_hook(&hook));
    assert_false(upstream_is_hook(&plain));
    assert_false(upstream_is_named(&ALERT, "main/alert", "main/page", true));
    // A hook that is named explicitly does match
    assert_true(upstream_is_named(&ANY, "main/alert", "main/a", true));
    assert_true(upstream_matches("main/*", "main/a", false));
    assert_false(upstream_matches("main/*", "main/a", true));
    assert_false(upstream_matches("night/*", "main/a", false));
    assert_true(upstream_matches("main/a*", "main/a", true));
}

static void fan_in_waits_for_all_results_of_one_due_time(void **state)
{
    (void)state;
    struct hash cause, other_way;
    const struct upstream_result apart[] = {end_of("main/a", 100, LEDGER_OK),
                                            end_of("main/b", 200, LEDGER_OK)};
    const struct upstream_result ends[] = {end_of("main/a", 100, LEDGER_OK), end_of("main/a", 200, LEDGER_OK),
                                           end_of("main/b", 100, LEDGER_OK)};
    const struct upstream_result turned[] = {ends[2], ends[0]};
    assert_false(cause_of(&JOIN, apart, 2, &cause));
    assert_true(cause_of(&JOIN, ends, 3, &cause));
    assert_true(cause_of(&JOIN, turned, 2, &other_way));
    assert_true(hash_equal(&cause, &other_way));
}

static void fan_in_accepts_success_despite_a_lost_attempt(void **state)
{
    (void)state;
    struct hash cause;
    struct upstream_result ends[] = {end_of("main/a", 100, LEDGER_OK), end_of("main/a", 100, LEDGER_LOST),
                                     end_of("main/b", 100, LEDGER_OK)};
    ends[1].ended_ms = 999;
    assert_true(cause_of(&JOIN, ends, 3, &cause));
}

// Diamond dependency: when two jobs depend on the same upstream job, a fan-in pairs their runs by that
// upstream occurrence.
static void diamond_is_joined_by_the_common_upstream_occurrence(void **state)
{
    (void)state;
    struct hash cause;
    struct upstream_result ends[] = {end_of("main/a", 0, LEDGER_OK), end_of("main/b", 0, LEDGER_OK)};
    ends[0].root.cause.b[0] = ends[1].root.cause.b[0] = 7;
    assert_true(cause_of(&JOIN, ends, 2, &cause));
    ends[1].root.cause.b[0] = 8;
    assert_false(cause_of(&JOIN, ends, 2, &cause));
}

static void window_pairs_results_by_the_time_of_their_root(void **state)
{
    (void)state;
    const struct definition definition = {.namespace_name = "main", .name = "down"};
    struct upstream_trigger of = {.downstream = "main/down", .trigger = &WINDOWED};
    struct upstream_result ends[] = {end_of("main/a", 5000, LEDGER_OK), end_of("main/b", 5999, LEDGER_OK)};
    struct trigger *window = NULL;
    struct trigger_error error;
    struct hash first, second;
    assert_false(upstream_cause(&of, ends, 2, &first)); // the window is not compiled
    assert_int_equal(window_compile(&definition, &WINDOWED, zone_utc(), &window, &error), 0);
    of.window = window;
    assert_true(upstream_cause(&of, ends, 2, &first));
    assert_int_equal(upstream_key_of(&of, &ends[1]).root.time_ms, 5000);
    ends[1].root.time_ms = 0; // such a result counts by its end, which is in the next window
    assert_false(upstream_cause(&of, ends, 2, &second));
    ends[1].ended_ms = 5500;
    assert_true(upstream_cause(&of, ends, 2, &second));
    assert_true(hash_equal(&first, &second));

    const struct upstream_result many[] = {
        end_of("main/a", 5000, LEDGER_OK), end_of("main/a", 5100, LEDGER_OK),
        end_of("main/b", 5200, LEDGER_OK), end_of("main/a", 5300, LEDGER_OK)};
    size_t chosen[LIMIT_UPSTREAM_COUNT_MAX];
    assert_int_equal(upstream_choose(&of, many, 4, 3, chosen), 2);
    assert_int_equal(chosen[0], 1); // the latest when the join became complete
    trigger_free(window);
}

static void invalid_set_of_results_yields_no_cause(void **state)
{
    (void)state;
    struct hash cause;
    const struct upstream_trigger join = {.downstream = "main/down", .trigger = &JOIN, .index = 0},
                                  any = {.downstream = "main/down", .trigger = &ANY, .index = 0},
                                  own = {.downstream = "main/a", .trigger = &ALERT, .index = 0};
    struct upstream_result ends[] = {end_of("main/a", 100, LEDGER_OK), end_of("main/b", 100, LEDGER_OK),
                                     end_of("main/b", 200, LEDGER_OK), end_of("main/b", 100, LEDGER_FAILED)};
    assert_true(upstream_cause(&join, ends, 2, &cause));
    assert_false(upstream_cause(&join, ends, 1, &cause));
    assert_false(upstream_cause(&join, ends, 3, &cause));
    assert_false(upstream_cause(&join, ends + 1, 2, &cause)); // job b appears twice
    assert_false(upstream_cause(&any, ends, 2, &cause));
    const struct upstream_result two_times[] = {ends[0], ends[2]}, failed[] = {ends[0], ends[3]},
                                 turned[] = {ends[1], ends[0]};
    assert_false(upstream_cause(&join, two_times, 2, &cause));
    assert_false(upstream_cause(&join, failed, 2, &cause));
    assert_false(upstream_cause(&join, turned, 2, &cause));
    const struct upstream_result mine = end_of("main/a", 100, LEDGER_FAILED);
    assert_false(upstream_cause(&own, &mine, 1, &cause));
}

static void each_trigger_of_each_job_has_its_own_cause(void **state)
{
    (void)state;
    const struct upstream_result ends[] = {end_of("main/a", 100, LEDGER_OK),
                                           end_of("main/b", 100, LEDGER_OK)};
    const struct upstream_trigger of[] = {{.downstream = "main/x", .trigger = &JOIN, .index = 0},
                                          {.downstream = "main/x", .trigger = &JOIN, .index = 1},
                                          {.downstream = "main/y", .trigger = &JOIN, .index = 0}};
    struct hash sources[3];
    for (size_t i = 0; i < 3; i++)
        assert_true(upstream_cause(&of[i], ends, 2, &sources[i]));
    assert_false(hash_equal(&sources[0], &sources[1]));
    assert_false(hash_equal(&sources[0], &sources[2]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_upstream_result_is_a_separate_occurrence),
        cmocka_unit_test(wrong_outcome_or_unlisted_job_triggers_nothing),
        cmocka_unit_test(every_outcome_but_ok_is_not_ok),
        cmocka_unit_test(job_never_depends_on_itself),
        cmocka_unit_test(wildcard_does_not_match_hook_jobs),
        cmocka_unit_test(fan_in_waits_for_all_results_of_one_due_time),
        cmocka_unit_test(fan_in_accepts_success_despite_a_lost_attempt),
        cmocka_unit_test(diamond_is_joined_by_the_common_upstream_occurrence),
        cmocka_unit_test(window_pairs_results_by_the_time_of_their_root),
        cmocka_unit_test(invalid_set_of_results_yields_no_cause),
        cmocka_unit_test(each_trigger_of_each_job_has_its_own_cause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
