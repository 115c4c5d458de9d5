// test_job_keys.c - checks that the table of job-file keys agrees with the constants that the agent uses.
#include "node/cli/jobfile/job_keys.h"
#include "node/cli/jobfile/job_set_loader.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void the_key_table_names_every_condition(void **state)
{
    (void)state;
    const struct job_key *when = job_keys_find("when");
    assert_int_equal(job_keys_next(when) - when - 1, CONDITIONS_COUNT_MAX);
    for (size_t kind = 1; kind <= CONDITIONS_COUNT_MAX; kind++) {
        assert_int_equal(when[kind].field->max, kind);
        assert_string_equal(when[kind].subkey, conditions_keys[kind - 1]);
    }
}

static void documented_defaults_match_the_constants(void **state)
{
    (void)state;
    struct job_set set = {0};
    struct job_file_error error;
    struct buffer text = {0};
    const struct job_key *keep = job_keys_find("keep");
    buffer_add_format(&text, "katydid: 1\njobs:\n  a: {alert: jobs, run: [x], keep: {for: %s, runs: %s}",
                      keep[1].option.default_text, keep[2].option.default_text);
    static const char *const KEYS[] = {"time_limit", "grace", "output_limit", "priority", "wait_limit"};
    for (size_t i = 0; i < COUNT_OF(KEYS); i++)
        buffer_add_format(&text, ", %s: %s", KEYS[i], job_keys_find(KEYS[i])->option.default_text);
    buffer_add_text(&text, "}\n");
    assert_true(job_set_add(&set, buffer_view(&text), &(struct job_schema_context){.user = "ops"}, &error));
    const struct definition *job = &set.jobs[0].definition;
    assert_int_equal(job->keep_ms, DEFINITION_KEEP_MS_DEFAULT);
    assert_int_equal(job->keep_runs, DEFINITION_KEEP_RUNS_DEFAULT);
    assert_int_equal(job->time_limit_ms, DEFINITION_TIME_LIMIT_MS_DEFAULT);
    assert_int_equal(job->grace_ms, DEFINITION_GRACE_MS_DEFAULT);
    assert_int_equal(job->output_limit_bytes, LIMIT_OUTPUT_SIZE_DEFAULT);
    assert_int_equal(job->priority - 1, DEFINITION_PRIORITY_DEFAULT);
    assert_int_equal(job->wait_limit_ms, DEFINITION_WAIT_LIMIT_MS_MAX);
    assert_int_equal(job->triggers[0].delay_ms, 600 * 1000);
    buffer_deinit(&text);
    job_set_deinit(&set);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_key_table_names_every_condition),
        cmocka_unit_test(documented_defaults_match_the_constants),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
