// test_datagram_peers.c - tests encrypted datagrams: the peer set, queueing until a session exists, and the
// rate of session requests.
#include "proto/transport/datagram_handshake_and_cipher.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;
static const struct address there = {.ip = {192, 0, 2, OTHER}, .ip_size = 4, .port = 5289};
static struct node_id other;

static int set_up(void **state)
{
    support_core_set_up(state);
    other = support_core_add_peer(core, OTHER, NULL);
    support_core_drain(core);
    return 0;
}

static size_t count_datagrams(void)
{
    size_t count = 0;
    while (support_core_next(core, EFFECT_DATAGRAM))
        count++;
    return count;
}

static void send(void)
{
    peers_send(&core->net, &other, &there, bytes_of_text("gossip"));
}

static void peers_are_the_members_that_are_not_expelled(void **state)
{
    (void)state;
    assert_non_null(peers_find(&core->net.peers, &other));
    assert_null(peers_find(&core->net.peers, &core->self.id));
    assert_false(peers_update(&core->net)); // nothing changed
    support_core_expel(core, OTHER);
    assert_true(peers_update(&core->net));
    assert_null(peers_find(&core->net.peers, &other));
    send();
    assert_int_equal(count_datagrams(), 0);
}

static void send_queue_is_bounded_and_session_requests_are_throttled(void **state)
{
    (void)state;
    for (int i = 0; i < PEERS_WAITING_COUNT_MAX + 3; i++)
        send();
    const struct peer_state *peer = peers_find(&core->net.peers, &other);
    assert_int_equal(peer->waiting_count, PEERS_WAITING_COUNT_MAX);
    assert_int_equal(count_datagrams(), 1); // a single session request
    support_core_advance(core, PEERS_RETRY_MS - 1);
    send();
    assert_int_equal(count_datagrams(), 0);
    support_core_advance(core, 1);
    send();
    assert_int_equal(count_datagrams(), 1);
}

static void full_queue_drops_the_oldest_datagram(void **state)
{
    (void)state;
    for (uint8_t i = 0; i <= PEERS_WAITING_COUNT_MAX; i++)
        peers_send(&core->net, &other, &there, bytes_of(&i, 1));
    const struct peer_state *peer = peers_find(&core->net.peers, &other);
    assert_int_equal(peer->waiting[0].data[0], 1);
    assert_int_equal(peer->waiting[PEERS_WAITING_COUNT_MAX - 1].data[0], PEERS_WAITING_COUNT_MAX);
}

static void starting_node_retries_until_a_peer_answers(void **state)
{
    (void)state;
    send();
    (void)count_datagrams();
    for (int i = 0; i < 3; i++) {
        support_core_advance(core, PEERS_RETRY_MS + PEERS_RETRY_PER_NODE_MS);
        assert_true(timer_expiry_ms(&core->net.timers, &core->net.peers.retry_timer) <= core->self.now_ms);
        (void)timer_queue_run(&core->net.timers, core->self.now_ms);
        assert_int_equal(count_datagrams(), 1);
    }
    core->net.peers.is_introduced = true;
    support_core_advance(core, 2 * PEERS_RETRY_MS);
    (void)timer_queue_run(&core->net.timers, core->self.now_ms);
    assert_int_equal(count_datagrams(), 0);
    assert_true(timer_expiry_ms(&core->net.timers, &core->net.peers.retry_timer) == UINT64_MAX);
}

static void expelled_node_sends_nothing(void **state)
{
    (void)state;
    core->self.is_expelled = true;
    send();
    peers_request_session(&core->net, &other, &there);
    (void)timer_queue_run(&core->net.timers, core->self.now_ms);
    assert_int_equal(count_datagrams(), 0);
    assert_true(timer_expiry_ms(&core->net.timers, &core->net.peers.retry_timer) == UINT64_MAX);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_core_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(peers_are_the_members_that_are_not_expelled),
        TEST(send_queue_is_bounded_and_session_requests_are_throttled),
        TEST(full_queue_drops_the_oldest_datagram),
        TEST(starting_node_retries_until_a_peer_answers),
        TEST(expelled_node_sends_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
