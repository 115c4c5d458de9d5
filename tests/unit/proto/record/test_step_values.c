// test_step_values.c - tests the syntax of the values that a run passes to downstream jobs.
#include "proto/record/step_values.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void first_malformed_line_is_found(void **state)
{
    (void)state;
    assert_int_equal(values_find_malformed((struct bytes){0}), 0);
    assert_int_equal(values_find_malformed(bytes_of_text("a=1\n\nb-c_D=x = y\nempty=")), 0);
    static const char *const BAD[] = {"a=1\nword", "\n=1", "\na b=1", "\na.b=1", "\na=\xff"};
    for (size_t i = 0; i < COUNT_OF(BAD); i++)
        assert_int_equal(values_find_malformed(bytes_of_text(BAD[i])), 2);
    assert_int_equal(values_find_malformed(bytes_of("a=1\0b", 5)), 1);
}

static void last_line_of_a_key_counts(void **state)
{
    (void)state;
    const struct bytes text = bytes_of_text("a=1\n\nab=2\na=x=3\nb=");
    struct bytes value = {0};
    assert_true(values_find(text, "a", &value) && bytes_equal(value, bytes_of_text("x=3")));
    assert_true(values_find(text, "b", &value) && !value.size);
    assert_false(values_find(text, "x", &value));
}

static void shell_characters_and_options_are_not_plain(void **state)
{
    (void)state;
    static const char *const BAD[] = {"-rf", "a b", "$(id)", "a;b", "*", "~", "a\r", "`a`", "'"};
    assert_true(values_is_plain(bytes_of_text("user@host:/srv/v1.2_3+b,c=d-e")));
    for (size_t i = 0; i < COUNT_OF(BAD); i++)
        assert_false(values_is_plain(bytes_of_text(BAD[i])));
}

static void lists_are_split_from_values(void **state)
{
    (void)state;
    CLEANUP(buffer_deinit) struct buffer values = {0};
    CLEANUP(buffer_deinit) struct buffer lists = {0};
    const struct content_ref ref = {.size_bytes = 1};
    const char *text = "a<<E\n1\n2\n3\nE\nb=x<<y\na<<F\nb=z\n\nE\nF\nc<<E\nE\na=9";
    assert_int_equal(values_split(bytes_of_text(text), &values, &lists), 0);
    assert_int_equal(values_list_of(buffer_view(&values), &ref, "a").count, 2);
    assert_false(values_list_of(buffer_view(&values), &ref, "b").content.size_bytes);
    assert_true(values_list_of(buffer_view(&values), &ref, "c").content.size_bytes);
    assert_true(bytes_equal(values_item(buffer_view(&lists), "a", 2), bytes_of_text("E")));
    assert_false(values_item(buffer_view(&lists), "a", 3).size);
    assert_int_equal(values_split(bytes_of_text("a=1\nb<<E\nx\n"), &values, &lists), 2);
    assert_int_equal(values_split(bytes_of_text("b<<E\n\xff\nE\n"), &values, &lists), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(first_malformed_line_is_found),
        cmocka_unit_test(last_line_of_a_key_counts),
        cmocka_unit_test(lists_are_split_from_values),
        cmocka_unit_test(shell_characters_and_options_are_not_plain),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
