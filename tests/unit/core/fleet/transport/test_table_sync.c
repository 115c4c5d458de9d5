// test_table_sync.c - tests anti-entropy between two nodes: which records are requested, and which are
// deferred meanwhile.
#include "node/core/fleet/transport/table_sync.h"
#include "proto/base/arena.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;

static struct hash define(const char *name)
{
    const struct definition definition = support_definition(name);
    return support_core_job(core, &definition)->spec.definition_id;
}

static size_t count_records(const struct node_id *to)
{
    struct arena arena = {0};
    struct message_list list = {0};
    const struct bytes body = support_core_last_sent(core, to, MESSAGE_RECORDS);
    assert_true(!body.size || message_list_decode(body, &arena, &list) == 0);
    const size_t count = list.count;
    arena_deinit(&arena);
    return count;
}

static void only_missing_announced_records_are_fetched(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    const struct hash here = define("backup"), missing = {{1}};
    sync_announced(&core->net, &other, &here);
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_WANT), 0);
    sync_announced(&core->net, &other, &missing);
    const struct bytes wanted = support_core_last_sent(core, &other, MESSAGE_WANT);
    const struct hash *ids;
    size_t count;
    assert_int_equal(message_ids_decode(wanted, &ids, &count), 0);
    assert_true(count == 1 && hash_equal(ids, &missing));
}

static void request_returns_the_records_that_exist(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    const struct hash ids[] = {define("a"), {{1}}, define("b")};
    struct buffer body = {0};
    message_ids_encode(ids, COUNT_OF(ids), &body);
    assert_true(sync_on_want(&core->net, &other, buffer_view(&body)));
    assert_int_equal(count_records(&other), 2);
    assert_false(sync_on_want(&core->net, &other, bytes_of(body.data, 7)));
    buffer_deinit(&body);
}

static void authority_log_is_sent_from_the_requested_entry(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    struct buffer body = {0};
    peers_request_authority(&core->net, &other);
    struct reader reader = reader_of(support_core_last_sent(core, &other, MESSAGE_AUTHORITY));
    assert_int_equal(reader_u64(&reader), 3); // two operator entries are known, so entry 3 is next
    buffer_add_u64(&body, 2);
    assert_true(sync_on_authority(&core->net, &other, buffer_view(&body)));
    assert_int_equal(count_records(&other), 1);
    buffer_deinit(&body);
}

static void record_of_unknown_signer_is_deferred_and_sender_asked_once(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    const struct node_id third = support_core_add_peer(core, OTHER + 1, NULL);
    static const uint8_t first[] = {ENVELOPE_DEFINITION, 1}, second[] = {ENVELOPE_DEFINITION, 2},
                         third_one[] = {ENVELOPE_DEFINITION, 3};
    sync_wait(&core->net, &other, bytes_of(first, sizeof first));
    sync_wait(&core->net, &third, bytes_of(first, sizeof first)); // a duplicate is not queued again
    sync_wait(&core->net, &other, bytes_of(second, sizeof second));
    assert_int_equal(core->net.sync.waiting_count, 2);
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_AUTHORITY), 1);
    support_core_advance(core, SYNC_RETRY_MS);
    sync_wait(&core->net, &other, bytes_of(third_one, sizeof third_one));
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_AUTHORITY), 2);
    sync_forget(&core->net, &other);
    assert_int_equal(core->net.sync.waiting_count, 0);
}

static void flooding_peer_evicts_only_its_own_deferred_records(void **state)
{
    (void)state;
    const struct node_id modest = {{1}}, greedy = {{2}};
    uint8_t record[3] = {ENVELOPE_ALIVE, 0, 0}; // a deferred membership record triggers no request
    sync_wait(&core->net, &modest, bytes_of(record, sizeof record));
    for (unsigned i = 1; i < 2 * SYNC_WAITING_COUNT_MAX; i++) {
        record[1] = (uint8_t)i;
        record[2] = (uint8_t)(i >> 8);
        sync_wait(&core->net, &greedy, bytes_of(record, sizeof record));
    }
    assert_int_equal(core->net.sync.waiting_count, SYNC_WAITING_COUNT_MAX);
    assert_memory_equal(&core->net.sync.waiting[0].from, &modest, sizeof modest);
}

// Relays reconciliation messages between two nodes until neither has more to send.
static void reconcile_pair(struct support_core *left, struct support_core *right, const struct node_id *other)
{
    struct support_core *cores[] = {left, right};
    size_t relayed[2] = {0};
    for (size_t turn = 0, silent = 0; silent < 2; turn = 1 - turn, silent++)
        for (; relayed[turn] < support_core_count_sent(cores[turn], other, MESSAGE_RECONCILE); silent = 0)
            assert_true(
                sync_reconcile(&cores[1 - turn]->net, other,
                               support_core_sent(cores[turn], other, MESSAGE_RECONCILE, relayed[turn]++)));
}

static void tables_that_differ_are_repaired_with_what_is_missing(void **state)
{
    (void)state;
    static struct support_core there;
    support_core_init(&there);
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    (void)support_core_add_peer(&there, OTHER, NULL);
    static const char *const names[] = {"a", "b", "c", "d", "e"};
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        const struct definition definition = support_definition(names[i]);
        (void)define(names[i]);
        if (i < 3)
            (void)support_core_job(&there, &definition);
    }
    sync_repair(&core->net, &other, GOSSIP_TABLE);
    reconcile_pair(core, &there, &other);
    assert_int_equal(count_records(&other), 2);
    assert_int_equal(support_core_count_sent(&there, &other, MESSAGE_RECORDS), 0);
    support_core_deinit(&there);
}

static void only_members_missing_at_the_requester_are_sent(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    struct buffer question = {0};
    sync_repair(&core->net, &other, GOSSIP_MEMBERS);
    sync_repair(&core->net, &other, GOSSIP_MEMBERS); // no second request while the first is still queued
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_MEMBERS_WANT), 1);
    const struct bytes sent = support_core_last_sent(core, &other, MESSAGE_MEMBERS_WANT);
    buffer_add(&question, sent.data, sent.size);
    // The requester knows the same members
    assert_true(sync_on_members_want(&core->net, &other, buffer_view(&question)));
    assert_int_equal(support_core_last_sent(core, &other, MESSAGE_MEMBERS).size, 0);
    const struct node_id third = support_core_add_peer(core, OTHER + 1, NULL);
    buffer_add_u64(&question, 4711); // the requester also knows a member that this node does not
    question.data[1]++;              // increment the member count
    assert_true(sync_on_members_want(&core->net, &other, buffer_view(&question)));
    assert_int_equal(support_core_last_sent(core, &other, MESSAGE_MEMBERS).size,
                     4 + gossip_find(core->fleet.gossip, &third)->record.size);
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_MEMBERS_WANT), 2);
    assert_false(sync_on_members_want(&core->net, &other, bytes_of(question.data, question.size - 1)));
    buffer_deinit(&question);
}

static void no_repair_starts_while_a_table_is_being_received(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL), feeder = {{1}};
    sync_on_bulk(&core->net, &feeder, false);
    sync_repair(&core->net, &other, GOSSIP_TABLE);
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_RECONCILE), 0);
    support_core_advance(core, SYNC_BULK_MS);
    sync_repair(&core->net, &other, GOSSIP_TABLE);
    assert_int_not_equal(support_core_count_sent(core, &other, MESSAGE_RECONCILE), 0);
}

// A rebuilt list is allocated at its exact size, so a doubled capacity proves that records were merged in
// place.
static void new_records_are_merged_into_the_live_list(void **state)
{
    (void)state;
    char name[NAME_SIZE];
    (void)table_live(&core->self.table);
    for (int i = 0; i < 40; i++) {
        snprintf(name, sizeof name, "job-%d", i);
        support_core_add_record(
            core, support_define(&core->keys, &core->keys.alice, name, 1, (uint64_t)(1 + i * 17 % 11)));
        if (i % 3)
            continue;
        struct reconcile_view view = table_live(&core->self.table);
        assert_int_equal(view.count, i + 1);
        for (size_t k = 1; k < view.count; k++)
            assert_true(reconcile_item_compare(&view.items[k - 1], &view.items[k]) < 0);
    }
    assert_int_equal(core->self.table.listed_capacity, 64);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(only_missing_announced_records_are_fetched),
        SUPPORT_CORE_TEST(request_returns_the_records_that_exist),
        SUPPORT_CORE_TEST(authority_log_is_sent_from_the_requested_entry),
        SUPPORT_CORE_TEST(record_of_unknown_signer_is_deferred_and_sender_asked_once),
        SUPPORT_CORE_TEST(flooding_peer_evicts_only_its_own_deferred_records),
        SUPPORT_CORE_TEST(tables_that_differ_are_repaired_with_what_is_missing),
        SUPPORT_CORE_TEST(only_members_missing_at_the_requester_are_sent),
        SUPPORT_CORE_TEST(no_repair_starts_while_a_table_is_being_received),
        SUPPORT_CORE_TEST(new_records_are_merged_into_the_live_list),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
