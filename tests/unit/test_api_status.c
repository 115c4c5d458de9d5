// test_api_status.c - what a node says of itself and of the others, and who vouches for its clock.
#include "node/core/intake/clock_judge.h"
#include "tests/unit/support_client.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_room *const room = &support_room_fixture;

static const struct support_heard *ask(struct control_request request)
{
    support_client_ask(room, request);
    return support_client_hear(room);
}

static struct job *job_called(const char *name)
{
    const struct definition definition = support_definition(name);
    return support_room_job(room, &definition);
}

static void what_is_here_is_counted(void **state)
{
    (void)state;
    const struct run_id id = {{1}};
    struct job *job = job_called("a");
    (void)job_called("b");
    job_called("c")->spec.is_paused = true;
    jobs_find(&room->jobs, "main/b")->tenure.role = TENURE_NOT_MINE;
    jobs_add_pending(job, &(struct jobs_pending){.attempt = 1, .cause = FRAME_QUEUED});
    jobs_add_pending(job, &(struct jobs_pending){.attempt = 1, .cause = FRAME_SCHEDULED});
    runs_add(&room->runs, &id, job)->state = RUN_RUNNING;
    const struct control_status *status =
        &ask((struct control_request){.kind = CONTROL_STATUS})->replies[0].is.status;
    assert_int_equal(status->jobs, 3);
    assert_int_equal(status->jobs_paused, 1);
    assert_int_equal(status->jobs_owned, 2);
    assert_int_equal(status->queued, 1);
    assert_int_equal(status->running, 1);
    assert_int_equal(status->members_alive, 1);
}

static void whoever_is_not_well_ends_with_a_failure(void **state)
{
    (void)state;
    room->self.confined = MEMBER_CONFINED_FULL;
    assert_int_equal(ask((struct control_request){.kind = CONTROL_STATUS})->last.exit_status, 0);
    room->self.storage = EVENT_STORAGE_FULL;
    const struct support_heard *heard = ask((struct control_request){.kind = CONTROL_STATUS});
    assert_int_equal(heard->last.exit_status, 1);
    assert_int_equal(heard->replies[0].is.status.problem_count, 1);
}

static void whoever_was_expelled_is_no_member_any_more(void **state)
{
    (void)state;
    (void)support_room_meet(room, OTHER, NULL);
    (void)support_room_meet(room, OTHER + 1, NULL);
    assert_int_equal(ask((struct control_request){.kind = CONTROL_MEMBERS})->count, 3);
    support_room_expel(room, OTHER);
    const struct support_heard *heard = ask((struct control_request){.kind = CONTROL_MEMBERS});
    assert_int_equal(heard->count, 2);
    for (size_t i = 0; i < heard->count; i++)
        assert_string_not_equal(heard->replies[i].is.member.name, "node-101");
}

static void the_log_of_trust_is_told_from_a_number_on(void **state)
{
    (void)state;
    const size_t all = ask((struct control_request){.kind = CONTROL_AUTHORITY})->count;
    const size_t entries = room->self.authority.entry_count;
    const size_t later =
        ask((struct control_request){.kind = CONTROL_AUTHORITY, .from_number = entries})->count;
    assert_true(entries > 1);
    assert_int_equal(all - later, entries); // without the genesis, and all entries but the last
}

static void a_word_for_the_clock_is_durable_before_it_is_acknowledged(void **state)
{
    (void)state;
    room->self.clock.is_distrusted = true;
    assert_false(ask((struct control_request){.kind = CONTROL_CLOCK_TRUST})->is_over);
    room->self.settled_ticket = room->self.outbox.ticket;
    api_settled(&room->api);
    const struct support_heard *heard = support_client_hear(room);
    assert_int_equal(heard->last.exit_status, 0);
    assert_non_null(strstr(heard->last.text, "is trusted as it is"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(what_is_here_is_counted),
        SUPPORT_ROOM_TEST(whoever_is_not_well_ends_with_a_failure),
        SUPPORT_ROOM_TEST(whoever_was_expelled_is_no_member_any_more),
        SUPPORT_ROOM_TEST(the_log_of_trust_is_told_from_a_number_on),
        SUPPORT_ROOM_TEST(a_word_for_the_clock_is_durable_before_it_is_acknowledged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
