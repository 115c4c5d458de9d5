// test_ledger_receive.c - ledger records of others: believed, stored, and acknowledged when that is durable.
#include "node/core/intake/intake.h"
#include "node/core/intake/ledger_receive.h"
#include "node/core/ownership/takeover.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define HOUR_MS (3600 * 1000LL)

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_room *const room = &support_room_fixture;
static struct node_id other;
static struct job *job;

static int set_up(void **state)
{
    const struct definition definition = support_definition("backup");
    support_room_set_up(state);
    other = support_room_meet(room, OTHER, NULL);
    job = support_room_job(room, &definition);
    job->tenure.role = TENURE_NOT_MINE;
    job->tenure.promised.node = other;
    support_room_pass(room, HOUR_MS);
    support_room_forget(room);
    return 0;
}

static struct ledger_result result_at(int64_t due_ms)
{
    return (struct ledger_result){
        .occurrence = {.job = "main/backup", .life = 1, .schedule_version = 1, .due_ms = due_ms},
        .run = {{1}},
        .attempt = 1,
        .status = LEDGER_OK,
        .reason = "",
        .started_ms = due_ms,
        .ended_ms = due_ms,
        .count = 1,
        .generation = 1};
}

static struct buffer message_by(uint8_t signer_number, const struct ledger_result *result)
{
    const struct envelope_signer signer = support_signer(&room->self.fleet, signer_number);
    struct buffer body = {0}, envelope = {0}, message = {0};
    ledger_results_encode(result, 1, &body);
    envelope_sign(&signer, ENVELOPE_RESULT, buffer_view(&body), &envelope);
    const struct bytes item = buffer_view(&envelope);
    message_list_encode(&item, 1, &message);
    buffer_deinit(&envelope);
    buffer_deinit(&body);
    return message;
}

static void receive(uint8_t signer, const struct ledger_result *result)
{
    struct buffer message = message_by(signer, result);
    assert_true(ledger_receive(&room->intake, &other, buffer_view(&message)));
    buffer_deinit(&message);
}

static size_t count_written(void)
{
    size_t count = 0;
    const struct effect *effect;
    while ((effect = support_room_next(room, EFFECT_STORE)))
        count += effect->is.write.kind == EFFECT_WRITE_LEDGER;
    return count;
}

static void a_record_is_acknowledged_when_it_is_durable(void **state)
{
    (void)state;
    const struct ledger_result result = result_at(SUPPORT_WALL_MS + 40000);
    receive(OTHER, &result);
    assert_int_equal(job->known.items[0].status, LEDGER_OK);
    assert_int_equal(count_written(), 1);
    replication_settled(&room->ledger);
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_KEPT), 0);
    room->self.settled_ticket = room->self.outbox.ticket;
    replication_settled(&room->ledger);
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_KEPT), 1);
}

static void what_nobody_of_the_fleet_signed_is_refused(void **state)
{
    (void)state;
    const struct ledger_result result = result_at(SUPPORT_WALL_MS + 40000);
    struct buffer message = message_by(OTHER, &result);
    receive(77, &result);
    message.data[message.size - 1] ^= 1; // of the signature
    (void)ledger_receive(&room->intake, &other, buffer_view(&message));
    buffer_deinit(&message);
    assert_int_equal(room->self.rejected, 2);
    assert_int_equal(count_written(), 0);
    assert_int_equal(room->ledger.replication.receipt_count, 0);
    assert_int_equal(job->known.count, 0);
}

static void nobody_counts_on_a_disk_that_keeps_nothing(void **state)
{
    (void)state;
    const struct ledger_result result = result_at(SUPPORT_WALL_MS + 40000);
    room->self.storage = EVENT_STORAGE_FAILED;
    receive(OTHER, &result);
    assert_int_equal(room->ledger.replication.receipt_count, 0);
    assert_int_equal(job->known.count, 1); // it is true all the same
}

static void what_is_about_an_unknown_job_is_offered_again(void **state)
{
    (void)state;
    struct ledger_result result = result_at(SUPPORT_WALL_MS + 40000);
    strcpy(result.occurrence.job, "main/unknown");
    receive(OTHER, &result);
    assert_int_equal(count_written(), 0);
    assert_int_equal(room->ledger.replication.receipt_count, 0);
}

static void what_tells_of_times_to_come_is_acknowledged_and_kept_by_nobody(void **state)
{
    (void)state;
    const struct ledger_result result = result_at(SUPPORT_WALL_MS + 24 * HOUR_MS);
    receive(OTHER, &result);
    assert_int_equal(count_written(), 0);
    assert_int_equal(room->ledger.replication.receipt_count, 1);
}

static void an_end_that_is_held_elsewhere_is_learnt_and_not_written(void **state)
{
    (void)state;
    const struct ledger_result result = result_at(SUPPORT_WALL_MS + 40000);
    struct buffer by_other = message_by(OTHER, &result), by_self = message_by(SUPPORT_NODE, &result);
    assert_true(
        ledger_receive_provisional(&room->intake, &other, buffer_view(&by_self))); // only its own word
    assert_int_equal(room->ledger.provisional.count, 0);
    assert_true(ledger_receive_provisional(&room->intake, &other, buffer_view(&by_other)));
    assert_int_equal(room->ledger.provisional.count, 1);
    assert_int_equal(job->known.items[0].status, LEDGER_OK);
    assert_int_equal(count_written(), 0);
    assert_true(ledger_receive(&room->intake, &other, buffer_view(&by_other))); // now it is written there
    assert_int_equal(room->ledger.provisional.count, 0);
    assert_false(ledger_receive(&room->intake, &other, bytes_of_text("nonsense")));
    buffer_deinit(&by_other);
    buffer_deinit(&by_self);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_room_tear_down)

static void who_sends_faster_than_the_disk_writes_has_to_wait(void **state)
{
    (void)state;
    const struct ledger_result result = result_at(room->self.wall_ms - 1000);
    for (size_t i = 0; i < REPLICATION_UNSETTLED_COUNT_MAX + 10; i++)
        receive(OTHER, &result);
    assert_int_equal(count_written(), REPLICATION_UNSETTLED_COUNT_MAX);
    room->self.settled_ticket = room->self.outbox.ticket;
    replication_settled(&room->ledger);
    receive(OTHER, &result);
    assert_int_equal(count_written(), 1);
}

static void a_life_that_the_job_is_far_from_is_not_stored(void **state)
{
    (void)state;
    struct ledger_result result = result_at(room->self.wall_ms - 1000);
    result.occurrence.life = 101;
    receive(OTHER, &result);
    assert_int_equal(count_written(), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_record_is_acknowledged_when_it_is_durable),
        TEST(what_nobody_of_the_fleet_signed_is_refused),
        TEST(nobody_counts_on_a_disk_that_keeps_nothing),
        TEST(what_is_about_an_unknown_job_is_offered_again),
        TEST(what_tells_of_times_to_come_is_acknowledged_and_kept_by_nobody),
        TEST(an_end_that_is_held_elsewhere_is_learnt_and_not_written),
        TEST(who_sends_faster_than_the_disk_writes_has_to_wait),
        TEST(a_life_that_the_job_is_far_from_is_not_stored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
