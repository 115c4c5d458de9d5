// test_peers.c - sealed datagrams: who is a peer, what waits for a session, and how often one is asked.
#include "proto/datagram.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_room *const room = &support_room_fixture;
static const struct address there = {.ip = {192, 0, 2, OTHER}, .ip_size = 4, .port = 5289};
static struct node_id other;

static int set_up(void **state)
{
    support_room_set_up(state);
    other = support_room_meet(room, OTHER, NULL);
    support_room_forget(room);
    return 0;
}

static size_t count_datagrams(void)
{
    size_t count = 0;
    while (support_room_next(room, EFFECT_DATAGRAM))
        count++;
    return count;
}

static void send(void)
{
    peers_send(&room->net, &other, &there, bytes_of_text("gossip"));
}

static void peers_are_the_members_that_are_not_expelled(void **state)
{
    (void)state;
    assert_non_null(peers_find(&room->net.peers, &other));
    assert_null(peers_find(&room->net.peers, &room->self.id));
    assert_false(peers_follow(&room->net)); // nothing changed
    support_room_expel(room, OTHER);
    assert_true(peers_follow(&room->net));
    assert_null(peers_find(&room->net.peers, &other));
    send();
    assert_int_equal(count_datagrams(), 0);
}

static void what_waits_for_a_session_is_bounded_and_asks_for_one_now_and_then(void **state)
{
    (void)state;
    for (int i = 0; i < PEERS_WAITING_COUNT_MAX + 3; i++)
        send();
    const struct peers_peer *peer = peers_find(&room->net.peers, &other);
    assert_int_equal(peer->waiting_count, PEERS_WAITING_COUNT_MAX);
    assert_int_equal(count_datagrams(), 1); // one question
    support_room_pass(room, PEERS_ASK_AGAIN_MS - 1);
    send();
    assert_int_equal(count_datagrams(), 0);
    support_room_pass(room, 1);
    send();
    assert_int_equal(count_datagrams(), 1);
}

static void of_what_waits_the_oldest_goes_first(void **state)
{
    (void)state;
    for (uint8_t i = 0; i <= PEERS_WAITING_COUNT_MAX; i++)
        peers_send(&room->net, &other, &there, bytes_of(&i, 1));
    const struct peers_peer *peer = peers_find(&room->net.peers, &other);
    assert_int_equal(peer->waiting[0].data[0], 1);
    assert_int_equal(peer->waiting[PEERS_WAITING_COUNT_MAX - 1].data[0], PEERS_WAITING_COUNT_MAX);
}

static void who_starts_asks_again_until_anybody_has_answered(void **state)
{
    (void)state;
    send();
    (void)count_datagrams();
    for (int i = 0; i < 3; i++) {
        support_room_pass(room, PEERS_ASK_AGAIN_MS + PEERS_ASK_MEMBER_MS);
        assert_true(peers_deadline_ms(&room->net) <= room->self.now_ms);
        peers_advance(&room->net);
        assert_int_equal(count_datagrams(), 1);
    }
    room->net.peers.is_known = true;
    support_room_pass(room, PEERS_ASK_AGAIN_MS);
    peers_advance(&room->net);
    assert_int_equal(count_datagrams(), 0);
    assert_true(peers_deadline_ms(&room->net) == UINT64_MAX);
}

static void whoever_is_out_says_nothing(void **state)
{
    (void)state;
    room->self.is_expelled = true;
    send();
    peers_ask(&room->net, &other, &there);
    peers_advance(&room->net);
    assert_int_equal(count_datagrams(), 0);
    assert_true(peers_deadline_ms(&room->net) == UINT64_MAX);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_room_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(peers_are_the_members_that_are_not_expelled),
        TEST(what_waits_for_a_session_is_bounded_and_asks_for_one_now_and_then),
        TEST(of_what_waits_the_oldest_goes_first),
        TEST(who_starts_asks_again_until_anybody_has_answered),
        TEST(whoever_is_out_says_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
