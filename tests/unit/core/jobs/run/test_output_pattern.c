// test_output_pattern.c - tests that a pattern is found in a line of output wherever the output is split into
// chunks.
#include "node/core/jobs/run/output_pattern.h"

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

// Returns true if `text` is found when `output` is split at `cut` between two matchers, as after a process
// restart. The second matcher starts at the offset that the first one reports.
static bool is_found(const char *text, const char *output, size_t cut)
{
    struct pattern *first = pattern_new(text), *next = pattern_new(text);
    pattern_feed(first, 1, 0, bytes_of(output, cut));
    uint64_t from = pattern_needs_from(first, 1);
    if (!first->is_seen)
        pattern_feed(next, 1, from, bytes_of_text(output + from));
    bool is_seen = first->is_seen || next->is_seen;
    pattern_feed(first, 1, 0, bytes_of_text(output));
    assert_int_equal(first->is_seen, is_seen);
    pattern_free(first);
    pattern_free(next);
    return is_seen;
}

static void matches_agree_with_strstr_for_every_split(void **state)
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

static void match_does_not_span_streams_or_gaps(void **state)
{
    (void)state;
    struct pattern *pattern = pattern_new("done");
    pattern_feed(pattern, 1, 0, bytes_of_text("do"));
    pattern_feed(pattern, 2, 0, bytes_of_text("ne do"));
    pattern_feed(pattern, 1, 3, bytes_of_text("ne"));
    assert_false(pattern->is_seen);
    pattern_feed(pattern, 2, 5, bytes_of_text("ne"));
    assert_true(pattern->is_seen);
    pattern_free(pattern);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(matches_agree_with_strstr_for_every_split),
        cmocka_unit_test(match_does_not_span_streams_or_gaps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
