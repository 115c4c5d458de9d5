// test_api_emit.c - tests emitting a custom event: the node either signs and stores it durably, or refuses
// it.
#include "node/core/jobs/answers/pending_answer.h"
#include "proto/record/change_records.h"
#include "tests/unit/support/support_client.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static struct support_core *const core = &support_core_fixture;

static void emit(const char *name, struct bytes data)
{
    support_client_send(core, (struct control_request){.kind = CONTROL_EMIT,
                                                       .job = name,
                                                       .records = &data,
                                                       .record_count = 1,
                                                       .at_ms = SUPPORT_WALL_MS + 60000});
}

static void assert_refused(const char *why)
{
    emit("main/deploy", bytes_of_text("v1"));
    const struct support_replies *got = support_client_read(core);
    assert_int_equal(got->last.exit_status, 1);
    assert_non_null(strstr(got->last.text, why));
    assert_int_equal(core->self.events.count, 0);
}

static void event_is_durable_before_the_reply(void **state)
{
    (void)state;
    emit("main/deploy", bytes_of_text("v1"));
    assert_false(support_client_read(core)->is_over);
    core->self.settled_ticket = core->self.outbox.ticket;
    api_settled(&core->api);
    const struct support_replies *got = support_client_read(core);
    assert_int_equal(got->replies[0].is.put.outcome, CONTROL_PUT_ADDED);
    assert_non_null(event_set_find(&core->self.events, &got->replies[0].is.put.record));
}

static void identical_events_are_not_merged(void **state)
{
    (void)state;
    emit("main/deploy", bytes_of_text("v1"));
    emit("main/deploy", bytes_of_text("v1"));
    assert_int_equal(core->self.events.count, 2);
}

static void bad_clock_or_disk_refuses_events(void **state)
{
    (void)state;
    core->self.clock.is_distrusted = true;
    assert_refused("clock is not trusted");
    core->self.clock.is_distrusted = false;
    core->self.storage = EVENT_STORAGE_FULL;
    assert_refused("disk is full");
    core->self.storage = EVENT_STORAGE_FAILED;
    assert_refused("disk has failed");
}

static void event_name_and_data_size_are_validated(void **state)
{
    (void)state;
    static const uint8_t data[LIMIT_EVENT_DATA_SIZE_MAX + 1];
    emit("main/", bytes_of_text("v1"));
    assert_int_equal(support_client_read(core)->last.exit_status, 1);
    emit("main/deploy", bytes_of(data, sizeof data));
    assert_int_equal(support_client_read(core)->last.exit_status, 1);
    emit("main/deploy", bytes_of(data, sizeof data - 1));
    assert_int_equal(core->answers.count, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(event_is_durable_before_the_reply),
        SUPPORT_CORE_TEST(identical_events_are_not_merged),
        SUPPORT_CORE_TEST(bad_clock_or_disk_refuses_events),
        SUPPORT_CORE_TEST(event_name_and_data_size_are_validated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
