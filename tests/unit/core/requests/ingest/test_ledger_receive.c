// test_ledger_receive.c - tests that ledger records from peers are verified, stored, and acknowledged once
// durable.
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/ingest/ledger_receive.h"
#include "node/core/scheduling/ownership/takeover.h"
#include "node/ledger/run_outcome.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define HOUR_MS (3600 * 1000LL)

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;
static struct node_id other;
static struct job *job;

static int set_up(void **state)
{
    const struct definition definition = support_definition("backup");
    support_core_set_up(state);
    other = support_core_add_peer(core, OTHER, NULL);
    job = support_core_job(core, &definition);
    FORCE(job->ownership.role) = OWNER_STATE_NONE;
    FORCE(job->ownership.promised.node) = other;
    support_core_advance(core, HOUR_MS);
    support_core_drain(core);
    return 0;
}

static struct ledger_result result_at(int64_t due_ms)
{
    return (struct ledger_result){
        .occurrence = {.job = "main/backup", .incarnation = 1, .schedule_version = 1, .due_ms = due_ms},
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
    const struct envelope_signer signer = support_signer(&core->self.fleet, signer_number);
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
    assert_true(ledger_receive(&core->ingest, &other, buffer_view(&message)));
    buffer_deinit(&message);
}

static size_t count_written(void)
{
    size_t count = 0;
    const struct effect *effect;
    while ((effect = support_core_next(core, EFFECT_STORE)))
        count += effect->is.write.kind == EFFECT_WRITE_LEDGER;
    return count;
}

static void a_record_is_acknowledged_when_it_is_durable(void **state)
{
    (void)state;
    const struct ledger_result result = result_at(SUPPORT_WALL_MS + 40000);
    receive(OTHER, &result);
    assert_int_equal(run_status_so_far(&job->attempts.items[0]), LEDGER_OK);
    assert_int_equal(count_written(), 1);
    replication_settled(&core->ledger);
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_STORED), 0);
    core->self.settled_ticket = core->self.outbox.ticket;
    replication_settled(&core->ledger);
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_STORED), 1);
}

static void record_not_signed_by_a_fleet_node_is_rejected(void **state)
{
    (void)state;
    const struct ledger_result result = result_at(SUPPORT_WALL_MS + 40000);
    struct buffer message = message_by(OTHER, &result);
    receive(77, &result);
    message.data[message.size - 1] ^= 1; // corrupt the signature
    (void)ledger_receive(&core->ingest, &other, buffer_view(&message));
    buffer_deinit(&message);
    assert_int_equal(core->self.rejected, 2);
    assert_int_equal(count_written(), 0);
    assert_int_equal(core->ledger.replication.sender_count, 0);
    assert_int_equal(job->attempts.count, 0);
}

static void node_with_failed_storage_sends_no_ack(void **state)
{
    (void)state;
    const struct ledger_result result = result_at(SUPPORT_WALL_MS + 40000);
    core->self.storage = EVENT_STORAGE_FAILED;
    receive(OTHER, &result);
    assert_int_equal(core->ledger.replication.sender_count, 0);
    assert_int_equal(job->attempts.count, 1); // the record is still applied in memory
}

static void record_of_unknown_job_is_not_acknowledged(void **state)
{
    (void)state;
    struct ledger_result result = result_at(SUPPORT_WALL_MS + 40000);
    strcpy(result.occurrence.job, "main/unknown");
    receive(OTHER, &result);
    assert_int_equal(count_written(), 0);
    assert_int_equal(core->ledger.replication.sender_count, 0);
}

static void future_record_is_acknowledged_but_not_stored(void **state)
{
    (void)state;
    const struct ledger_result result = result_at(SUPPORT_WALL_MS + 24 * HOUR_MS);
    receive(OTHER, &result);
    assert_int_equal(count_written(), 0);
    assert_int_equal(core->ledger.replication.senders[0].count, 1);
}

static void provisional_result_is_applied_but_not_written(void **state)
{
    (void)state;
    const struct ledger_result result = result_at(SUPPORT_WALL_MS + 40000);
    struct buffer by_other = message_by(OTHER, &result), by_self = message_by(SUPPORT_NODE, &result);
    // A peer may send only its own provisional results
    assert_true(ledger_receive_provisional(&core->ingest, &other, buffer_view(&by_self)));
    assert_int_equal(core->ledger.provisional.count, 0);
    assert_true(ledger_receive_provisional(&core->ingest, &other, buffer_view(&by_other)));
    assert_int_equal(core->ledger.provisional.count, 1);
    assert_int_equal(run_status_so_far(&job->attempts.items[0]), LEDGER_OK);
    assert_int_equal(count_written(), 0);
    // The durable record replaces the provisional one
    assert_true(ledger_receive(&core->ingest, &other, buffer_view(&by_other)));
    assert_int_equal(core->ledger.provisional.count, 0);
    assert_false(ledger_receive(&core->ingest, &other, bytes_of_text("nonsense")));
    buffer_deinit(&by_other);
    buffer_deinit(&by_self);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_core_tear_down)

static void sender_is_throttled_to_disk_speed(void **state)
{
    (void)state;
    const struct ledger_result result = result_at(core->self.wall_ms - 1000);
    for (size_t i = 0; i < REPLICATION_UNSETTLED_COUNT_MAX + 10; i++)
        receive(OTHER, &result);
    assert_int_equal(count_written(), REPLICATION_UNSETTLED_COUNT_MAX);
    core->self.settled_ticket = core->self.outbox.ticket;
    replication_settled(&core->ledger);
    receive(OTHER, &result);
    assert_int_equal(count_written(), 1);
}

static void record_of_distant_incarnation_is_not_stored(void **state)
{
    (void)state;
    struct ledger_result result = result_at(core->self.wall_ms - 1000);
    result.occurrence.incarnation = 101;
    receive(OTHER, &result);
    assert_int_equal(count_written(), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_record_is_acknowledged_when_it_is_durable),
        TEST(record_not_signed_by_a_fleet_node_is_rejected),
        TEST(node_with_failed_storage_sends_no_ack),
        TEST(record_of_unknown_job_is_not_acknowledged),
        TEST(future_record_is_acknowledged_but_not_stored),
        TEST(provisional_result_is_applied_but_not_written),
        TEST(sender_is_throttled_to_disk_speed),
        TEST(record_of_distant_incarnation_is_not_stored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
