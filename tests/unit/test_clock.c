// test_clock.c - may this machine's clock be believed, and by which time does it go where it may not.
#include "node/core/intake/clock_judge.h"
#include "node/core/intake/intake.h"
#include "node/core/self/clock.h"
#include "proto/reason.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define HOUR_MS (3600 * 1000LL)

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_room *const room = &support_room_fixture;

static int set_up(void **state)
{
    support_room_set_up(state);
    clock_advance(&room->intake, SUPPORT_WALL_MS);
    return 0;
}

// The clock shows this now, and is looked at.
static void show(int64_t shown_ms)
{
    clock_advance(&room->intake, shown_ms);
    clock_judge(&room->intake);
}

static void meet(size_t count)
{
    for (uint8_t i = 0; i < count; i++)
        (void)support_room_meet(room, (uint8_t)(OTHER + i), NULL);
}

// Everybody is asked, and the clock looked at.
static void compare(int64_t ahead_ms)
{
    support_room_talk(room, 10000, ahead_ms);
    show(room->self.clock.shown_ms);
}

static void is_trusted_at(int64_t wall_ms)
{
    assert_true(clock_is_trusted(&room->self));
    assert_string_equal(room->self.clock.reason, "");
    assert_int_equal(room->self.wall_ms, wall_ms);
}

static void a_time_before_this_program_was_made_is_wrong(void **state)
{
    (void)state;
    show(SUPPORT_WALL_MS);
    is_trusted_at(SUPPORT_WALL_MS);
    room->self.clock.built_ms = SUPPORT_WALL_MS + 1;
    show(SUPPORT_WALL_MS);
    assert_false(clock_is_trusted(&room->self));
    assert_int_equal(reason_code(room->self.clock.reason), REASON_CLOCK_BEFORE_BUILD);
    assert_non_null(support_room_next(room, EFFECT_NOTICE));
}

static void who_comes_up_in_the_past_goes_on_where_the_stored_times_end(void **state)
{
    (void)state;
    room->self.clock.stored_ms = SUPPORT_WALL_MS + 10 * HOUR_MS;
    show(SUPPORT_WALL_MS);
    assert_false(clock_is_trusted(&room->self));
    assert_int_equal(room->self.wall_ms, SUPPORT_WALL_MS + 10 * HOUR_MS);
    support_room_pass(room, 11 * HOUR_MS); // that it shows a later time by then makes it no better
    show(room->self.clock.shown_ms);
    assert_false(clock_is_trusted(&room->self));
    assert_int_equal(room->self.wall_ms, SUPPORT_WALL_MS + 21 * HOUR_MS);
}

static void others_that_agree_outweigh_what_is_stored(void **state)
{
    (void)state;
    room->self.clock.stored_ms = SUPPORT_WALL_MS + 10 * HOUR_MS;
    show(SUPPORT_WALL_MS);
    meet(1);
    compare(0);
    is_trusted_at(room->self.clock.shown_ms);
    assert_true(room->self.clock.stored_ms <= room->self.clock.shown_ms);
}

static void a_clock_far_from_the_others_goes_by_theirs(void **state)
{
    (void)state;
    meet(3);
    compare(CLOCK_FAR_MS / 2);
    is_trusted_at(room->self.clock.shown_ms);
    compare(2 * HOUR_MS);
    assert_false(clock_is_trusted(&room->self));
    assert_int_equal(reason_code(room->self.clock.reason), REASON_CLOCK_BEHIND);
    assert_int_equal(reason_number(room->self.clock.reason, "count"), 3);
    assert_true(llabs(room->self.wall_ms - room->self.clock.shown_ms - 2 * HOUR_MS) <= CLOCK_CORRECT_MS);
    compare(0); // it was set right
    is_trusted_at(room->self.clock.shown_ms);
}

static void who_hears_the_others_no_more_believes_that_they_went_on(void **state)
{
    (void)state;
    meet(3);
    compare(2 * HOUR_MS);
    const int64_t correction_ms = room->self.clock.correction_ms;
    for (uint8_t i = 0; i < 3; i++) {
        const struct envelope_signer signer = support_signer(&room->self.fleet, (uint8_t)(OTHER + i));
        const struct node_id id = node_id_of(&signer.key);
        support_room_lose(room, &id);
    }
    support_room_pass(room, HOUR_MS);
    show(room->self.clock.shown_ms);
    assert_false(clock_is_trusted(&room->self));
    assert_int_equal(room->self.clock.correction_ms, correction_ms);
}

static void of_two_that_differ_neither_condemns_itself(void **state)
{
    (void)state;
    meet(1);
    compare(2 * HOUR_MS);
    is_trusted_at(room->self.clock.shown_ms);
    assert_true(clock_is_disputed(&room->self));
    assert_int_equal(clock_error_ms(&room->self), UINT32_MAX); // but it says how wrong it may be
}

static void a_person_can_vouch_against_the_disk_but_not_against_the_fleet(void **state)
{
    (void)state;
    room->self.clock.stored_ms = SUPPORT_WALL_MS + 10 * HOUR_MS;
    show(SUPPORT_WALL_MS);
    support_room_forget(room);
    const uint64_t ticket = clock_vouch(&room->intake, true);
    is_trusted_at(SUPPORT_WALL_MS);
    const struct effect *vouched = support_room_next(room, EFFECT_STORE);
    assert_string_equal(vouched->is.write.key, CLOCK_VOUCHED_KEY);
    assert_true(vouched->is.write.ticket <= ticket);
    meet(3);
    compare(2 * HOUR_MS);
    assert_false(clock_is_trusted(&room->self));
}

static void a_clock_that_was_set_is_believed_after_the_others_were_asked(void **state)
{
    (void)state;
    meet(3);
    compare(0);
    const int64_t before_ms = room->self.wall_ms;
    show(room->self.clock.shown_ms + 2 * HOUR_MS);
    assert_true(clock_is_in_doubt(&room->self));
    assert_int_equal(room->self.wall_ms, before_ms); // until then as if it had not been
    support_room_talk(room, 5000, -2 * HOUR_MS);
    clock_advance(&room->intake, room->self.clock.shown_ms);
    clock_tick(&room->intake);
    assert_false(clock_is_in_doubt(&room->self));
    assert_false(clock_is_trusted(&room->self));
    assert_true(llabs(room->self.wall_ms - before_ms - 5000) <= CLOCK_CORRECT_MS);
}

static void who_is_alone_believes_what_the_clock_shows(void **state)
{
    (void)state;
    show(SUPPORT_WALL_MS + 2 * HOUR_MS);
    assert_false(clock_is_in_doubt(&room->self));
    is_trusted_at(SUPPORT_WALL_MS + 2 * HOUR_MS);
}

static void a_time_is_stored_when_the_clock_has_proved_itself(void **state)
{
    (void)state;
    room->self.clock.set_ms = room->self.now_ms;
    support_room_pass(room, CLOCK_PROVEN_MS - 1);
    show(room->self.clock.shown_ms);
    assert_int_equal(room->self.clock.stored_ms, 0);
    support_room_pass(room, 1);
    show(room->self.clock.shown_ms);
    assert_int_equal(room->self.clock.stored_ms, room->self.clock.shown_ms);
}

static void a_wrong_year_makes_nothing_old(void **state)
{
    (void)state;
    room->self.clock.aged_ms = room->self.now_ms;
    support_room_pass(room, 1000);
    show(SUPPORT_WALL_MS + 365 * 24 * HOUR_MS);
    assert_int_equal(clock_old_ms(&room->self), SUPPORT_WALL_MS + 1000 + CLOCK_OLD_SPEED * 1000);
    clock_kernel(&room->intake,
                 &(struct event_clock){.is_synchronised = true}); // unless a time source says so
    show(room->self.clock.shown_ms);
    assert_int_equal(clock_old_ms(&room->self), room->self.wall_ms);
}

static void an_error_is_told_smaller_only_when_it_stays_so(void **state)
{
    (void)state;
    const struct event_clock good = {.is_synchronised = true, .error_ms = 90},
                             bad = {.is_synchronised = true, .error_ms = 101};
    clock_kernel(&room->intake, &bad);
    assert_int_equal(clock_error_ms(&room->self), 1000);
    clock_kernel(&room->intake, &good);
    assert_int_equal(clock_error_ms(&room->self), 1000);
    support_room_pass(room, CLOCK_BETTER_MS);
    clock_kernel(&room->intake, &good);
    assert_int_equal(clock_error_ms(&room->self), 100);
    clock_kernel(&room->intake, &bad);
    assert_int_equal(clock_error_ms(&room->self), 1000);
}

// It had come up a day ahead, and claimed by that.
static void what_was_written_in_a_false_time_is_undone(void **state)
{
    (void)state;
    const struct definition definition = support_definition("backup");
    struct job *job = support_room_job(room, &definition);
    clock_begin(&room->intake);
    clock_follow(&room->intake);
    show(SUPPORT_WALL_MS + 24 * HOUR_MS);
    clock_follow(&room->intake);
    job->triggers[0].cursor.decided_ms = room->self.wall_ms;
    assert_false(room->self.clock.is_over);
    show(SUPPORT_WALL_MS);
    clock_follow(&room->intake);
    assert_true(room->self.clock.is_over);
    support_room_forget(room);
    clock_end(&room->intake);
    const struct effect *undo = support_room_next(room, EFFECT_STORE);
    assert_int_equal(undo->is.write.kind, EFFECT_WRITE_UNDO);
    assert_int_equal(undo->is.write.after_ms, SUPPORT_WALL_MS);
    assert_string_equal(undo->is.write.job, ""); // of all jobs
    assert_non_null(support_room_next(room, EFFECT_AGAIN));
    clock_end(&room->intake);
    assert_null(support_room_next(room, EFFECT_AGAIN));
}

static void a_clock_set_back_a_little_only_lives_through_it_again(void **state)
{
    (void)state;
    clock_begin(&room->intake);
    clock_follow(&room->intake);
    support_room_pass(room, CLOCK_BACK_MS - 1);
    show(room->self.clock.shown_ms);
    show(SUPPORT_WALL_MS);
    clock_follow(&room->intake);
    assert_false(room->self.clock.is_over);
    is_trusted_at(SUPPORT_WALL_MS);
}

static void while_the_disk_is_read_it_may_be_this_clock_that_is_wrong(void **state)
{
    (void)state;
    assert_int_equal(clock_horizon_ms(&room->self), SUPPORT_WALL_MS + LEARN_AHEAD_MS);
    room->self.clock.stored_ms = SUPPORT_WALL_MS + HOUR_MS;
    assert_int_equal(clock_horizon_ms(&room->self), SUPPORT_WALL_MS + LEARN_AHEAD_MS);
    room->self.is_ready = false;
    assert_int_equal(clock_horizon_ms(&room->self),
                     SUPPORT_WALL_MS + HOUR_MS + CLOCK_STORE_MS + LEARN_AHEAD_MS);
    room->self.clock.built_ms = SUPPORT_WALL_MS + 1;
    assert_true(clock_horizon_ms(&room->self) == INT64_MAX);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_room_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_time_before_this_program_was_made_is_wrong),
        TEST(who_comes_up_in_the_past_goes_on_where_the_stored_times_end),
        TEST(others_that_agree_outweigh_what_is_stored),
        TEST(a_clock_far_from_the_others_goes_by_theirs),
        TEST(who_hears_the_others_no_more_believes_that_they_went_on),
        TEST(of_two_that_differ_neither_condemns_itself),
        TEST(a_person_can_vouch_against_the_disk_but_not_against_the_fleet),
        TEST(a_clock_that_was_set_is_believed_after_the_others_were_asked),
        TEST(who_is_alone_believes_what_the_clock_shows),
        TEST(a_time_is_stored_when_the_clock_has_proved_itself),
        TEST(a_wrong_year_makes_nothing_old),
        TEST(an_error_is_told_smaller_only_when_it_stays_so),
        TEST(what_was_written_in_a_false_time_is_undone),
        TEST(a_clock_set_back_a_little_only_lives_through_it_again),
        TEST(while_the_disk_is_read_it_may_be_this_clock_that_is_wrong),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
