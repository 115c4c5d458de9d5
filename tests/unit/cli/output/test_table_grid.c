// test_table_grid.c - tests fitting tables and wrapped text to the terminal width.
#include "node/cli/output/table_grid.h"
#include "node/cli/output/wrap.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static const char *const HEADINGS[] = {"~JOB", "~WHEN", ">?LATE", "RUN", "REASON"};

// Asserts that a one-row table prints as `wanted` at a width of `columns`. A NULL `columns` simulates output
// to a pipe.
static void expect(const char *columns, const char *const cells[COUNT_OF(HEADINGS)], const char *wanted)
{
    struct grid grid;
    char *text;
    size_t size;
    FILE *out = open_memstream(&text, &size);
    assert_int_equal(columns ? setenv("COLUMNS", columns, 1) : unsetenv("COLUMNS"), 0);
    grid_init(&grid, HEADINGS, COUNT_OF(HEADINGS));
    for (size_t i = 0; i < COUNT_OF(HEADINGS); i++)
        grid_add(&grid, cells[i]);
    grid_print(&grid, out);
    grid_deinit(&grid);
    fclose(out);
    assert_string_equal(text, wanted);
    free(text);
}

static void table_is_shortened_only_for_terminals(void **state)
{
    (void)state;
    static const char *const CELLS[] = {"backup", "after one, two and three", "2s", "41aa",
                                        "its node was away; `katydid why backup`"};
    expect(NULL, CELLS,
           "JOB     WHEN                      LATE  RUN   REASON\n"
           "backup  after one, two and three    2s  41aa  its node was away; `katydid why backup`\n");
    expect("80", CELLS,
           "JOB     WHEN                      LATE  RUN   REASON\n"
           "backup  after one, two and three    2s  41aa  its node was away;\n"
           "                                              `katydid why backup`\n");
    expect("45", CELLS,
           "JOB     WHEN               LATE  RUN   REASON\n"
           "backup  after one, two...    2s  41aa\n"
           "  its node was away; `katydid why backup`\n");
    expect("40", CELLS,
           "JOB     WHEN                RUN   REASON\n"
           "backup  after one, two ...  41aa\n"
           "  its node was away;\n"
           "  `katydid why backup`\n");
}

static void names_and_wide_characters_are_not_split(void **state)
{
    (void)state;
    expect("50", (const char *const[]){"a-name-of-some-length", "日本語日本語日本語", "2s", "41aa", ""},
           "JOB             WHEN            LATE  RUN   REASON\n"
           "a-name-of-some-length\n"
           "                日本語日本...     2s  41aa\n");
}

static void long_words_break_and_control_codes_are_escaped(void **state)
{
    (void)state;
    char *text;
    size_t size;
    FILE *out = open_memstream(&text, &size);
    wrap_print("a /very/long/path\033 b", (struct wrap){.indent = 2, .width = 12}, out);
    fclose(out);
    assert_string_equal(text, "a\n  /very/long\n  /path\\x1b\n  b");
    free(text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(table_is_shortened_only_for_terminals),
        cmocka_unit_test(names_and_wide_characters_are_not_split),
        cmocka_unit_test(long_words_break_and_control_codes_are_escaped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
