// test_text_page.c - tests that a page truncates text to its width and escapes terminal control sequences.
#include "node/cli/output/text_page.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void check(struct page *page, const char *expected)
{
    buffer_add_u8(&page->text, 0);
    assert_string_equal((const char *)page->text.data, expected);
    page_deinit(page);
}

static void control_characters_are_escaped(void **state)
{
    (void)state;
    struct page page = {.width = 80};
    page_add(&page, "a\x1b[2J\n\xff", TERMINAL_RED);
    page_end_line(&page);
    check(&page, "a\\x1b[2J\\n\\xff\n");
}

static void truncation_keeps_whole_characters_and_alignment(void **state)
{
    (void)state;
    struct page page = {.width = 8};
    page_add_within(&page, "\u65e5\u672c\u8a9e", TERMINAL_PLAIN, 4);
    page_add(&page, "abcde", TERMINAL_PLAIN);
    page_add(&page, "beyond", TERMINAL_PLAIN);
    page_end_line(&page);
    check(&page, "\u65e5> abc>\n");
}

static void widest_column_shrinks_first(void **state)
{
    (void)state;
    static const char *const HEADINGS[] = {"JOB", ">N"};
    struct page page = {.width = 14};
    struct grid grid;
    grid_init(&grid, HEADINGS, COUNT_OF(HEADINGS));
    grid_add(&grid, "a-very-long-name");
    grid_add(&grid, "100");
    page_add_grid(&page, &grid, 1);
    grid_deinit(&grid);
    check(&page, "JOB          N\na-very-l>  100\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(control_characters_are_escaped),
        cmocka_unit_test(truncation_keeps_whole_characters_and_alignment),
        cmocka_unit_test(widest_column_shrinks_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
