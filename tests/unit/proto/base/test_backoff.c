// test_backoff.c - delays double up to their limit, and never overflow.
#include "proto/base/backoff.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void delays_double_up_to_the_limit(void **state)
{
    (void)state;
    const struct backoff backoff = {3, 25};
    const uint64_t delays_ms[] = {0, 3, 6, 12, 24, 25, 25};
    for (size_t i = 0; i < 6; i++) {
        assert_int_equal(backoff_next_ms(&backoff, delays_ms[i]), delays_ms[i + 1]);
        assert_int_equal(backoff_after_ms(&backoff, i), delays_ms[i + 1]);
    }
    assert_int_equal(backoff_after_ms(&(struct backoff){3, UINT64_MAX}, UINT64_MAX), UINT64_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(delays_double_up_to_the_limit)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
