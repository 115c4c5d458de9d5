// test_dependency_cycle.c - tests detecting and printing dependency cycles between jobs.
#include "node/cli/validate/dependency_cycle.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static struct cycle cycle;
static char text[CYCLE_TEXT_SIZE];

static int tear_down(void **state)
{
    (void)state;
    cycle_deinit(&cycle);
    return 0;
}

// Adds the job `name`, which depends on the job or pattern `after`, or on nothing if `after` is NULL.
static void add(const char *name, const char *after)
{
    const struct definition_trigger trigger = {
        .kind = after ? DEFINITION_AFTER : DEFINITION_CRON, .jobs = &after, .job_count = after ? 1 : 0};
    struct definition definition = {.namespace_name = "main", .triggers = &trigger, .trigger_count = 1};
    snprintf(definition.name, sizeof definition.name, "%s", name);
    cycle_add(&cycle, &definition);
}

static void a_chain_is_not_a_cycle(void **state)
{
    (void)state;
    add("a", NULL);
    add("b", "main/a");
    add("c", "main/b");
    assert_false(cycle_find(&cycle, "main/a", text));
    assert_false(cycle_find(&cycle, "main/c", text));
    assert_false(cycle_find(&cycle, "main/nobody", text));
}

static void cycle_is_printed_in_run_order(void **state)
{
    (void)state;
    add("c", "main/b");
    add("b", "main/a");
    add("a", "main/c");
    assert_true(cycle_find(&cycle, "main/a", text));
    assert_string_equal(text, "a -> b -> c -> a");
}

static void only_a_new_dependency_closes_a_cycle(void **state)
{
    (void)state;
    add("alert", "*/*");
    add("guest", "main/alert");
    ((struct cycle_job *)tree_find(&cycle.jobs, "main/alert"))->is_stored = true;
    add("alert", "*/*");
    assert_false(cycle_find(&cycle, "main/alert", text));
    add("alert", "main/*");
    assert_true(cycle_find(&cycle, "main/alert", text));
}

static void pattern_depends_on_all_matching_jobs(void **state)
{
    (void)state;
    add("copy-1", "main/report");
    add("copy-2", NULL);
    add("report", "main/copy-*");
    assert_true(cycle_find(&cycle, "main/report", text));
    assert_string_equal(text, "report -> copy-1 -> report");
}

static void wildcard_does_not_match_its_own_job(void **state)
{
    (void)state;
    add("alert", "*");
    add("backup", NULL);
    add("report", "main/backup");
    assert_false(cycle_find(&cycle, "main/alert", text));
    add("after-alert", "main/alert");
    assert_true(cycle_find(&cycle, "main/alert", text));
    assert_string_equal(text, "alert -> after-alert -> alert");
}

static void self_dependency_is_a_cycle(void **state)
{
    (void)state;
    add("a", "main/a");
    assert_true(cycle_find(&cycle, "main/a", text));
    assert_string_equal(text, "a -> a");
    add("copy-all", "main/copy-*"); // a pattern never matches the job itself
    assert_false(cycle_find(&cycle, "main/copy-all", text));
}

static void hooks_do_not_depend_on_each_other(void **state)
{
    (void)state;
    const char *job;
    add("mail", "*");
    add("page", "*");
    add("log", "main/*");
    add("backup", NULL);
    assert_false(cycle_find(&cycle, "main/page", text));
    assert_false(cycle_find_any(&cycle, &job, text));
    add("mail", "main/page"); // mail now depends on page by name, and page's pattern matches mail
    assert_true(cycle_find_any(&cycle, &job, text));
    assert_string_equal(text, "mail -> page -> mail");
}

static void changing_or_removing_a_job_breaks_the_cycle(void **state)
{
    (void)state;
    add("a", "main/b");
    add("b", "main/a");
    assert_true(cycle_find(&cycle, "main/a", text));
    add("b", NULL);
    assert_false(cycle_find(&cycle, "main/a", text));
    add("b", "main/a");
    cycle_remove(&cycle, "main/b");
    assert_false(cycle_find(&cycle, "main/a", text));
}

static void long_cycle_is_abbreviated(void **state)
{
    (void)state;
    char name[NAME_SIZE], before[NAME_JOB_SIZE];
    for (int i = 0; i < 300; i++) {
        snprintf(name, sizeof name, "job-with-a-long-name-%d", i);
        snprintf(before, sizeof before, "main/job-with-a-long-name-%d", (i + 299) % 300);
        add(name, before);
    }
    assert_true(cycle_find(&cycle, "main/job-with-a-long-name-0", text));
    assert_non_null(strstr(text, "... -> job-with-a-long-name-0"));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_chain_is_not_a_cycle),
        TEST(cycle_is_printed_in_run_order),
        TEST(only_a_new_dependency_closes_a_cycle),
        TEST(pattern_depends_on_all_matching_jobs),
        TEST(wildcard_does_not_match_its_own_job),
        TEST(self_dependency_is_a_cycle),
        TEST(hooks_do_not_depend_on_each_other),
        TEST(changing_or_removing_a_job_breaks_the_cycle),
        TEST(long_cycle_is_abbreviated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
