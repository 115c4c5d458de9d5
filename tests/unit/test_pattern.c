// test_pattern.c - a text is found in a line however the output is cut.
#include "node/core/run/pattern.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static void spell(unsigned number, unsigned base, char *out, size_t size)
{
    for (size_t i = 0; i < size; i++, number /= base)
        out[i] = "ab\n"[number % base];
    out[size] = 0;
}

// The first part goes to one process, and what that says it needs to the next.
static bool is_found(const char *text, const char *output, size_t cut)
{
    struct pattern *first = pattern_new(text), *next = pattern_new(text);
    pattern_hear(first, 1, 0, bytes_of(output, cut));
    uint64_t from = pattern_needs_from(first, 1);
    if (!first->is_seen)
        pattern_hear(next, 1, from, bytes_of_text(output + from));
    bool is_seen = first->is_seen || next->is_seen;
    pattern_hear(first, 1, 0, bytes_of_text(output));
    assert_int_equal(first->is_seen, is_seen);
    pattern_free(first);
    pattern_free(next);
    return is_seen;
}

static void it_finds_what_strstr_finds_wherever_the_output_is_cut(void **state)
{
    (void)state;
    char text[5], output[8];
    for (unsigned i = 0; i < 16 * 2187; i++) {
        spell(i % 16, 2, text, 4);
        spell(i / 16, 3, output, 7);
        for (size_t cut = 0; cut <= 7; cut++)
            assert_int_equal(is_found(text, output, cut), strstr(output, text) != NULL);
    }
}

static void no_text_spans_two_streams_or_a_hole(void **state)
{
    (void)state;
    struct pattern *pattern = pattern_new("done");
    pattern_hear(pattern, 1, 0, bytes_of_text("do"));
    pattern_hear(pattern, 2, 0, bytes_of_text("ne do"));
    pattern_hear(pattern, 1, 3, bytes_of_text("ne"));
    assert_false(pattern->is_seen);
    pattern_hear(pattern, 2, 5, bytes_of_text("ne"));
    assert_true(pattern->is_seen);
    pattern_free(pattern);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_finds_what_strstr_finds_wherever_the_output_is_cut),
        cmocka_unit_test(no_text_spans_two_streams_or_a_hole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
