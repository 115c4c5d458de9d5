// test_output_chain.c - tests reassembling a run's output from segments that are missing, late or forked.
#include "node/ledger/output_chain.h"
#include "proto/reason/reason.h"
#include "proto/record/ledger_records.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static const struct ledger_segment START = {.index = UINT32_MAX};

static struct ledger_segment after(const struct ledger_segment *before, const char *text)
{
    struct ledger_segment segment = {.index = before->index + 1,
                                     .previous = before->hash,
                                     .offset = before->offset + (before->stream ? before->data.size : 0),
                                     .stream = 1,
                                     .data = bytes_of_text(text)};
    segment.hash = ledger_segment_hash(&segment);
    return segment;
}

// Writes output as it is, and a gap as the position after it in brackets, or in parentheses if the limit
// caused it.
static void collect(void *out, const struct output_chain_piece *piece)
{
    if (piece->is_gap && reason_code((const char *)piece->data.data) == REASON_OUTPUT_OMITTED)
        buffer_add_format(out, "(%u)", (unsigned)piece->offset);
    else if (piece->is_gap)
        buffer_add_format(out, "[%u]", (unsigned)piece->offset);
    else if (piece->stream)
        buffer_add(out, piece->data.data, piece->data.size);
}

// Reads `segments` for a run whose result names `last`. A NULL ends a page, and a second one the list.
static void assert_output(const struct ledger_segment *last, const struct ledger_segment *const *segments,
                          const char *expected)
{
    CLEANUP(output_chain_deinit) struct output_chain chain = {0};
    CLEANUP(buffer_deinit) struct buffer text = {0};
    output_chain_expect(&chain, &last->hash, last->offset + last->data.size);
    for (; *segments; segments++) {
        for (; *segments; segments++)
            output_chain_add(&chain, *segments);
        output_chain_read(&chain, collect, &text);
    }
    output_chain_finish(&chain, collect, &text);
    buffer_add_u8(&text, 0);
    assert_string_equal((const char *)text.data, expected);
    assert_int_equal(chain.has_gap, strchr(expected, '[') != NULL);
}
#define PAGES(...) ((const struct ledger_segment *const[]){__VA_ARGS__, NULL, NULL})

static void missing_segments_are_named(void **state)
{
    (void)state;
    const struct ledger_segment a = after(&START, "aa"), b = after(&a, "bb"), c = after(&b, "cc");
    assert_output(&c, PAGES(&c, &a, &b, &a), "aabbcc");
    assert_output(&c, PAGES(&b, &c), "[2]bbcc");
    assert_output(&c, PAGES(&a, &c), "aa[4]cc");
    assert_output(&c, PAGES(&a, &b), "aabb[6]");
    assert_output(&c, PAGES(NULL), "[6]");
}

static void branch_that_leads_to_the_result_wins(void **state)
{
    (void)state;
    const struct ledger_segment a = after(&START, "a"), b = after(&a, "b"), c = after(&b, "c"),
                                d = after(&c, "d"), bcd = after(&a, "bcd"), e = after(&bcd, "e");
    assert_output(&e, PAGES(&a, &b, &c, &d, &bcd, &e), "abcde");
    assert_output(&e, PAGES(&a, &bcd, &e, &b, &c, &d), "abcde");
    assert_output(&d, PAGES(&a, &bcd, &e, &b, &c, &d), "abcd");
    // The abandoned branch was delivered before the other one was known.
    assert_output(&e, PAGES(&a, &b, NULL, &e), "ab[4]e");
}

static void no_byte_is_delivered_twice(void **state)
{
    (void)state;
    const struct ledger_segment abc = after(&START, "abc"), a = after(&START, "a"), bcd = after(&a, "bcd");
    assert_output(&bcd, PAGES(&abc, NULL, &bcd), "abc[3]d");
}

static void other_output_of_the_same_size_is_not_verified(void **state)
{
    (void)state;
    const struct ledger_segment real = after(&START, "yes"), other = after(&START, "no!");
    assert_output(&real, PAGES(&other), "no![3]");
}

static void output_limit_is_no_gap_but_a_restart_is(void **state)
{
    (void)state;
    const struct ledger_segment head = after(&START, "head");
    struct ledger_segment tail = after(&head, "tail"),
                          note = after(&head, REASON_CONST(OUTPUT_LOST_IN_RESTART));
    tail.offset = note.offset = 100;
    assert_output(&tail, PAGES(&head, &tail), "head(100)tail");
    note.stream = 0;
    tail = after(&note, "tail");
    assert_output(&tail, PAGES(&head, &note, &tail), "head[100]tail");
}

static void cut_excuses_only_the_segments_that_it_names(void **state)
{
    (void)state;
    const struct ledger_segment a = after(&START, "a"), b = after(&a, "b"), c = after(&b, "c");
    struct ledger_segment d = after(&c, "d");
    d.cut = (struct ledger_cut){1, 2};
    assert_output(&d, PAGES(&a, &c, &d), "a(2)cd");
    assert_output(&d, PAGES(&a, &b, &c, &d), "abcd");
    assert_output(&d, PAGES(&a, &d), "a[3]d");
    assert_output(&d, PAGES(&c, &d), "[2]cd");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(missing_segments_are_named),
        cmocka_unit_test(branch_that_leads_to_the_result_wins),
        cmocka_unit_test(cut_excuses_only_the_segments_that_it_names),
        cmocka_unit_test(no_byte_is_delivered_twice),
        cmocka_unit_test(other_output_of_the_same_size_is_not_verified),
        cmocka_unit_test(output_limit_is_no_gap_but_a_restart_is),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
