// test_env_file.c - tests the parser of env files: the syntax, the limits, and the machine policy's rules.
#include "node/runner/exec/env_file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static const struct env_file PLAIN = {.path = "/e"};

static void assert_value(const char *text, const char *expected)
{
    CLEANUP(environment_deinit) struct environment environment = {0};
    struct reason reason;
    assert_true(env_file_apply(&PLAIN, bytes_of_text(text), &environment, &reason));
    assert_non_null(environment_find(&environment, "A"));
    assert_string_equal(environment_find(&environment, "A"), expected);
}

static void assert_refused(const struct env_file *file, struct bytes text, struct reason expected)
{
    CLEANUP(environment_deinit) struct environment environment = {0};
    struct reason reason = {0};
    assert_false(env_file_apply(file, text, &environment, &reason));
    assert_string_equal(reason.packed, expected.packed);
}

static void values_are_read_as_systemd_reads_them(void **state)
{
    (void)state;
    assert_value("A=1", "1");
    assert_value("A=", "");
    assert_value("A=\\", "");
    assert_value("# A=0\n ; B='\n\n A = two  words \r\n", "two  words");
    assert_value("A=$(id) `id` $HOME # kept", "$(id) `id` $HOME # kept");
    assert_value("A=it's \"so\"", "it's \"so\"");
    assert_value("A='a\\n\n b' \"c\"", "a\\n\n bc");
    assert_value("A=\"\\\" \\$ \\n \\\nx\"", "\" $ \\n x");
    assert_value("A=a\\\nb\\ \n", "ab ");
    assert_value("A=1\nexport  A=2\nexport =3", "2");
}

static void bad_files_are_refused_by_line(void **state)
{
    (void)state;
    static const char *const MALFORMED[] = {"A=1\nword", "A=1\n=2",      "A=1\n1B=2",   "A=1\nB C=2",
                                            "\nB='open", "\nB=\"open\\", "A=1\nexport "};
    const struct reason line_two = reason_make(REASON_ENV_FILE_MALFORMED, "/e", 2);
    for (size_t i = 0; i < COUNT_OF(MALFORMED); i++)
        assert_refused(&PLAIN, bytes_of_text(MALFORMED[i]), line_two);
    assert_refused(&PLAIN, bytes_of("A=1\nB=\0", 7), line_two);
    assert_refused(&PLAIN, bytes_of_text("KATYDID_RUN=1"), reason_make(REASON_ENV_FILE_RESERVED, "/e", 1));
    CLEANUP(buffer_deinit) struct buffer many = {0};
    for (int i = 0; i <= ENV_FILE_VARIABLE_COUNT_MAX; i++)
        buffer_add_format(&many, "V%d=1\n", i);
    assert_refused(&PLAIN, buffer_view(&many),
                   reason_make(REASON_ENV_FILE_TOO_MANY, "/e", ENV_FILE_VARIABLE_COUNT_MAX));
}

static void both_policies_must_allow_a_variable(void **state)
{
    (void)state;
    static const char FIRST[] = "/first", SECOND[] = "/second";
    const struct env_file_rule rules[] = {
        {FIRST, "APP_*", true}, {FIRST, "*", false}, {SECOND, "APP_X", false}};
    const struct env_file file = {.path = "/e", .rules = rules, .rule_count = COUNT_OF(rules)};
    assert_refused(&file, bytes_of_text("APP_A=1\nBASH_ENV=x"),
                   reason_make(REASON_ENV_FILE_DENIED, "/e", 2, FIRST));
    assert_refused(&file, bytes_of_text("APP_X=1"), reason_make(REASON_ENV_FILE_DENIED, "/e", 1, SECOND));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_are_read_as_systemd_reads_them),
        cmocka_unit_test(bad_files_are_refused_by_line),
        cmocka_unit_test(both_policies_must_allow_a_variable),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
