// Tests how rates above the limit of 1.0 are encoded and counted.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "proto/record/definition.h"

static const struct definition_trigger TRIGGERS[] = {{.kind = DEFINITION_EVENT, .name = "main/a"},
                                                     {.kind = DEFINITION_EVENT, .name = "main/b"}};

static void only_a_high_rate_needs_a_feature(void **state)
{
    static const uint32_t RATES[] = {4000, 4001, DEFINITION_RATE_NONE, 0};
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct definition job = {.namespace_name = "main",
                             .name = "job",
                             .incarnation = 1,
                             .version = 1,
                             .user = "root",
                             .zone = "UTC",
                             .shell = "true"};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(RATES); i++) {
        CLEANUP(buffer_deinit) struct buffer body = {0};
        job.rate = RATES[i];
        definition_encode(&job, &body);
        assert_int_equal(definition_decode(buffer_view(&body), &arena, &job), 0);
        assert_int_equal(job.rate, RATES[i]);
        assert_int_equal(job.need_count, RATES[i] > 4000);
    }
}

static void a_part_of_an_hour_has_few_enough_starts_to_count(void **state)
{
    (void)state;
    for (size_t count = 1; count <= COUNT_OF(TRIGGERS); count++)
        for (uint64_t rate = 1; rate < DEFINITION_RATE_NONE; rate += rate / 3 + 1) {
            const struct definition job = {
                .triggers = TRIGGERS, .trigger_count = count, .rate = (uint32_t)rate};
            const uint32_t parts = definition_rate_parts(&job);
            assert_in_range(rate / parts * count, 1, LIMIT_RATE_MAX);
            assert_in_range(rate / parts * parts, rate - rate / 1000, rate);
        }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_high_rate_needs_a_feature),
        cmocka_unit_test(a_part_of_an_hour_has_few_enough_starts_to_count),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
