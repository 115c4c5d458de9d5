// test_number_list.c - tests parsing of number lists such as 0-1,3.
#include "proto/base/number_list.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void numbers_and_ranges_are_read(void **state)
{
    (void)state;
    struct number_list list;
    assert_true(number_list_parse("0-1,7-9, 1023", NUMBER_LIST_MAX, &list));
    for (unsigned i = 0; i < 2000; i++)
        assert_int_equal(number_list_has(&list, i), i <= 1 || (i >= 7 && i <= 9) || i == 1023);
}

static void invalid_lists_are_rejected(void **state)
{
    (void)state;
    static const char *const BAD[] = {"",      ",",   "1,",  "-1",    "1-",         "3-2",
                                      "1-2-3", "1 2", "256", "0-256", "4294967297", "x"};
    struct number_list list;
    for (size_t i = 0; i < sizeof BAD / sizeof *BAD; i++)
        assert_false(number_list_parse(BAD[i], 255, &list));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(numbers_and_ranges_are_read),
        cmocka_unit_test(invalid_lists_are_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
