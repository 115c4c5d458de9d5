// test_tcp_pacing.c - tests of a stream's rate limit, against scripted measurements of the kernel.
#include <linux/tcp.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>

#include <cmocka.h>

#include "node/io/tcp_pacing.h"
#include "proto/base/base.h"

enum { BASE_MS = 600, LINK_RATE = 125000 };

static struct tcp_info info;

int scripted_info(int fd, int level, int name, void *out, const socklen_t *size) __asm__("__wrap_getsockopt");
int scripted_info(int fd, int level, int name, void *out, const socklen_t *size)
{
    (void)fd, (void)level, (void)name;
    memcpy(out, &info, *size);
    return 0;
}

// Returns the limit after the path has had this queueing delay and rate for `duration_ms`.
static uint32_t observe(struct tcp_pacing *pacing, uint32_t delay_ms, uint32_t rate, uint32_t duration_ms)
{
    for (uint32_t at_ms = 0; at_ms < duration_ms; at_ms += TCP_PACING_MS) {
        info = (struct tcp_info){.tcpi_rtt = (BASE_MS + delay_ms) * 1000,
                                 .tcpi_min_rtt = BASE_MS * 1000,
                                 .tcpi_unacked = 1,
                                 .tcpi_delivery_rate = pacing->limit ? MIN_OF(pacing->limit, rate) : rate};
        assert_true(tcp_pacing_step(pacing, -1));
    }
    return pacing->limit;
}

static void only_a_queue_slows_a_stream(void **state)
{
    (void)state;
    struct tcp_pacing pacing = {0};
    assert_int_equal(observe(&pacing, 40, LINK_RATE, 1000), 0);
    assert_in_range(observe(&pacing, 500, LINK_RATE, 50), LINK_RATE / 2, LINK_RATE - 1);
    assert_true(observe(&pacing, 0, 100 * LINK_RATE, 1000) > 100 * LINK_RATE);
    info = (struct tcp_info){0};
    assert_false(tcp_pacing_step(&pacing, -1));
}

static void the_queue_of_another_program_does_not_starve_a_stream(void **state)
{
    (void)state;
    for (uint32_t delay_ms = 210; delay_ms < 3000; delay_ms += 30) {
        struct tcp_pacing pacing = {0};
        assert_int_equal(observe(&pacing, delay_ms, 100 * LINK_RATE, 60000), 0);
        assert_int_equal(observe(&pacing, 0, LINK_RATE, 50), 0);
        assert_int_not_equal(observe(&pacing, delay_ms, LINK_RATE, 50), 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_queue_slows_a_stream),
        cmocka_unit_test(the_queue_of_another_program_does_not_starve_a_stream),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
