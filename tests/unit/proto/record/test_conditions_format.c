// test_conditions_format.c - tests parsing start conditions from user input and decoding them from
// definitions.
#include "proto/record/definition.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static bool round_trips(const struct conditions_item *items, size_t count)
{
    const struct definition sent = {.namespace_name = "main",
                                    .name = "backup",
                                    .incarnation = 1,
                                    .version = 1,
                                    .zone = "UTC",
                                    .user = "ada",
                                    .shell = "true",
                                    .when = {items, count}};
    struct definition decoded;
    struct buffer body = {0};
    struct arena arena = {0};
    definition_encode(&sent, &body);
    bool is_read =
        definition_decode(buffer_view(&body), &arena, &decoded) == 0 && decoded.when.count == count;
    arena_deinit(&arena);
    buffer_deinit(&body);
    return is_read;
}

static void invalid_condition_makes_definition_malformed(void **state)
{
    (void)state;
    static const struct conditions_item good[] = {
        {CONDITIONS_LINK, 0, "eth0"}, {CONDITIONS_BATTERY, 10000, NULL}, {CONDITIONS_BATTERY, 1, NULL}};
    static const struct conditions_item bad[] = {{0, 0, NULL},
                                                 {CONDITIONS_COMMAND + 1, 0, NULL},
                                                 {CONDITIONS_BATTERY, 10001, NULL},
                                                 {CONDITIONS_LOAD, 0, NULL},
                                                 {CONDITIONS_MAINS, 1, NULL},
                                                 {CONDITIONS_LOAD, 1, "x"},
                                                 {CONDITIONS_LINK, 0, NULL},
                                                 {CONDITIONS_LINK, 0, ".."},
                                                 {CONDITIONS_LINK, 0, "a/b"},
                                                 {CONDITIONS_LINK, 0, "0123456789abcdef"},
                                                 {CONDITIONS_COMMAND, 0, NULL}};
    assert_true(round_trips(good, 2));
    assert_false(round_trips(good, 3)); // the same kind appears twice
    for (size_t i = 0; i < COUNT_OF(bad); i++)
        assert_false(round_trips(&bad[i], 1));
}

static void printed_limits_parse_back(void **state)
{
    (void)state;
    for (uint32_t centi = 1; centi <= 20000; centi++) {
        struct conditions_item item = {.kind = CONDITIONS_TEMPERATURE, .limit_centi = centi};
        char buffer[CONDITIONS_NUMBER_SIZE];
        assert_null(conditions_parse(item.kind, conditions_print(&item, buffer), &item));
        assert_int_equal(item.limit_centi, centi);
    }
}

static void malformed_limits_are_refused(void **state)
{
    (void)state;
    static const char *const texts[] = {"",      "-1",  "1.",  ".5",  "0.001",
                                        "1.234", "70F", "70%", "70 ", "42949673"};
    struct conditions_item item;
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        assert_non_null(conditions_parse(CONDITIONS_TEMPERATURE, texts[i], &item));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(invalid_condition_makes_definition_malformed),
        cmocka_unit_test(printed_limits_parse_back),
        cmocka_unit_test(malformed_limits_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
