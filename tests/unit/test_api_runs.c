// test_api_runs.c - the history that people ask for, and the end of an order that somebody waits for.
#include "node/core/event.h"
#include "node/core/ledger/occurrence.h"
#include "tests/unit/support_client.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

enum { OTHER = SUPPORT_NODE + 1, NOW = 60 }; // minutes after SUPPORT_WALL_MS

static struct support_room *const room = &support_room_fixture;
static struct node_id other;

static int set_up(void **state)
{
    const struct definition definition = support_definition("backup");
    support_room_set_up(state);
    other = support_room_meet(room, OTHER, NULL);
    (void)support_room_job(room, &definition);
    support_room_pass(room, NOW * MINUTE_MS);
    return 0;
}

static struct ledger_occurrence at_minute(int64_t minute)
{
    return (struct ledger_occurrence){.job = "main/backup",
                                      .life = 1,
                                      .schedule_version = 1,
                                      .due_ms = SUPPORT_WALL_MS + minute * MINUTE_MS};
}

static struct event_row ended(const struct ledger_occurrence *of, uint32_t attempt, enum ledger_status status)
{
    struct event_row row = {.kind = EVENT_ROW_RESULT, .signer = room->self.id};
    row.is.result = (struct ledger_result){.occurrence = *of,
                                           .run = {{(uint8_t)attempt, 1}},
                                           .attempt = attempt,
                                           .status = status,
                                           .reason = "",
                                           .started_ms = of->due_ms ? of->due_ms : room->self.wall_ms,
                                           .ended_ms = of->due_ms ? of->due_ms : room->self.wall_ms,
                                           .count = 1,
                                           .generation = 1};
    return row;
}

static struct event_row claimed(const struct ledger_occurrence *of, uint32_t attempt)
{
    struct event_row row = {.kind = EVENT_ROW_CLAIM, .signer = other};
    row.is.claim = (struct ledger_claim){.occurrence = *of,
                                         .run = {{(uint8_t)attempt, 2}},
                                         .executor = other,
                                         .executor_generation = 1,
                                         .attempt = attempt,
                                         .epoch = {1, other},
                                         .count = 1,
                                         .at_ms = of->due_ms ? of->due_ms : room->self.wall_ms};
    return row;
}

static void tell(struct event_row row)
{
    support_client_row(room, &row, &row.signer);
}

static void tell_end(int64_t minute, enum ledger_status status)
{
    const struct ledger_occurrence of = at_minute(minute);
    tell(ended(&of, 1, status));
}

static void ask(struct control_request request)
{
    request.kind = CONTROL_RUNS;
    request.job = "main/backup";
    request.local = true;
    support_client_ask(room, request);
}

// The due times that are told, in this order, and nothing else.
static const struct support_heard *told(const int64_t *minutes, size_t count)
{
    support_client_rows_done(room);
    const struct support_heard *heard = support_client_hear(room);
    assert_true(heard->is_over);
    assert_int_equal(heard->count, count);
    for (size_t i = 0; i < count; i++)
        assert_int_equal(heard->replies[i].is.run.due_ms, at_minute(minutes[i]).due_ms);
    return heard;
}

static void the_newest_comes_first_and_what_lies_ahead_is_no_history(void **state)
{
    (void)state;
    ask((struct control_request){.limit = 2});
    tell_end(1, LEDGER_OK);
    tell_end(3, LEDGER_FAILED);
    tell_end(2, LEDGER_OK);
    const struct ledger_occurrence ahead = at_minute(NOW + 1);
    tell(claimed(&ahead, 1));
    const struct support_heard *heard = told((const int64_t[]){3, 2}, 2);
    assert_int_equal(heard->replies[0].is.run.status, LEDGER_FAILED);
    assert_string_equal(heard->replies[0].is.run.node, "node-100");
}

static void who_asks_for_failures_is_not_told_of_what_went_well_or_goes_on(void **state)
{
    (void)state;
    const struct ledger_occurrence open = at_minute(NOW - 1);
    ask((struct control_request){.failed = true});
    tell_end(1, LEDGER_OK);
    tell_end(2, LEDGER_TIMEOUT);
    tell(claimed(&open, 1));
    (void)told((const int64_t[]){2}, 1);
}

static void what_ran_twice_names_the_run_it_doubles(void **state)
{
    (void)state;
    const struct ledger_occurrence twice = at_minute(5), retried = at_minute(6);
    struct event_row double_run = ended(&twice, 1, LEDGER_OK);
    double_run.signer = other;
    double_run.is.result.run.b[1]++;
    ask((struct control_request){.duplicates = true});
    tell(ended(&twice, 1, LEDGER_OK));
    tell(double_run);
    tell(ended(&retried, 1, LEDGER_FAILED)); // an attempt that follows a failure doubles nothing
    tell(ended(&retried, 2, LEDGER_OK));
    const struct support_heard *heard = told((const int64_t[]){5, 5}, 2);
    assert_false(heard->replies[0].is.run.is_duplicate);
    assert_true(heard->replies[1].is.run.is_duplicate);
    assert_memory_equal(&heard->replies[1].is.run.duplicate_of, &heard->replies[0].is.run.run,
                        sizeof(struct run_id));
}

static void what_an_expelled_machine_had_claimed_is_lost_in_the_end(void **state)
{
    (void)state;
    const struct ledger_occurrence of = at_minute(NOW);
    support_room_expel(room, OTHER);
    ask((struct control_request){0});
    tell(claimed(&of, 1));
    const struct support_heard *heard = told((const int64_t[]){NOW}, 1);
    assert_int_equal(heard->replies[0].is.run.status, LEDGER_OPEN); // the next owner may see to it yet
    support_room_pass(room, MINUTE_MS + 1);
    ask((struct control_request){0});
    tell(claimed(&of, 1));
    heard = told((const int64_t[]){NOW}, 1);
    assert_int_equal(heard->replies[0].is.run.status, LEDGER_LOST);
}

static struct ledger_occurrence shard_of(struct ledger_occurrence whole, uint16_t number)
{
    whole.target = parts_target((struct parts_place){number, 2});
    return whole;
}

static void tell_shards(int64_t minute, enum ledger_status second)
{
    const struct ledger_occurrence whole = at_minute(minute), one = shard_of(whole, 1),
                                   two = shard_of(whole, 2);
    tell(ended(&two, 1, second));
    tell(ended(&whole, 1, second));
    tell(ended(&one, 1, LEDGER_OK));
}

static void parts_follow_their_whole_and_the_limit_does_not_count_them(void **state)
{
    (void)state;
    ask((struct control_request){.limit = 2});
    for (int64_t minute = 1; minute <= 3; minute++)
        tell_shards(minute, LEDGER_OK);
    const struct support_heard *heard = told((const int64_t[]){3, 3, 3, 2, 2, 2}, 6);
    assert_int_equal(heard->replies[0].is.run.part_count, 2);
    assert_string_equal(heard->replies[0].is.run.node, "");
    assert_true(heard->replies[2].is.run.is_part);
    assert_string_equal(heard->replies[2].is.run.part_text, "part 2/2");
    ask((struct control_request){.failed = true});
    tell_shards(1, LEDGER_FAILED);
    tell_shards(2, LEDGER_OK);
    assert_int_equal(told((const int64_t[]){1, 1}, 2)->replies[1].is.run.part_number, 2);
    ask((struct control_request){.duplicates = true});
    tell_shards(1, LEDGER_OK);
    (void)told(NULL, 0);
}

static void a_claim_that_was_handed_on_is_no_run(void **state)
{
    (void)state;
    const struct ledger_occurrence of = at_minute(NOW);
    struct event_row handed = claimed(&of, 1);
    handed.is.claim.executor = room->self.id;
    handed.is.claim.run.b[1]--; // of two that are open the later id would decide
    ask((struct control_request){0});
    tell(claimed(&of, 1));
    tell(handed);
    const struct control_run *row = &told((const int64_t[]){NOW}, 1)->replies[0].is.run;
    assert_string_equal(row->node, "node-100");
    assert_string_not_equal(row->owner, row->node);
}

static void a_job_that_never_was_has_no_runs(void **state)
{
    (void)state;
    support_client_ask(room, (struct control_request){.kind = CONTROL_RUNS, .job = "main/typo"});
    assert_int_equal(support_client_hear(room)->last.exit_status, 4);
    assert_int_equal(room->answers.count, 0);
}

// --- waiting for an order ---

static struct ledger_occurrence wait_for_order(void)
{
    struct support_record order = support_order(&room->paper, &room->paper.alice, "backup", NOW * MINUTE_MS);
    struct ledger_occurrence of = {
        .job = "main/backup", .life = 1, .trigger = OCCURRENCE_ORDER, .cause = order.id.hash};
    char id[2 * HASH_SIZE + 1];
    hex_encode(order.id.hash.b, HASH_SIZE, id);
    support_room_take(room, order);
    support_client_ask(room, (struct control_request){.kind = CONTROL_WAIT, .run = id, .local = true});
    return of;
}

static void look_again(void)
{
    support_room_pass(room, 500);
    api_tick(&room->api);
}

static void who_waits_for_an_order_hears_of_the_attempt_that_settles_it(void **state)
{
    (void)state;
    const struct ledger_occurrence of = wait_for_order();
    support_client_rows_done(room); // nobody has taken it up yet
    look_again();
    tell(ended(&of, 1, LEDGER_FAILED));
    tell(claimed(&of, 2)); // it is tried again
    support_client_rows_done(room);
    assert_false(support_client_hear(room)->is_over);
    look_again();
    tell(ended(&of, 1, LEDGER_FAILED));
    tell(ended(&of, 2, LEDGER_OK));
    support_client_rows_done(room);
    const struct support_heard *heard = support_client_hear(room);
    assert_int_equal(heard->last.exit_status, 0);
    assert_int_equal(heard->replies[0].is.run.attempt, 2);
    assert_int_equal(room->answers.count, 0);
}

static void who_waits_for_an_order_with_parts_hears_of_the_whole(void **state)
{
    (void)state;
    const struct ledger_occurrence whole = wait_for_order(), part = shard_of(whole, 1);
    struct event_row first = claimed(&whole, 1), stopped = ended(&whole, 1, LEDGER_FAILED);
    stopped.is.result.run = first.is.claim.run;
    support_room_pass(room, 100);
    const struct event_row failed = ended(&part, 1, LEDGER_FAILED);
    tell(first);
    tell(failed);
    support_client_rows_done(room);
    assert_false(support_client_hear(room)->is_over);
    look_again();
    tell(first);
    tell(failed);
    tell(stopped);
    tell(claimed(&whole, 2)); // for after a resume
    support_client_rows_done(room);
    const struct support_heard *heard = support_client_hear(room);
    assert_true(heard->is_over && heard->last.exit_status == 1 && heard->count == 2);
    assert_int_equal(heard->replies[0].is.run.part_count, 1);
}

static void an_order_that_nobody_took_up_is_waited_for_no_longer_than_it_may_start(void **state)
{
    (void)state;
    (void)wait_for_order();
    support_room_pass(room, 10 * MINUTE_MS + 15000);
    support_client_rows_done(room);
    assert_false(support_client_hear(room)->is_over);
    look_again();
    support_client_rows_done(room);
    const struct support_heard *heard = support_client_hear(room);
    assert_int_equal(heard->last.exit_status, 1);
    assert_non_null(strstr(heard->last.text, "no node took it up"));
}

static void what_is_no_id_of_an_order_is_refused(void **state)
{
    (void)state;
    support_client_ask(room, (struct control_request){.kind = CONTROL_WAIT, .run = "12ab"});
    assert_int_equal(support_client_hear(room)->last.exit_status, 2);
    assert_int_equal(room->answers.count, 0);
}

// --- a window, page by page ---

static const struct support_heard *page(const int64_t *minutes, size_t count, int64_t next_minute)
{
    const struct support_heard *heard = told(minutes, count);
    assert_int_equal(heard->last.next_ms, next_minute ? at_minute(next_minute).due_ms : 0);
    return heard;
}

// The other disk has stopped at minute 7, and may have minute 6.
static void a_page_ends_where_some_disk_may_have_stopped(void **state)
{
    (void)state;
    ask((struct control_request){.until_ms = at_minute(10).due_ms, .limit = 2});
    for (int64_t minute = 7; minute <= 11; minute++) {
        const struct ledger_occurrence of = at_minute(minute);
        if (minute != 10)
            tell(claimed(&of, 1));
    }
    tell_end(9, LEDGER_OK);
    tell_end(5, LEDGER_OK);
    assert_int_equal(page((const int64_t[]){9, 8}, 2, 7)->replies[0].is.run.status, LEDGER_OK);
    ask((struct control_request){
        .since_ms = at_minute(6).due_ms, .until_ms = at_minute(7).due_ms, .limit = 2});
    tell_end(7, LEDGER_OK);
    tell_end(5, LEDGER_OK);
    (void)page((const int64_t[]){7}, 1, 0);
}

static void an_order_that_waited_is_on_the_page_of_its_claim_alone(void **state)
{
    (void)state;
    const struct ledger_occurrence order = {
        .job = "main/backup", .life = 1, .trigger = OCCURRENCE_ORDER, .cause = {{1}}};
    struct event_row claim = claimed(&order, 1), result = ended(&order, 1, LEDGER_OK);
    claim.is.claim.at_ms = at_minute(2).due_ms;
    result.is.result.run = claim.is.claim.run;
    result.is.result.started_ms = result.is.result.ended_ms = at_minute(9).due_ms;
    ask((struct control_request){.until_ms = at_minute(10).due_ms, .limit = 2});
    tell(result);
    tell_end(8, LEDGER_OK);
    tell_end(7, LEDGER_OK);
    tell(claim);
    (void)page((const int64_t[]){8}, 1, 7);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_room_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_newest_comes_first_and_what_lies_ahead_is_no_history),
        TEST(who_asks_for_failures_is_not_told_of_what_went_well_or_goes_on),
        TEST(what_ran_twice_names_the_run_it_doubles),
        TEST(what_an_expelled_machine_had_claimed_is_lost_in_the_end),
        TEST(parts_follow_their_whole_and_the_limit_does_not_count_them),
        TEST(a_claim_that_was_handed_on_is_no_run),
        TEST(who_waits_for_an_order_with_parts_hears_of_the_whole),
        TEST(a_page_ends_where_some_disk_may_have_stopped),
        TEST(an_order_that_waited_is_on_the_page_of_its_claim_alone),
        TEST(a_job_that_never_was_has_no_runs),
        TEST(who_waits_for_an_order_hears_of_the_attempt_that_settles_it),
        TEST(an_order_that_nobody_took_up_is_waited_for_no_longer_than_it_may_start),
        TEST(what_is_no_id_of_an_order_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
