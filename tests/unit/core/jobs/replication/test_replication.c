// test_replication.c - tests that a locally written record is sent to every replica of its jobs until each
// one acknowledges it.
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/replication/replication.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;
static const struct hash record = {{1}}, second_record = {{2}};
static const char *const backup = "main/backup";

static struct job *any_job(void)
{
    const struct definition definition = support_definition("backup");
    return support_core_job(core, &definition);
}

// Writes a record locally and sends it to the replicas.
static void write_record(const struct hash *id)
{
    const struct effect_write write = {.kind = EFFECT_WRITE_LEDGER, .class = EFFECT_WRITE_MUST};
    (void)outbox_write(&core->self.outbox, &write);
    replication_record(&core->ledger, id, bytes_of_text("envelope"), &backup, 1);
}

static void acknowledge(const struct node_id *from, const struct hash *id)
{
    struct buffer body = {0};
    message_ids_encode(id, 1, &body);
    assert_true(replication_acknowledged(&core->ledger, from, buffer_view(&body)));
    buffer_deinit(&body);
}

static size_t count_sent(const struct node_id *to)
{
    return support_core_count_sent(core, to, MESSAGE_STORE);
}

static void record_is_resent_to_a_silent_replica(void **state)
{
    (void)state;
    const struct node_id first = support_core_add_peer(core, OTHER, NULL);
    const struct node_id second = support_core_add_peer(core, OTHER + 1, NULL);
    (void)any_job();
    write_record(&record);
    assert_int_equal(count_sent(&first), 1);
    assert_int_equal(count_sent(&second), 1);
    acknowledge(&first, &record);
    support_core_advance(core, REPLICATION_RETRY_MS - 1);
    support_core_run_timers(core);
    assert_int_equal(count_sent(&second), 1);
    support_core_advance(core, 1);
    support_core_run_timers(core);
    assert_int_equal(count_sent(&first), 1);
    assert_int_equal(count_sent(&second), 2);
    assert_true(replication_is_pending(&core->ledger));
    acknowledge(&second, &second_record); // acknowledges a different record
    assert_true(replication_is_pending(&core->ledger));
    acknowledge(&second, &record);
    assert_false(replication_is_pending(&core->ledger));
    core->self.settled_ticket = core->self.outbox.ticket;
    replication_settled(&core->ledger);
    assert_int_equal(core->ledger.replication.count, 0);
}

// Regression test for seed 1270006832. The only replica with the record died, and the next owner repeated the
// attempt.
static void record_not_durable_here_is_handed_over_despite_acks(void **state)
{
    (void)state;
    const struct node_id first = support_core_add_peer(core, OTHER, NULL);
    (void)any_job();
    write_record(&record);
    acknowledge(&first, &record);
    replication_send_all(&core->ledger, &first);
    assert_int_equal(count_sent(&first), 2);
}

static void departed_replica_is_not_waited_for(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    (void)any_job();
    write_record(&record);
    support_core_lose(core, &other);
    assert_false(replication_is_pending(&core->ledger));
    assert_int_equal(core->ledger.replication.count, 1); // the record is kept in case the replica returns
}

static void replica_connecting_before_local_sync_gets_the_record(void **state)
{
    (void)state;
    (void)any_job();
    write_record(&record);
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    replication_connected(&core->ledger, &other);
    assert_int_equal(count_sent(&other), 1);
    core->self.settled_ticket = core->self.outbox.ticket;
    replication_settled(&core->ledger);
    assert_int_equal(core->ledger.replication.count, 0);
    replication_connected(&core->ledger, &other);
    assert_int_equal(count_sent(&other), 1);
}

static void record_is_resent_after_a_link_failure(void **state)
{
    (void)state;
    const struct node_id replica = support_core_add_peer(core, OTHER, NULL);
    (void)any_job();
    write_record(&record);
    paths_reset(&core->net, &replica);
    assert_int_equal(count_sent(&replica), 0);
    replication_connected(&core->ledger, &replica);
    assert_int_equal(count_sent(&replica), 1);
}

static void node_taking_over_the_job_also_gets_the_record(void **state)
{
    (void)state;
    struct job *job = any_job();
    struct owner_rank rank;
    struct node_id others[4], new_owner = {{0}};
    for (uint8_t i = 0; i < COUNT_OF(others); i++)
        others[i] = support_core_add_peer(core, (uint8_t)(OTHER + i), NULL);
    owner_rank(&core->jobs, job, NULL, 0, &rank);
    for (size_t i = 0; i < COUNT_OF(others); i++) {
        bool keeps = false;
        for (size_t k = 0; k < rank.count; k++)
            keeps |= node_id_equal(&rank.nodes[k], &others[i]);
        new_owner = keeps ? new_owner : others[i];
    }
    write_record(&record);
    assert_int_equal(count_sent(&new_owner), 0);
    FORCE(job->ownership.promised) = (struct ledger_epoch){2, new_owner};
    write_record(&second_record);
    assert_int_equal(count_sent(&new_owner), 1);
}

static void record_is_sent_once_to_a_node_listed_twice(void **state)
{
    (void)state;
    const struct node_id replica = support_core_add_peer(core, OTHER, NULL);
    const struct node_id both[] = {replica, support_core_add_peer(core, OTHER + 1, NULL)};
    struct definition definition = support_definition("backup");
    (void)support_core_job(core, &definition);
    replication_record_at(&core->ledger, &record, bytes_of_text("envelope"), &replica, 1);
    replication_record_at(&core->ledger, &record, bytes_of_text("envelope"), both, 2);
    assert_int_equal(count_sent(&both[0]), 1);
    assert_int_equal(count_sent(&both[1]), 1);
}

static void acks_of_one_sync_are_batched_per_node(void **state)
{
    (void)state;
    const struct node_id first = support_core_add_peer(core, OTHER, NULL);
    const struct node_id second = support_core_add_peer(core, OTHER + 1, NULL);
    const uint64_t tickets[] = {1, 2, 2, 5, 1};
    struct replication *keep = &core->ledger.replication;
    for (size_t i = 0; i < COUNT_OF(tickets); i++)
        replication_add_receipt(keep, i == 1 ? &second : &first,
                                &(struct replication_receipt){.ticket = tickets[i]});
    core->self.settled_ticket = 2;
    replication_settled(&core->ledger);
    assert_int_equal(keep->sender_count, 1);
    assert_int_equal(keep->senders[0].count, 1);
    assert_int_equal(keep->senders[0].receipts[0].ticket, 5);
    assert_int_equal(support_core_count_sent(core, &first, MESSAGE_STORED), 1);
    assert_int_equal(support_core_count_sent(core, &second, MESSAGE_STORED), 1);
}

static void overflow_leaves_the_oldest_record_to_anti_entropy(void **state)
{
    (void)state;
    const struct node_id nobody = {{1}};
    struct hash id = {{0}};
    for (uint32_t i = 0; i <= REPLICATION_WAITING_COUNT_MAX; i++) {
        memcpy(id.b, &i, sizeof i);
        replication_record_at(&core->ledger, &id, bytes_of_text("x"), &nobody, 1);
    }
    assert_int_equal(core->ledger.replication.count, REPLICATION_WAITING_COUNT_MAX);
    assert_int_equal(core->ledger.replication.items[0].id.b[0], 1);
    assert_true(core->ledger.anti_entropy.is_wanted);
}

static void write_large(enum envelope_kind kind, uint8_t number)
{
    static uint8_t envelope[LINKS_FLOOD_BYTES / 16];
    const struct effect_write write = {.kind = EFFECT_WRITE_LEDGER, .class = EFFECT_WRITE_MUST};
    envelope[0] = (uint8_t)kind;
    (void)outbox_write(&core->self.outbox, &write);
    replication_record(&core->ledger, &(struct hash){{number}}, bytes_of(envelope, sizeof envelope), &backup,
                       1);
}

// Regression test. Sending all claims at once overflowed the link, and resending them all overflowed the next
// link.
static void flood_of_claims_is_paced_by_the_link(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    (void)any_job();
    for (uint8_t i = 0; i < 200; i++)
        write_large(ENVELOPE_CLAIM, i);
    assert_int_equal(count_sent(&other), 16);
    write_large(ENVELOPE_RESULT, 200);
    replication_connected(&core->ledger, &other);
    assert_int_equal(count_sent(&other), 16 + 2); // 16 claims, plus the result sent twice
    struct link *link = links_find_node(&core->net, &other);
    const struct replication_item *items = core->ledger.replication.items;
    paths_reset(&core->net, &other);
    link->is_open = true;
    link->unread_size = LINKS_FLOOD_BYTES;
    replication_drained(&core->ledger);
    assert_true(items[0].holders[0].is_deferred && items[199].holders[0].is_deferred);
    link->is_open = false;
    link->unread_size = 0;
    replication_connected(&core->ledger, &other);
    assert_true(!items[15].holders[0].is_deferred && items[16].holders[0].is_deferred);
}

static void awaited_record_is_not_evicted_by_a_flood(void **state)
{
    (void)state;
    const struct node_id replica = support_core_add_peer(core, OTHER, NULL);
    struct node_id awaited;
    (void)any_job();
    write_record(&record);
    replication_await(&core->ledger, &record);
    uint64_t ticket = core->self.outbox.ticket;
    for (int i = 0; i < REPLICATION_WAITING_COUNT_MAX; i++)
        write_record(&second_record);
    core->self.settled_ticket = core->self.outbox.ticket;
    assert_false(replication_is_stored(&core->ledger, ticket, ticket, &awaited));
    acknowledge(&replica, &record);
    assert_true(replication_is_stored(&core->ledger, ticket, ticket, &awaited));
}

static void waiting_output_is_bounded_by_size(void **state)
{
    (void)state;
    static const uint8_t output[LIMIT_RECORD_SIZE_MAX] = {ENVELOPE_SEGMENT};
    const size_t count = REPLICATION_OUTPUT_SIZE_MAX / sizeof output;
    const struct node_id absent = {{7}};
    for (size_t i = 0; i < 2 * count; i++)
        replication_record_at(&core->ledger, &(struct hash){{(uint8_t)i, (uint8_t)(i >> 8)}},
                              i ? bytes_of(output, sizeof output) : bytes_of_text("x"), &absent, 1);
    assert_in_range(core->ledger.replication.count, count, count + 2);
    assert_int_equal(core->ledger.replication.items[0].envelope.size, 1); // other records stay
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(record_is_resent_to_a_silent_replica),
        SUPPORT_CORE_TEST(waiting_output_is_bounded_by_size),
        SUPPORT_CORE_TEST(awaited_record_is_not_evicted_by_a_flood),
        SUPPORT_CORE_TEST(record_not_durable_here_is_handed_over_despite_acks),
        SUPPORT_CORE_TEST(departed_replica_is_not_waited_for),
        SUPPORT_CORE_TEST(replica_connecting_before_local_sync_gets_the_record),
        SUPPORT_CORE_TEST(record_is_resent_after_a_link_failure),
        SUPPORT_CORE_TEST(node_taking_over_the_job_also_gets_the_record),
        SUPPORT_CORE_TEST(record_is_sent_once_to_a_node_listed_twice),
        SUPPORT_CORE_TEST(acks_of_one_sync_are_batched_per_node),
        SUPPORT_CORE_TEST(overflow_leaves_the_oldest_record_to_anti_entropy),
        SUPPORT_CORE_TEST(flood_of_claims_is_paced_by_the_link),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
