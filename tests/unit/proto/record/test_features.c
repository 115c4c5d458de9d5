// test_features.c - tests a full list of feature tags.
#include "proto/record/features.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void problems_cannot_hide_a_drain(void **state)
{
    (void)state;
    struct features features = features_of_build();
    features_limit_user(&features, "nobody");
    features_add_platform(&features, FEATURES_ARM64);
    for (unsigned kind = 0; kind < FEATURES_COUNT_MAX; kind++)
        features_set_tag(&features, features_problem_tag(kind), true);
    assert_false(features_set_tag(&features, FEATURES_DRAINED_TAG, false));
    assert_true(features_set_tag(&features, FEATURES_DRAINED_TAG, true));
    assert_true(features_has_tag(&features, FEATURES_DRAINED_TAG));
    assert_true(features_has_tag(&features, features_problem_tag(0)));
    assert_int_equal(features_get_platform(&features), FEATURES_ARM64);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(problems_cannot_hide_a_drain)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
