// test_replication.c - a record written here is offered to all that keep its jobs until each of them has it.
#include "node/core/replication/replication.h"
#include "node/core/transport/links.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_room *const room = &support_room_fixture;
static const struct hash record = {{1}}, second_record = {{2}};
static const char *const backup = "main/backup";

static struct job *any_job(void)
{
    const struct definition definition = support_definition("backup");
    return support_room_job(room, &definition);
}

// A write of this node, then its offer.
static void write_record(const struct hash *id)
{
    const struct effect_write write = {.kind = EFFECT_WRITE_LEDGER, .class = EFFECT_WRITE_MUST};
    (void)outbox_write(&room->self.outbox, &write);
    replication_record(&room->ledger, id, bytes_of_text("envelope"), &backup, 1);
}

static void acknowledge(const struct node_id *from, const struct hash *id)
{
    struct buffer body = {0};
    message_ids_encode(id, 1, &body);
    assert_true(replication_acknowledged(&room->ledger, from, buffer_view(&body)));
    buffer_deinit(&body);
}

static size_t count_told(const struct node_id *to)
{
    return support_room_count_said(room, to, MESSAGE_KEEP);
}

static void a_keeper_that_does_not_answer_is_told_again(void **state)
{
    (void)state;
    const struct node_id first = support_room_meet(room, OTHER, NULL);
    const struct node_id second = support_room_meet(room, OTHER + 1, NULL);
    (void)any_job();
    write_record(&record);
    assert_int_equal(count_told(&first), 1);
    assert_int_equal(count_told(&second), 1);
    acknowledge(&first, &record);
    support_room_pass(room, REPLICATION_AGAIN_MS - 1);
    replication_tick(&room->ledger);
    assert_int_equal(count_told(&second), 1);
    support_room_pass(room, 1);
    replication_tick(&room->ledger);
    assert_int_equal(count_told(&first), 1);
    assert_int_equal(count_told(&second), 2);
    assert_true(replication_waits(&room->ledger));
    acknowledge(&second, &second_record); // another one
    assert_true(replication_waits(&room->ledger));
    acknowledge(&second, &record);
    assert_false(replication_waits(&room->ledger));
    room->self.settled_ticket = room->self.outbox.ticket;
    replication_settled(&room->ledger);
    assert_int_equal(room->ledger.replication.count, 0);
}

// Seed 1270006832. The keeper that had it died, and who took the job next made that attempt again.
static void what_this_disk_did_not_keep_is_handed_over_though_others_have_it(void **state)
{
    (void)state;
    const struct node_id first = support_room_meet(room, OTHER, NULL);
    (void)any_job();
    write_record(&record);
    acknowledge(&first, &record);
    replication_hand_over(&room->ledger, &first);
    assert_int_equal(count_told(&first), 2);
}

static void nobody_waits_for_a_keeper_that_is_gone(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    (void)any_job();
    write_record(&record);
    support_room_lose(room, &other);
    assert_false(replication_waits(&room->ledger));
    assert_int_equal(room->ledger.replication.count, 1); // it may come back
}

static void who_comes_before_it_is_durable_here_is_told(void **state)
{
    (void)state;
    (void)any_job();
    write_record(&record);
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    replication_connected(&room->ledger, &other);
    assert_int_equal(count_told(&other), 1);
    room->self.settled_ticket = room->self.outbox.ticket;
    replication_settled(&room->ledger);
    assert_int_equal(room->ledger.replication.count, 0);
    replication_connected(&room->ledger, &other);
    assert_int_equal(count_told(&other), 1);
}

static void a_link_that_breaks_loses_nothing(void **state)
{
    (void)state;
    const struct node_id keeper = support_room_meet(room, OTHER, NULL);
    (void)any_job();
    write_record(&record);
    links_give_up(&room->net, links_find_node(&room->net, &keeper));
    assert_int_equal(count_told(&keeper), 0);
    replication_connected(&room->ledger, &keeper);
    assert_int_equal(count_told(&keeper), 1);
}

static void who_is_taking_the_job_hears_of_it_too(void **state)
{
    (void)state;
    struct job *job = any_job();
    struct owner_rank rank;
    struct node_id others[4], taker = {{0}};
    for (uint8_t i = 0; i < COUNT_OF(others); i++)
        others[i] = support_room_meet(room, (uint8_t)(OTHER + i), NULL);
    owner_rank(&room->jobs, job, NULL, 0, &rank);
    for (size_t i = 0; i < COUNT_OF(others); i++) {
        bool keeps = false;
        for (size_t k = 0; k < rank.count; k++)
            keeps |= node_id_equal(&rank.nodes[k], &others[i]);
        taker = keeps ? taker : others[i];
    }
    write_record(&record);
    assert_int_equal(count_told(&taker), 0);
    job->tenure.promised = (struct ledger_epoch){2, taker};
    write_record(&second_record);
    assert_int_equal(count_told(&taker), 1);
}

static void a_record_is_offered_once_to_whom_it_concerns_twice(void **state)
{
    (void)state;
    const struct node_id keeper = support_room_meet(room, OTHER, NULL);
    const struct node_id both[] = {keeper, support_room_meet(room, OTHER + 1, NULL)};
    struct definition definition = support_definition("backup");
    (void)support_room_job(room, &definition);
    replication_record_at(&room->ledger, &record, bytes_of_text("envelope"), &keeper, 1);
    replication_record_at(&room->ledger, &record, bytes_of_text("envelope"), both, 2);
    assert_int_equal(count_told(&both[0]), 1);
    assert_int_equal(count_told(&both[1]), 1);
}

static void what_became_durable_at_once_is_acknowledged_in_one_message(void **state)
{
    (void)state;
    const struct node_id first = support_room_meet(room, OTHER, NULL);
    const struct node_id second = support_room_meet(room, OTHER + 1, NULL);
    const struct replication_receipt receipts[] = {
        {.to = first, .ticket = 1}, {.to = second, .ticket = 2}, {.to = first, .ticket = 2},
        {.to = first, .ticket = 5}, {.to = first, .ticket = 1},
    };
    struct replication *keep = &room->ledger.replication;
    keep->receipts = base_copy(receipts, sizeof receipts);
    keep->receipt_count = keep->receipt_capacity = COUNT_OF(receipts);
    room->self.settled_ticket = 2;
    replication_settled(&room->ledger);
    assert_int_equal(keep->receipt_count, 1);
    assert_int_equal(keep->receipts[0].ticket, 5);
    assert_int_equal(support_room_count_said(room, &first, MESSAGE_KEPT), 1);
    assert_int_equal(support_room_count_said(room, &second, MESSAGE_KEPT), 1);
}

static void of_too_many_the_oldest_is_left_to_later_comparisons(void **state)
{
    (void)state;
    const struct node_id nobody = {{1}};
    struct hash id = {{0}};
    for (uint32_t i = 0; i <= REPLICATION_WAITING_COUNT_MAX; i++) {
        memcpy(id.b, &i, sizeof i);
        replication_record_at(&room->ledger, &id, bytes_of_text("x"), &nobody, 1);
    }
    assert_int_equal(room->ledger.replication.count, REPLICATION_WAITING_COUNT_MAX);
    assert_int_equal(room->ledger.replication.items[0].id.b[0], 1);
    assert_true(room->ledger.anti_entropy.is_wanted);
}

static void write_large(enum envelope_kind kind, uint8_t number)
{
    static uint8_t envelope[LINKS_FLOOD_BYTES / 16];
    const struct effect_write write = {.kind = EFFECT_WRITE_LEDGER, .class = EFFECT_WRITE_MUST};
    envelope[0] = (uint8_t)kind;
    (void)outbox_write(&room->self.outbox, &write);
    replication_record(&room->ledger, &(struct hash){{number}}, bytes_of(envelope, sizeof envelope), &backup,
                       1);
}

// All at once broke the link, and all again the next one.
static void a_flood_of_claims_goes_out_as_the_link_takes_it(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    (void)any_job();
    for (uint8_t i = 0; i < 200; i++)
        write_large(ENVELOPE_CLAIM, i);
    assert_int_equal(count_told(&other), 16);
    write_large(ENVELOPE_RESULT, 200);
    replication_connected(&room->ledger, &other);
    assert_int_equal(count_told(&other), 16 + 2); // the result, twice
    struct link *link = links_find_node(&room->net, &other);
    const struct replication_item *items = room->ledger.replication.items;
    buffer_clear(&link->waiting);
    link->is_open = true;
    link->unread_size = LINKS_FLOOD_BYTES;
    replication_drained(&room->ledger);
    assert_true(items[0].holders[0].is_put_off && items[199].holders[0].is_put_off);
    link->is_open = false;
    link->unread_size = 0;
    replication_connected(&room->ledger, &other);
    assert_true(!items[15].holders[0].is_put_off && items[16].holders[0].is_put_off);
}

static void a_record_that_is_awaited_is_not_pushed_out_by_a_flood(void **state)
{
    (void)state;
    const struct node_id keeper = support_room_meet(room, OTHER, NULL);
    struct node_id awaited;
    (void)any_job();
    write_record(&record);
    replication_await(&room->ledger, &record);
    uint64_t ticket = room->self.outbox.ticket;
    for (int i = 0; i < REPLICATION_WAITING_COUNT_MAX; i++)
        write_record(&second_record);
    room->self.settled_ticket = room->self.outbox.ticket;
    assert_false(replication_is_stored(&room->ledger, ticket, ticket, &awaited));
    acknowledge(&keeper, &record);
    assert_true(replication_is_stored(&room->ledger, ticket, ticket, &awaited));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(a_keeper_that_does_not_answer_is_told_again),
        SUPPORT_ROOM_TEST(a_record_that_is_awaited_is_not_pushed_out_by_a_flood),
        SUPPORT_ROOM_TEST(what_this_disk_did_not_keep_is_handed_over_though_others_have_it),
        SUPPORT_ROOM_TEST(nobody_waits_for_a_keeper_that_is_gone),
        SUPPORT_ROOM_TEST(who_comes_before_it_is_durable_here_is_told),
        SUPPORT_ROOM_TEST(a_link_that_breaks_loses_nothing),
        SUPPORT_ROOM_TEST(who_is_taking_the_job_hears_of_it_too),
        SUPPORT_ROOM_TEST(a_record_is_offered_once_to_whom_it_concerns_twice),
        SUPPORT_ROOM_TEST(what_became_durable_at_once_is_acknowledged_in_one_message),
        SUPPORT_ROOM_TEST(of_too_many_the_oldest_is_left_to_later_comparisons),
        SUPPORT_ROOM_TEST(a_flood_of_claims_goes_out_as_the_link_takes_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
