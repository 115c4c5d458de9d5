// test_discovery.c - tests discovery beacons: which nodes send them, to which addresses, and how often.
#include "node/core/fleet/transport/discovery.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;

struct calls {
    size_t to_links, to_places, lonely;
};

static struct calls tick(void)
{
    struct calls calls = {0};
    const struct effect *effect;
    support_core_drain(core);
    (void)timer_queue_run(&core->net.timers, core->self.now_ms);
    while ((effect = support_core_next(core, EFFECT_DATAGRAM))) {
        struct beacon beacon;
        assert_true(beacon_open(effect->is.datagram.data, core->net.discovery.key, &beacon));
        assert_memory_equal(&beacon.sender, &core->self.id, sizeof beacon.sender);
        calls.to_links += !effect->is.datagram.to.ip_size;
        calls.to_places += effect->is.datagram.to.ip_size > 0;
        calls.lonely += beacon.is_isolated;
    }
    return calls;
}

// Advances to the next discovery deadline, runs the tick and returns the counts of beacons sent.
static struct calls next(uint64_t *ret_waited_ms)
{
    *ret_waited_ms = timer_expiry_ms(&core->net.timers, &core->net.discovery.timer) - core->self.now_ms;
    support_core_advance(core, (int64_t)*ret_waited_ms);
    return tick();
}

static void isolated_node_sends_beacons_with_backoff(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    uint64_t waited_ms, before_ms = DISCOVERY_WAIT_MS_MIN / 2;
    support_core_wait(core, &other);
    discovery_start(&core->net);
    discovery_lost(&core->net);
    struct calls calls = next(&waited_ms);
    assert_in_range(waited_ms, DISCOVERY_FIRST_MS, 2 * DISCOVERY_FIRST_MS);
    assert_int_equal(calls.to_links, 1); // sent to the port that the lost member used
    assert_int_equal(calls.to_places, 1);
    assert_int_equal(calls.lonely, 2);
    while (before_ms < DISCOVERY_WAIT_MS_MAX) {
        assert_int_equal(next(&waited_ms).lonely, 2);
        assert_int_equal(waited_ms, MIN_OF(2 * before_ms, (uint64_t)DISCOVERY_WAIT_MS_MAX));
        before_ms = waited_ms;
    }
}

static void isolation_for_a_minute_is_reported(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    const struct member_alive again = {.incarnation = 5, .slots = 4, .accepts_work = true};
    uint64_t waited_ms, alone_ms = 0;
    support_core_wait(core, &other);
    discovery_start(&core->net);
    for (uint64_t begun_ms = 0; alone_ms < DISCOVERY_WARN_MS; alone_ms = core->self.now_ms - begun_ms) {
        assert_false(discovery_has_failed(&core->net));
        (void)next(&waited_ms);
        begun_ms = begun_ms ? begun_ms : core->self.now_ms;
    }
    assert_true(discovery_has_failed(&core->net));
    (void)support_core_alive(core, OTHER, again);
    assert_false(discovery_has_failed(&core->net));
}

static void no_beacons_while_all_members_are_alive(void **state)
{
    (void)state;
    uint64_t waited_ms;
    (void)support_core_add_peer(core, OTHER, NULL);
    discovery_start(&core->net);
    for (int i = 0; i < 5; i++) {
        const struct calls calls = next(&waited_ms);
        assert_int_equal(calls.to_links + calls.to_places, 0);
    }
    assert_int_equal(waited_ms, DISCOVERY_WAIT_MS_MAX);
    discovery_lost(&core->net); // another member is still alive
    assert_true(timer_expiry_ms(&core->net.timers, &core->net.discovery.timer) >
                core->self.now_ms + 2 * DISCOVERY_FIRST_MS);
}

static void nodes_share_the_search_for_a_dead_member(void **state)
{
    (void)state;
    uint64_t waited_ms;
    size_t called = 0;
    const struct node_id lost = support_core_add_peer(core, OTHER, NULL);
    support_core_wait(core, &lost);
    (void)support_core_add_peer(core, OTHER + 1, NULL);
    discovery_start(&core->net);
    for (int i = 0; i < 30; i++) {
        const struct calls calls = next(&waited_ms);
        assert_int_equal(calls.to_places + calls.lonely, 0);
        called += calls.to_links > 0;
        if (i == 1)
            assert_int_equal(waited_ms, DISCOVERY_LATE_WAIT_MS);
    }
    assert_in_range(called, 5, 25); // each round, one of the two live nodes sends at random
}

static void no_beacons_for_a_member_that_left(void **state)
{
    (void)state;
    uint64_t waited_ms;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    support_core_lose(core, &other);
    discovery_start(&core->net);
    const struct calls calls = next(&waited_ms);
    assert_int_equal(calls.to_places + calls.lonely, 0);
    assert_false(discovery_has_failed(&core->net));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(isolated_node_sends_beacons_with_backoff),
        SUPPORT_CORE_TEST(isolation_for_a_minute_is_reported),
        SUPPORT_CORE_TEST(no_beacons_while_all_members_are_alive),
        SUPPORT_CORE_TEST(nodes_share_the_search_for_a_dead_member),
        SUPPORT_CORE_TEST(no_beacons_for_a_member_that_left),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
