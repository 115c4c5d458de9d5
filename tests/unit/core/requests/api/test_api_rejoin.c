// test_api_rejoin.c - tests `rejoin`, which contacts the given addresses and reports the node that answers.
#include "node/core/jobs/answers/pending_answer.h"
#include "tests/unit/support/support_client.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1, POLL_MS = 250, TIMEOUT_MS = 8000 };

static struct support_core *const core = &support_core_fixture;

static void rejoin(const char *const *addresses, size_t count)
{
    support_client_send(
        core, (struct control_request){.kind = CONTROL_REJOIN, .names = addresses, .name_count = count});
}

static void tick_after(int64_t after_ms)
{
    support_core_advance(core, after_ms);
    (void)timer_queue_run(&core->self.timers, core->self.now_ms);
}

static size_t count_datagrams(void)
{
    size_t count = 0;
    while (support_core_next(core, EFFECT_DATAGRAM))
        count++;
    return count;
}

static void invalid_and_non_unicast_addresses_are_refused(void **state)
{
    (void)state;
    static const char *const addresses[] = {"255.255.255.255:5289", "239.1.1.1:5289", "192.0.2.1",
                                            "somewhere"};
    rejoin(addresses, COUNT_OF(addresses));
    assert_int_equal(support_client_read(core)->last.exit_status, 1);
    assert_int_equal(core->answers.count, 0);
}

static void each_address_is_retried_until_the_timeout(void **state)
{
    (void)state;
    static const char *const addresses[] = {"192.0.2.9:5289", "nonsense", "192.0.2.10:5289"};
    rejoin(addresses, COUNT_OF(addresses));
    tick_after(0);
    assert_int_equal(count_datagrams(), 2);
    tick_after(POLL_MS - 1);
    assert_int_equal(count_datagrams(), 0);
    tick_after(1);
    assert_int_equal(count_datagrams(), 2);
    tick_after(TIMEOUT_MS - POLL_MS);
    const struct support_replies *got = support_client_read(core);
    assert_int_equal(got->last.exit_status, 1);
    assert_non_null(strstr(got->last.text, "no node of this fleet answers at 192.0.2.9:5289"));
}

static void responding_node_is_reported(void **state)
{
    (void)state;
    static const char *const addresses[] = {"192.0.2.9:5289", "192.0.2.101:5289"};
    (void)support_core_add_peer(core, OTHER, NULL);
    support_core_gossip(core, 5000, 0);
    rejoin(addresses, COUNT_OF(addresses));
    tick_after(0);
    const struct support_replies *got = support_client_read(core);
    assert_int_equal(got->last.exit_status, 0);
    assert_string_equal(got->last.text,
                        "node node-101 answers at 192.0.2.101:5289; 2 of 2 members are online");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(invalid_and_non_unicast_addresses_are_refused),
        SUPPORT_CORE_TEST(each_address_is_retried_until_the_timeout),
        SUPPORT_CORE_TEST(responding_node_is_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
