// test_links.c - one link to a node is enough, and where no wire is, a third passes it on.
#include "node/core/transport/links.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_room *const room = &support_room_fixture;

static bool say(const struct node_id *to, struct bytes body)
{
    return links_send(&room->net, to, MESSAGE_PROBE, body);
}

static void what_is_said_waits_in_one_link(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL), stranger = {{1}};
    assert_false(say(&stranger, bytes_of_text("hello")));
    assert_true(say(&other, bytes_of_text("hello")));
    assert_true(say(&other, bytes_of_text("you")));
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_PROBE), 2);
    const struct effect *open = support_room_next(room, EFFECT_STREAM_OPEN);
    assert_int_equal(open->is.stream.to.ip[3], OTHER);
    assert_int_equal(open->is.stream.stream % 2, 1);
    assert_null(support_room_next(room, EFFECT_STREAM_OPEN));
}

static void a_link_in_which_too_much_waits_is_given_up(void **state)
{
    (void)state;
    static uint8_t piece[60000];
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    size_t said = 0;
    while (say(&other, bytes_of(piece, sizeof piece)))
        said += sizeof piece;
    assert_in_range(said, LINKS_WAITING_BYTES_MAX - sizeof piece - 1024, LINKS_WAITING_BYTES_MAX);
    assert_int_equal(room->net.links.count, 0);
    assert_non_null(support_room_next(room, EFFECT_STREAM_CLOSE));
    assert_true(say(&other, bytes_of_text("again"))); // over a new one
}

static void of_several_links_the_one_heard_last_is_used(void **state)
{
    (void)state;
    const struct node_id other = {{1}};
    struct link *links[3];
    for (uint64_t i = 0; i < COUNT_OF(links); i++) {
        links[i] = links_add(&room->net, 2 * i + 2, false);
        links[i]->node = other;
        links[i]->heard_ms = 10 * (i + 1);
        links[i]->is_open = i < 2;
    }
    assert_ptr_equal(links_find_node(&room->net, &other), links[1]); // the last is not open yet
    links[0]->heard_ms = 100;
    assert_ptr_equal(links_find_node(&room->net, &other), links[0]);
}

static void a_link_that_says_nothing_is_closed(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    assert_true(say(&other, bytes_of_text("hello")));
    links_find_node(&room->net, &other)->is_open = true;
    support_room_pass(room, LINKS_IDLE_MS);
    links_tick(&room->net);
    assert_int_equal(room->net.links.count, 1);
    support_room_pass(room, 1);
    links_tick(&room->net);
    assert_int_equal(room->net.links.count, 0);
    assert_true(say(&other, bytes_of_text("hello")));
    support_room_pass(room, LIMIT_HANDSHAKE_MS + 1); // and sooner one that never opened
    links_tick(&room->net);
    assert_int_equal(room->net.links.count, 0);
}

// --- by way of a third ---

static void a_detour_goes_over_another_member_that_is_there(void **state)
{
    (void)state;
    const struct node_id far = support_room_meet(room, OTHER, NULL);
    links_try_detour(&room->net, &far);
    assert_int_equal(links_count_detours(&room->net), 0); // there is no third
    const struct node_id via = support_room_meet(room, OTHER + 1, NULL);
    links_try_detour(&room->net, &far);
    assert_int_equal(links_count_detours(&room->net), 1);
    struct message_detour detour;
    assert_int_equal(message_detour_decode(support_room_last_said(room, &via, MESSAGE_DETOUR), &detour), 0);
    assert_memory_equal(&detour.to, &far, sizeof far);
    assert_memory_equal(&detour.from, &room->self.id, sizeof far);
    assert_true(detour.is_caller && detour.bytes.size > 0);
}

static void a_detour_is_given_time_before_another_is_tried(void **state)
{
    (void)state;
    const struct node_id far = support_room_meet(room, OTHER, NULL);
    (void)support_room_meet(room, OTHER + 1, NULL);
    links_try_detour(&room->net, &far);
    support_room_pass(room, LINKS_DETOUR_PATIENCE_MS - 1);
    links_try_detour(&room->net, &far);
    assert_int_equal(links_count_detours(&room->net), 1);
    support_room_pass(room, 1);
    links_try_detour(&room->net, &far);
    assert_int_equal(links_count_detours(&room->net), 2);
    support_room_pass(room, LINKS_DETOUR_SILENT_MS + 1); // nobody says that the other end is gone
    links_tick(&room->net);
    assert_int_equal(links_count_detours(&room->net), 0);
}

static void a_wire_that_is_slow_holds_up_what_goes_by_way_of_it(void **state)
{
    (void)state;
    const struct node_id far = support_room_meet(room, OTHER, NULL);
    const struct node_id via = support_room_meet(room, OTHER + 1, NULL);
    links_try_detour(&room->net, &far);
    const struct link *detour = links_find_node(&room->net, &far);
    struct link *wire = links_find_node(&room->net, &via);
    assert_false(links_is_full(&room->net, detour));
    wire->unread_size = LIMIT_STREAM_BURST_SIZE;
    assert_true(links_is_full(&room->net, detour));
    links_drained(&room->net, wire->id);
    assert_false(links_is_full(&room->net, detour));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(what_is_said_waits_in_one_link),
        SUPPORT_ROOM_TEST(a_link_in_which_too_much_waits_is_given_up),
        SUPPORT_ROOM_TEST(of_several_links_the_one_heard_last_is_used),
        SUPPORT_ROOM_TEST(a_link_that_says_nothing_is_closed),
        SUPPORT_ROOM_TEST(a_detour_goes_over_another_member_that_is_there),
        SUPPORT_ROOM_TEST(a_detour_is_given_time_before_another_is_tried),
        SUPPORT_ROOM_TEST(a_wire_that_is_slow_holds_up_what_goes_by_way_of_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
