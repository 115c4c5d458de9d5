// test_watch_gaps.c - which gap makes way for a new one.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "node/runner/watch/watch_gaps.h"

static char path[] = "/in";

static struct watch_state state_of(uint64_t incarnation)
{
    return (struct watch_state){.job = "main/scan", .incarnation = incarnation, .path = path};
}

static void a_restricted_key_displaces_only_its_like(void **state)
{
    (void)state;
    struct watch_gaps gaps = {0};
    const struct watch_state first = state_of(1);
    int64_t wall_ms = 1000;
    watch_gaps_open(&gaps, &first, wall_ms, true);
    for (int is_protected = 0; is_protected < 2; is_protected++) {
        for (int i = 0; i < WATCH_GAPS_COUNT_MAX; i++) {
            const struct watch_state other = state_of((uint64_t)++wall_ms);
            watch_gaps_open(&gaps, &other, wall_ms, is_protected);
        }
        assert_int_equal(watch_gaps_start_ms(&gaps, &first, wall_ms), is_protected ? wall_ms : 1000);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_restricted_key_displaces_only_its_like)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
