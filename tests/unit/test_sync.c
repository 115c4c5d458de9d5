// test_sync.c - two nodes that differ: who asks whom for what, and what waits meanwhile.
#include "node/core/transport/sync.h"
#include "proto/arena.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_room *const room = &support_room_fixture;

static struct hash define(const char *name)
{
    const struct definition definition = support_definition(name);
    return support_room_job(room, &definition)->spec.definition_id;
}

static size_t count_records(const struct node_id *to)
{
    struct arena arena = {0};
    struct message_list list = {0};
    const struct bytes body = support_room_last_said(room, to, MESSAGE_RECORDS);
    assert_true(!body.size || message_list_decode(body, &arena, &list) == 0);
    const size_t count = list.count;
    arena_deinit(&arena);
    return count;
}

static void what_is_announced_is_fetched_once(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    const struct hash here = define("backup"), missing = {{1}};
    sync_announced(&room->net, &other, &here);
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_WANT), 0);
    sync_announced(&room->net, &other, &missing);
    const struct bytes wanted = support_room_last_said(room, &other, MESSAGE_WANT);
    const struct hash *ids;
    size_t count;
    assert_int_equal(message_ids_decode(wanted, &ids, &count), 0);
    assert_true(count == 1 && hash_equal(ids, &missing));
}

static void who_wants_records_gets_those_that_are_here(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    const struct hash ids[] = {define("a"), {{1}}, define("b")};
    struct buffer body = {0};
    message_ids_encode(ids, COUNT_OF(ids), &body);
    assert_true(sync_wanted(&room->net, &other, buffer_view(&body)));
    assert_int_equal(count_records(&other), 2);
    assert_false(sync_wanted(&room->net, &other, bytes_of(body.data, 7)));
    buffer_deinit(&body);
}

static void an_authority_log_is_told_from_where_it_ends(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    struct buffer body = {0};
    sync_ask_authority(&room->net, &other);
    struct reader reader = reader_of(support_room_last_said(room, &other, MESSAGE_AUTHORITY));
    assert_int_equal(reader_u64(&reader), 3); // two operators are known here
    buffer_add_u64(&body, 2);
    assert_true(sync_authority_asked(&room->net, &other, buffer_view(&body)));
    assert_int_equal(count_records(&other), 1);
    buffer_deinit(&body);
}

static void a_record_of_a_stranger_waits_and_its_sender_is_asked_once(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    const struct node_id third = support_room_meet(room, OTHER + 1, NULL);
    static const uint8_t first[] = {ENVELOPE_DEFINITION, 1}, second[] = {ENVELOPE_DEFINITION, 2},
                         third_one[] = {ENVELOPE_DEFINITION, 3};
    sync_wait(&room->net, &other, bytes_of(first, sizeof first));
    sync_wait(&room->net, &third, bytes_of(first, sizeof first)); // which waits already
    sync_wait(&room->net, &other, bytes_of(second, sizeof second));
    assert_int_equal(room->net.sync.waiting_count, 2);
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_AUTHORITY), 1);
    support_room_pass(room, SYNC_ASK_AGAIN_MS);
    sync_wait(&room->net, &other, bytes_of(third_one, sizeof third_one));
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_AUTHORITY), 2);
    sync_forget(&room->net, &other);
    assert_int_equal(room->net.sync.waiting_count, 0);
}

static void who_sends_much_that_waits_pushes_out_its_own(void **state)
{
    (void)state;
    const struct node_id modest = {{1}}, greedy = {{2}};
    uint8_t record[3] = {ENVELOPE_ALIVE, 0, 0}; // nobody is asked for what members say
    sync_wait(&room->net, &modest, bytes_of(record, sizeof record));
    for (unsigned i = 1; i < 2 * SYNC_WAITING_COUNT_MAX; i++) {
        record[1] = (uint8_t)i;
        record[2] = (uint8_t)(i >> 8);
        sync_wait(&room->net, &greedy, bytes_of(record, sizeof record));
    }
    assert_int_equal(room->net.sync.waiting_count, SYNC_WAITING_COUNT_MAX);
    assert_memory_equal(&room->net.sync.waiting[0].from, &modest, sizeof modest);
}

// What one says goes to the other until both are silent.
static void talk(struct support_room *left, struct support_room *right, const struct node_id *other)
{
    struct support_room *rooms[] = {left, right};
    size_t heard[2] = {0};
    for (size_t turn = 0, silent = 0; silent < 2; turn = 1 - turn, silent++)
        for (; heard[turn] < support_room_count_said(rooms[turn], other, MESSAGE_RECONCILE); silent = 0)
            assert_true(
                sync_reconcile(&rooms[1 - turn]->net, other,
                               support_room_said(rooms[turn], other, MESSAGE_RECONCILE, heard[turn]++)));
}

static void tables_that_differ_are_repaired_with_what_is_missing(void **state)
{
    (void)state;
    static struct support_room there;
    support_room_init(&there);
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    (void)support_room_meet(&there, OTHER, NULL);
    static const char *const names[] = {"a", "b", "c", "d", "e"};
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        const struct definition definition = support_definition(names[i]);
        (void)define(names[i]);
        if (i < 3)
            (void)support_room_job(&there, &definition);
    }
    sync_repair(&room->net, &other, GOSSIP_TABLE);
    talk(room, &there, &other);
    assert_int_equal(count_records(&other), 2);
    assert_int_equal(support_room_count_said(&there, &other, MESSAGE_RECORDS), 0);
    support_room_deinit(&there);
}

static void of_members_only_those_are_told_that_the_asker_lacks(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    struct buffer question = {0};
    sync_repair(&room->net, &other, GOSSIP_MEMBERS);
    sync_repair(&room->net, &other, GOSSIP_MEMBERS); // the first has not even left
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_MEMBERS_WANT), 1);
    const struct bytes said = support_room_last_said(room, &other, MESSAGE_MEMBERS_WANT);
    buffer_add(&question, said.data, said.size);
    assert_true(
        sync_members_wanted(&room->net, &other, buffer_view(&question))); // of one that knows the same
    assert_int_equal(support_room_last_said(room, &other, MESSAGE_MEMBERS).size, 0);
    const struct node_id third = support_room_meet(room, OTHER + 1, NULL);
    buffer_add_u64(&question, 4711); // and of one more
    question.data[1]++;              // the count
    assert_true(sync_members_wanted(&room->net, &other, buffer_view(&question)));
    assert_int_equal(support_room_last_said(room, &other, MESSAGE_MEMBERS).size,
                     4 + gossip_find(room->fleet.gossip, &third)->record.size);
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_MEMBERS_WANT), 2);
    assert_false(sync_members_wanted(&room->net, &other, bytes_of(question.data, question.size - 1)));
    buffer_deinit(&question);
}

static void who_is_sent_a_table_asks_nobody_else_for_it(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL), feeder = {{1}};
    sync_fed(&room->net, &feeder, false);
    sync_repair(&room->net, &other, GOSSIP_TABLE);
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_RECONCILE), 0);
    support_room_pass(room, SYNC_FED_MS);
    sync_repair(&room->net, &other, GOSSIP_TABLE);
    assert_int_not_equal(support_room_count_said(room, &other, MESSAGE_RECONCILE), 0);
}

// The list is made anew in memory of its exact size; one that was added to has doubled.
static void what_comes_is_merged_into_the_live_list(void **state)
{
    (void)state;
    char name[NAME_ROOM];
    (void)table_live(&room->self.table);
    for (int i = 0; i < 40; i++) {
        snprintf(name, sizeof name, "job-%d", i);
        support_room_take(
            room, support_define(&room->paper, &room->paper.alice, name, 1, (uint64_t)(1 + i * 17 % 11)));
        if (i % 3)
            continue;
        struct reconcile_view view = table_live(&room->self.table);
        assert_int_equal(view.count, i + 1);
        for (size_t k = 1; k < view.count; k++)
            assert_true(reconcile_item_compare(&view.items[k - 1], &view.items[k]) < 0);
    }
    assert_int_equal(room->self.table.listed_capacity, 64);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(what_is_announced_is_fetched_once),
        SUPPORT_ROOM_TEST(who_wants_records_gets_those_that_are_here),
        SUPPORT_ROOM_TEST(an_authority_log_is_told_from_where_it_ends),
        SUPPORT_ROOM_TEST(a_record_of_a_stranger_waits_and_its_sender_is_asked_once),
        SUPPORT_ROOM_TEST(who_sends_much_that_waits_pushes_out_its_own),
        SUPPORT_ROOM_TEST(tables_that_differ_are_repaired_with_what_is_missing),
        SUPPORT_ROOM_TEST(of_members_only_those_are_told_that_the_asker_lacks),
        SUPPORT_ROOM_TEST(who_is_sent_a_table_asks_nobody_else_for_it),
        SUPPORT_ROOM_TEST(what_comes_is_merged_into_the_live_list),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
