// test_resources.c - tests parsing and printing of resource amounts, and matching of requests against
// capacity.
#include "proto/record/resources.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static void amounts_are_read_and_printed(void **state)
{
    static const struct {
        const char *name, *text;
        uint64_t amount;
        const char *exact, *brief;
    } ROWS[] = {
        {"slots", "1024", 1024, "1024", "1024"},
        {"gpu", "2.0", 2, "2", "2"},
        {"licence", "10000000", 10000000, "10000000", "10000000"},
        {"cpu", "0.001", 1, "0.001", "0.001"},
        {"cpu", "0.50", 500, "0.5", "0.5"},
        {"cpu", "10000", 10000000, "10000", "10000"},
        {"memory", "1023", 1023, "1023", "1023"},
        {"memory", "65536K", 64 << 20, "64M", "64M"},
        {"memory", "1.5G", 3 << 29, "1536M", "1.5G"},
        {"memory", "1000000000000", 1000000000000, "976562500K", "931G"},
        {"memory", "64T", RESOURCES_MEMORY_BYTES_MAX, "64T", "64T"},
    };
    (void)state;
    for (size_t i = 0; i < COUNT_OF(ROWS); i++) {
        struct resources_item item;
        char text[RESOURCES_TEXT_SIZE];
        assert_null(resources_parse(ROWS[i].name, ROWS[i].text, &item));
        assert_string_equal(item.name, ROWS[i].name);
        assert_int_equal(item.amount, ROWS[i].amount);
        resources_print(&item, false, text);
        assert_string_equal(text, ROWS[i].exact);
        resources_print(&item, true, text);
        assert_string_equal(text, ROWS[i].brief);
    }
}

static void assert_round_trip(struct resources_item item)
{
    struct resources_item again;
    char text[RESOURCES_TEXT_SIZE];
    resources_print(&item, false, text);
    assert_null(resources_parse(item.name, text, &again));
    assert_int_equal(again.amount, item.amount);
}

static void printed_amounts_round_trip(void **state)
{
    (void)state;
    for (uint64_t amount = 1; amount <= RESOURCES_AMOUNT_MAX; amount += 1 + amount / 300) {
        assert_round_trip((struct resources_item){"cpu", amount});
        assert_round_trip((struct resources_item){"gpu", amount});
        for (uint64_t bytes = amount; bytes <= RESOURCES_MEMORY_BYTES_MAX; bytes *= 32)
            assert_round_trip((struct resources_item){"memory", bytes});
    }
}

static void assert_refused(const char *name, const char *amount, const char *reason)
{
    struct resources_item item = {"untouched", 7};
    const char *wrong = resources_parse(name, amount, &item);
    if (!wrong || !strstr(wrong, reason))
        fail_msg("%s=%s: %s", name, amount, wrong ? wrong : "accepted");
    assert_int_equal(item.amount, 7);
}

static void invalid_amount_is_rejected_with_the_expected_format(void **state)
{
    static const char *const NEVER[] = {
        "", "0", "0.0", "0K", "-1", "+1", " 1", "1 ", "1.", ".5", "1e3", "0x10", "1KK", "0.0001", "65T",
        // these would wrap to small values in 64 bits: as is, in thousandths, and in bytes
        "18446744073709551617", "18446744073709553", "16777217T", "999999999999999.999T"};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(NEVER); i++) {
        assert_refused("slots", NEVER[i], "1 to 1024");
        assert_refused("cpu", NEVER[i], "number of cores");
        assert_refused("memory", NEVER[i], "1 to 64T");
        assert_refused("gpu", NEVER[i], "1 to 10000000");
    }
    assert_refused("slots", "1025", "1 to 1024");
    assert_refused("cpu", "10000.001", "number of cores");
    assert_refused("memory", "70368744177665", "1 to 64T");
    assert_refused("gpu", "1000000000000", "whole number");
    assert_refused("gpu", "1.5", "whole number");
    assert_refused("gpu", "1K", "whole number");
    assert_refused("", "1", "resource name");
    assert_refused("two words", "1", "resource name");
    assert_refused("abcdefghijklmnop", "1", "resource name");
}

static void undeclared_resources_are_missing_except_slots(void **state)
{
    static const struct resources_item HAS[] = {{"gpu", 2}},
                                       WANTS[] = {{"slots", 1024}, {"gpu", 2}, {"modem", 1}, {"gpu", 3}};
    const struct resources capacity = {HAS, 1};
    (void)state;
    assert_null(resources_find_shortage(&capacity, &(struct resources){WANTS, 2}));
    assert_ptr_equal(resources_find_shortage(&capacity, &(struct resources){WANTS, 3}), &WANTS[2]);
    assert_ptr_equal(resources_find_shortage(&capacity, &(struct resources){WANTS + 3, 1}), &WANTS[3]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(amounts_are_read_and_printed),
        cmocka_unit_test(printed_amounts_round_trip),
        cmocka_unit_test(invalid_amount_is_rejected_with_the_expected_format),
        cmocka_unit_test(undeclared_resources_are_missing_except_slots),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
