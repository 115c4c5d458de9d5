// test_definition_names.c - tests which user names and time zone rules a definition may contain.
#include "tests/unit/support/support_records.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static bool round_trips(const char *user, const char *zone)
{
    struct definition definition = support_definition("job"), decoded;
    struct buffer body = {0};
    struct arena arena = {0};
    strcpy(definition.user, user);
    definition.zone = zone;
    definition_encode(&definition, &body);
    const bool is_accepted = definition_decode(buffer_view(&body), &arena, &decoded) == 0;
    if (is_accepted) {
        assert_string_equal(decoded.user, user);
        assert_string_equal(decoded.zone, zone);
    }
    buffer_deinit(&body);
    arena_deinit(&arena);
    return is_accepted;
}

static void system_user_names_and_posix_zone_rules_are_accepted(void **state)
{
    (void)state;
    assert_true(round_trips("_aide", "TZ=<+03>-3"));
    assert_true(round_trips("host$", "TZ=JST-9"));
}

static void invalid_users_and_zone_rules_are_malformed(void **state)
{
    (void)state;
    assert_false(round_trips("_a b", "UTC"));
    assert_false(round_trips("", "UTC"));
    assert_false(round_trips("root", "../x"));
    assert_false(round_trips("root", "TZ="));
    assert_false(round_trips("root", "TZ=a\nb"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(system_user_names_and_posix_zone_rules_are_accepted),
        cmocka_unit_test(invalid_users_and_zone_rules_are_malformed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
