// test_stream_pipeline.c - tests that a stream arrives whole and in order, and that either side can stop it.
#include "node/cli/client/stream_pipeline.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

struct side {
    uint32_t next, end; // the stream is the numbers from 0
    bool fails;
};

static bool produce(void *context, content_stream_consumer *consume, void *sink)
{
    struct side *side = context;
    for (; side->next < side->end; side->next++)
        if (!consume(sink, bytes_of(&side->next, sizeof side->next)))
            return false;
    return !side->fails;
}

static bool count(void *context, struct bytes data)
{
    struct side *side = context;
    for (size_t at = 0; at < data.size; at += sizeof side->next, side->next++)
        if (side->next == side->end || memcmp(data.data + at, &side->next, sizeof side->next) != 0)
            return false;
    return true;
}

static void the_result_is_that_of_a_direct_call(void **state)
{
    static const uint32_t COUNTS[] = {1, 1 << 18, (1 << 18) + 1, 1 << 19, 600001};
    (void)state;
    for (size_t i = 0; i < 3 * COUNT_OF(COUNTS); i++) {
        struct side from = {.end = COUNTS[i / 3], .fails = i % 3 == 1}, to = {.end = from.end - (i % 3 == 2)};
        assert_int_equal(stream_pipeline_run(produce, &from, count, &to), i % 3 == 0);
        assert_int_equal(to.next, to.end);
    }
}

static void a_failed_consumer_stops_the_producer(void **state)
{
    struct side from = {.end = 10 << 20}, to = {.end = 1 << 19};
    (void)state;
    assert_false(stream_pipeline_run(produce, &from, count, &to));
    assert_in_range(from.next, to.end, to.end + (1 << 18));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_result_is_that_of_a_direct_call),
        cmocka_unit_test(a_failed_consumer_stops_the_producer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
