// test_api_leave.c - a node that takes no more work, or goes for good: nothing of it is left behind.
#include "node/core/client/answer.h"
#include "tests/unit/support_client.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1, POLL_MS = 100 };

static struct support_room *const room = &support_room_fixture;

static struct job *job_called(const char *name)
{
    const struct definition definition = support_definition(name);
    return support_room_job(room, &definition);
}

static void look_again(int64_t after_ms)
{
    support_room_pass(room, after_ms);
    api_tick(&room->api);
}

// --- drain ---

static void drain(struct control_request request)
{
    request.kind = CONTROL_DRAIN;
    support_client_ask(room, request);
    api_tick(&room->api);
}

static void a_drain_is_over_when_others_have_the_jobs(void **state)
{
    (void)state;
    (void)support_room_meet(room, OTHER, NULL);
    struct job *job = job_called("backup");
    drain((struct control_request){0});
    assert_true(room->self.drained);
    assert_false(support_client_hear(room)->is_over);
    job->tenure.role = TENURE_NOT_MINE; // somebody took it
    const struct run_id id = {{1}};
    struct run *run = runs_add(&room->runs, &id, job);
    look_again(POLL_MS);
    assert_false(support_client_hear(room)->is_over); // but it still runs here
    runs_remove(&room->runs, run);
    look_again(POLL_MS);
    assert_non_null(strstr(support_client_hear(room)->last.text, "nothing is owned and nothing runs here"));
}

static void what_nobody_else_may_run_stays_and_is_counted(void **state)
{
    (void)state;
    (void)job_called("a");
    (void)job_called("b");
    drain((struct control_request){0});
    const struct support_heard *heard = support_client_hear(room);
    assert_int_equal(heard->last.exit_status, 0);
    assert_non_null(strstr(heard->last.text, "2 jobs stay, because no other node may run them"));
}

static void a_drain_outlives_the_process_and_its_end_does(void **state)
{
    (void)state;
    drain((struct control_request){.now = true});
    const struct effect *effect = support_room_next(room, EFFECT_STORE);
    assert_string_equal(effect->is.write.key, "drained");
    assert_int_equal(effect->is.write.value.size, 1);
    support_room_forget(room);
    drain((struct control_request){.undo = true});
    effect = support_room_next(room, EFFECT_STORE);
    assert_string_equal(effect->is.write.key, "drained");
    assert_int_equal(effect->is.write.value.size, 0);
    assert_int_equal(room->answers.count, 0); // neither is waited for
}

static void who_waits_for_a_drain_hears_that_it_was_undone(void **state)
{
    (void)state;
    (void)support_room_meet(room, OTHER, NULL);
    (void)job_called("backup");
    drain((struct control_request){0});
    room->self.drained = false;
    support_room_forget(room);
    look_again(POLL_MS);
    assert_int_equal(support_client_hear(room)->last.exit_status, 1);
    assert_int_equal(room->answers.count, 0);
}

// --- leave ---

static void leave(void)
{
    support_client_ask(room, (struct control_request){.kind = CONTROL_LEAVE});
    api_tick(&room->api);
}

static enum answer_stage stage(void)
{
    assert_int_equal(room->answers.count, 1);
    return room->answers.items[0]->stage;
}

static void the_only_node_leaves_at_once(void **state)
{
    (void)state;
    leave();
    assert_int_equal(stage(), ANSWER_LEAVING);
    support_room_forget(room);
    look_again(1500);
    assert_int_equal(room->answers.count, 0);
    assert_non_null(support_room_next(room, EFFECT_EXIT));
}

static void whoever_leaves_waits_for_somebody_to_hear_it_but_not_for_ever(void **state)
{
    (void)state;
    (void)support_room_meet(room, OTHER, NULL);
    leave();
    assert_int_equal(stage(), ANSWER_MEETING);
    look_again(5000 - POLL_MS);
    assert_int_equal(stage(), ANSWER_MEETING);
    look_again(POLL_MS);
    assert_int_equal(stage(), ANSWER_LEAVING);
    support_room_forget(room);
    look_again(1500);
    assert_non_null(strstr(support_client_hear(room)->last.text, "may have reached nobody"));
}

static void what_others_do_not_have_yet_is_handed_over_first(void **state)
{
    (void)state;
    (void)support_room_meet(room, OTHER, NULL);
    anti_entropy_look_again(&room->ledger); // something may be here alone
    leave();
    look_again(5000);
    assert_int_equal(stage(), ANSWER_HANDING_OVER);
    room->ledger.anti_entropy.is_wanted = room->ledger.anti_entropy.is_walking = false; // all have all
    look_again(POLL_MS);
    assert_int_equal(stage(), ANSWER_LEAVING);
}

static void who_leaves_emits_nothing(void **state)
{
    (void)state;
    leave();
    support_client_ask(room, (struct control_request){.kind = CONTROL_EMIT, .job = "main/deploy"});
    assert_non_null(strstr(support_client_hear(room)->last.text, "is leaving the fleet"));
}

static void who_has_said_that_it_leaves_ends_though_nobody_waits(void **state)
{
    (void)state;
    leave();
    answer_client_gone(&room->answers, SUPPORT_CLIENT);
    look_again(1500);
    assert_non_null(support_room_next(room, EFFECT_EXIT));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(a_drain_is_over_when_others_have_the_jobs),
        SUPPORT_ROOM_TEST(what_nobody_else_may_run_stays_and_is_counted),
        SUPPORT_ROOM_TEST(a_drain_outlives_the_process_and_its_end_does),
        SUPPORT_ROOM_TEST(who_waits_for_a_drain_hears_that_it_was_undone),
        SUPPORT_ROOM_TEST(the_only_node_leaves_at_once),
        SUPPORT_ROOM_TEST(whoever_leaves_waits_for_somebody_to_hear_it_but_not_for_ever),
        SUPPORT_ROOM_TEST(what_others_do_not_have_yet_is_handed_over_first),
        SUPPORT_ROOM_TEST(who_leaves_emits_nothing),
        SUPPORT_ROOM_TEST(who_has_said_that_it_leaves_ends_though_nobody_waits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
