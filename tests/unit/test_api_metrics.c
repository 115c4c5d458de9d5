// test_api_metrics.c - what other nodes may answer when they are asked for metrics: older ones, and liars.
#include "node/core/api/told.h"
#include "node/core/client/answer.h"
#include "proto/message.h"
#include "proto/reason.h"
#include "tests/unit/support_client.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static struct support_room *const room = &support_room_fixture;
static struct node_id other;

static void ask(void)
{
    const struct definition definition = support_definition("backup");
    other = support_room_meet_executor(room, SUPPORT_NODE + 1, 1);
    support_room_job(room, &definition)->health =
        (struct job_health){.is_recalling = true, .is_recalled = true};
    support_client_ask(room, (struct control_request){.kind = CONTROL_METRICS});
    api_tick(&room->api);
}

// Sends a page with one job. The page is the last one if it has a `meter`.
static void tell(struct message_health job, const struct control_reply *meter)
{
    struct buffer encoded = {0}, body = {0};
    struct message_told told = {
        .number = room->answers.items[0]->query, .done = true, .metrics.jobs = {&job, 1}};
    if (meter)
        control_reply_encode(meter, &encoded);
    else
        memcpy(told.metrics.last_job, job.job, sizeof job.job);
    told.metrics.meter = buffer_view(&encoded);
    message_told_encode(&told, &body);
    assert_true(told_received(&room->api, &other, buffer_view(&body)));
    buffer_deinit(&encoded);
    buffer_deinit(&body);
    api_tick(&room->api);
}

// This disk says nothing here, and is not waited for.
static const struct support_heard *hear(void)
{
    support_room_pass(room, READOUT_SPACE_LATE_MS);
    for (int i = 0; i < 3; i++)
        api_tick(&room->api);
    const struct support_heard *heard = support_client_hear(room);
    assert_true(heard->is_over && heard->count == 3 && heard->last.exit_status == 0);
    return heard;
}

static void a_node_that_does_not_support_the_query_is_reported_as_silent(void **state)
{
    (void)state;
    struct buffer body = {0};
    ask();
    message_unsupported_encode(MESSAGE_QUERY_METRICS,
                               support_room_last_said(room, &other, MESSAGE_QUERY_METRICS), &body);
    assert_true(told_unsupported(&room->api, &other, buffer_view(&body)));
    buffer_deinit(&body);
    const struct support_heard *heard = hear();
    assert_true(heard->replies[0].is.meter.answered && !heard->replies[1].is.meter.answered);
    assert_int_equal(heard->replies[1].is.meter.state, CONTROL_ALIVE);
    assert_int_equal(heard->last.unreachable_count, 1);
    assert_int_equal(room->self.rejected, 0);
}

static void a_node_that_does_not_get_on_is_not_asked_again(void **state)
{
    (void)state;
    const struct message_health job = {.job = "main/backup"};
    ask();
    tell(job, NULL);
    tell(job, NULL);
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_QUERY_METRICS), 2);
    assert_int_equal(hear()->last.unreachable_count, 1);
}

static void a_node_that_is_slow_with_its_jobs_is_asked_for_its_meter_in_time(void **state)
{
    (void)state;
    struct message_query asked;
    ask();
    support_room_pass(room, 6000);
    tell((struct message_health){.job = "main/a"}, NULL);
    assert_int_equal(message_query_decode(MESSAGE_QUERY_METRICS,
                                          support_room_last_said(room, &other, MESSAGE_QUERY_METRICS),
                                          &asked),
                     0);
    assert_false(asked.wants_jobs);
    assert_true(room->answers.items[0]->unreachable_count > 0);
}

static void a_node_speaks_neither_for_another_nor_of_times_to_come(void **state)
{
    (void)state;
    ask();
    tell(
        (struct message_health){.job = "main/backup", .life = 1, .good_ms = 2 * room->self.wall_ms},
        &(struct control_reply){.kind = CONTROL_REPLY_METER, .is.meter = {.node = "somebody", .waiting = 3}});
    const struct support_heard *heard = hear();
    assert_string_equal(heard->replies[0].is.meter.node, fleet_node_name(&room->fleet, &other));
    assert_int_equal(heard->replies[0].is.meter.waiting, 3);
    assert_true(heard->replies[2].is.standing.known && !heard->replies[2].is.standing.last_success_ms);
}

static void every_outcome_has_a_counter_whatever_its_reason(void **state)
{
    (void)state;
    struct meter meter = {0};
    for (int status = LEDGER_DENIED; status <= LEDGER_OK; status++) {
        size_t at = meter_reason_index((enum ledger_status)status, "of-a-later-build");
        assert_true(at < METER_REASON_COUNT && (int)meter_reasons[at].outcome == status);
        assert_ptr_equal(meter_outcome(&meter, (enum ledger_status)status, ""), &meter.outcomes[at]);
    }
    assert_ptr_equal(meter_outcome(&meter, LEDGER_SKIPPED,
                                   reason_make(REASON_PAUSED, "ann", 0, "busy: blackout", 0).packed),
                     &meter.outcomes[meter_reason_index(LEDGER_SKIPPED, "paused")]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(a_node_that_does_not_support_the_query_is_reported_as_silent),
        SUPPORT_ROOM_TEST(a_node_that_does_not_get_on_is_not_asked_again),
        SUPPORT_ROOM_TEST(a_node_that_is_slow_with_its_jobs_is_asked_for_its_meter_in_time),
        SUPPORT_ROOM_TEST(a_node_speaks_neither_for_another_nor_of_times_to_come),
        cmocka_unit_test(every_outcome_has_a_counter_whatever_its_reason),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
