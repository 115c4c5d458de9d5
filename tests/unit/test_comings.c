// test_comings.c - who came, left and died, as one node saw it: one change, one name.
#include "node/core/cause/comings.h"
#include "node/core/cause/member_change.h"
#include "proto/reason.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_room *const room = &support_room_fixture;

static void is_change(size_t at, const struct node_id *node, enum definition_member_change change,
                      uint64_t incarnation)
{
    assert_int_equal(room->causes.comings.change_count, at + 1);
    const struct comings_change *last = &room->causes.comings.changes[at];
    assert_int_equal(last->member.change, change);
    assert_memory_equal(&last->member.node, node, sizeof *node);
    assert_int_equal(last->member.generation, 1);
    assert_int_equal(last->member.incarnation, incarnation);
    const struct hash cause = member_change_cause(&last->member);
    assert_ptr_equal(comings_find(&room->causes, &cause), last);
}

// Long after the start; nobody else was there.
static void settle(void)
{
    comings_ready(&room->causes);
    support_room_wait(room, NULL);
    support_room_pass(room, COMINGS_START_MS);
}

static void who_was_there_when_this_node_came_does_not_come(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    comings_ready(&room->causes);
    comings_follow(&room->causes, &other);
    assert_int_equal(room->causes.comings.change_count, 0);
    support_room_lose(room, &other);
    comings_follow(&room->causes, &other);
    is_change(0, &other, DEFINITION_MEMBER_LEAVE, 1);
}

static void who_comes_later_joins_once(void **state)
{
    (void)state;
    settle();
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    assert_int_equal(causes_deadline_ms(&room->causes), UINT64_MAX);
    comings_follow(&room->causes, &other);
    comings_follow(&room->causes, &other);
    is_change(0, &other, DEFINITION_MEMBER_JOIN, 0);
    assert_int_equal(causes_deadline_ms(&room->causes), room->self.now_ms); // jobs look at once
    comings_follow(&room->causes, &room->self.id);
    assert_int_equal(room->causes.comings.change_count, 1);
}

static void a_death_is_named_by_the_last_word_of_the_dead(void **state)
{
    (void)state;
    settle();
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    const struct member_alive again = {.incarnation = 7, .slots = 4, .takes_work = true};
    (void)support_room_hear(room, OTHER, again);
    comings_follow(&room->causes, &other);
    support_room_wait(room, &other);
    comings_follow(&room->causes, &other);
    is_change(1, &other, DEFINITION_MEMBER_DEAD, 7);
}

static void who_was_only_thought_dead_comes_back_under_that_word(void **state)
{
    (void)state;
    settle();
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    const struct member_alive again = {.incarnation = 2, .slots = 4, .takes_work = true};
    comings_follow(&room->causes, &other);
    support_room_wait(room, &other);
    comings_follow(&room->causes, &other);
    (void)support_room_hear(room, OTHER, again);
    comings_follow(&room->causes, &other);
    is_change(2, &other, DEFINITION_MEMBER_JOIN, 1); // the incarnation at which it was lost
}

static void a_change_is_forgotten_after_an_hour(void **state)
{
    (void)state;
    settle();
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    comings_follow(&room->causes, &other);
    support_room_pass(room, COMINGS_KEEP_MS);
    comings_keep_house(&room->causes);
    assert_int_equal(room->causes.comings.change_count, 1);
    support_room_pass(room, 1);
    comings_keep_house(&room->causes);
    assert_int_equal(room->causes.comings.change_count, 0);
}

static void who_was_heard_before_this_node_was_ready_is_met_then(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    room->self.is_ready = false;
    comings_follow(&room->causes, &other);
    assert_int_equal(room->causes.comings.node_count, 0);
    room->self.is_ready = true;
    comings_ready(&room->causes);
    comings_keep_house(&room->causes);
    support_room_lose(room, &other);
    comings_follow(&room->causes, &other);
    is_change(0, &other, DEFINITION_MEMBER_LEAVE, 1);
}

static void people_and_the_runner_are_told_who_it_was(void **state)
{
    (void)state;
    struct reason_text text;
    settle();
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    comings_follow(&room->causes, &other);
    const struct hash cause = room->causes.comings.changes[0].cause, unknown = {{1}};
    text = reason_text(comings_explain(&room->causes, &cause).packed);
    assert_string_equal(text.text, "member node-101 join");
    assert_true(comings_feed(&room->causes, &cause));
    assert_non_null(support_room_next_frame(room, FRAME_RECORD));
    text = reason_text(comings_explain(&room->causes, &unknown).packed);
    assert_string_equal(text.text, "a membership change");
    assert_false(comings_feed(&room->causes, &unknown));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(who_was_there_when_this_node_came_does_not_come),
        SUPPORT_ROOM_TEST(who_comes_later_joins_once),
        SUPPORT_ROOM_TEST(a_death_is_named_by_the_last_word_of_the_dead),
        SUPPORT_ROOM_TEST(who_was_only_thought_dead_comes_back_under_that_word),
        SUPPORT_ROOM_TEST(a_change_is_forgotten_after_an_hour),
        SUPPORT_ROOM_TEST(who_was_heard_before_this_node_was_ready_is_met_then),
        SUPPORT_ROOM_TEST(people_and_the_runner_are_told_who_it_was),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
