// test_permit_table.c - tests a concurrency group's permit table: which nodes the owner polls and which runs
// get permits.
#include "node/core/jobs/groups/permit_table.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static const struct node_id NODES[] = {{{1}}, {{2}}, {{3}}};
static struct permit_table permit_table;
static uint64_t now_ms, serial;

#define WANTS(number, max, name, ...)                                                                        \
    {                                                                                                        \
        .id = number, .limit = max, .job = "main/" name, __VA_ARGS__                                         \
    }
#define REPORT(node, ...)                                                                                    \
    report(node, (struct permit_list){.items = (struct permit_list_item[]){__VA_ARGS__},                     \
                                      .count = COUNT_OF(((struct permit_list_item[]){__VA_ARGS__}))})

static void report(size_t node, struct permit_list list)
{
    list.generation = list.generation ? list.generation : 1;
    list.serial = list.serial ? list.serial : ++serial;
    permit_table_receive(&permit_table.rows[node], &list, now_ms);
}

// Answers the pending poll of `node` by repeating its previous permit list.
static void answer(size_t node)
{
    struct permit_list list = permit_table_reply(&permit_table, &permit_table.rows[node]);
    assert_true(list.challenge);
    list.serial = 0;
    report(node, list);
    permit_list_deinit(&list);
}

static void decide(void)
{
    now_ms += PERMIT_TABLE_GATHER_MS;
    (void)permit_table_decide(&permit_table, SIZE_MAX, now_ms);
}

static bool holds(size_t node, size_t line)
{
    return permit_table.rows[node].entries[line].item.is_held;
}

static int set_up(void **state)
{
    (void)state;
    permit_table = (struct permit_table){.group = "main/backups"};
    permit_table_set_members(&permit_table, NODES, 2);
    return 0;
}

static int set_up_synced(void **state)
{
    set_up(state);
    permit_table.rows[0].stage = permit_table.rows[1].stage = PERMIT_TABLE_SYNCED;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    permit_table_deinit(&permit_table);
    return 0;
}

static void no_grant_before_two_complete_poll_rounds(void **state)
{
    (void)state;
    decide();
    assert_false(permit_table.rows[1].query); // no poll is sent while no run is waiting
    REPORT(0, WANTS(1, 1, "a", .due_ms = 0));
    for (int round = 0; round < 2; round++) {
        decide();
        answer(0);
        decide();
        assert_false(permit_table.rows[0].query);
        assert_false(holds(0, 0));
        assert_ptr_equal(permit_table_find_awaited(&permit_table), &permit_table.rows[1]);
        report(1, (struct permit_list){.challenge = permit_table.rows[1].query + 100});
        answer(1);
    }
    decide();
    assert_true(holds(0, 0));
}

static void polls_are_limited_and_retried(void **state)
{
    (void)state;
    REPORT(0, WANTS(1, 1, "a", .due_ms = 0));
    now_ms += PERMIT_TABLE_GATHER_MS;
    assert_int_equal(permit_table_decide(&permit_table, 1, now_ms), now_ms + PERMIT_TABLE_RETRY_MS);
    (void)permit_table_decide(&permit_table, 1, now_ms += PERMIT_TABLE_RETRY_MS);
    assert_int_equal(permit_table.rows[0].queried_ms, now_ms);
    assert_false(permit_table.rows[1].query);
}

static void new_node_is_polled_and_departed_frees_permits(void **state)
{
    (void)state;
    REPORT(0, WANTS(1, 1, "a", .is_held = true));
    REPORT(1, WANTS(1, 1, "b", .due_ms = 0));
    permit_table_set_members(&permit_table, NODES + 1, 2);
    for (int round = 0; round < 2; round++) {
        decide();
        assert_false(holds(0, 0) || permit_table.rows[0].query);
        answer(1);
    }
    decide();
    assert_true(holds(0, 0));
}

static void grants_go_by_priority_then_due_time_then_name(void **state)
{
    (void)state;
    REPORT(0, WANTS(1, 3, "c", .due_ms = 5), WANTS(2, 3, "z", .due_ms = 4));
    assert_int_equal(permit_table_decide(&permit_table, SIZE_MAX, now_ms), now_ms + PERMIT_TABLE_GATHER_MS);
    REPORT(1, WANTS(1, 3, "b", .due_ms = 5), WANTS(2, 3, "y", .due_ms = 9, .priority = 1),
           WANTS(3, 3, "a", .due_ms = 6));
    decide();
    assert_true(holds(1, 1) && holds(0, 1) && holds(1, 0));
    assert_false(holds(0, 0) || holds(1, 2));
}

static void lowest_limit_and_order_apply_per_scope(void **state)
{
    (void)state;
    REPORT(0, WANTS(1, 5, "a", .is_held = true), WANTS(2, 1, "b", .due_ms = 0), WANTS(3, 5, "c", .due_ms = 0),
           WANTS(4, 1, "d", .scope = 1));
    decide();
    assert_true(!holds(0, 1) && !holds(0, 2) && holds(0, 3));
    REPORT(0, WANTS(2, 1, "b", .due_ms = 0), WANTS(3, 5, "c", .due_ms = 0));
    decide();
    assert_true(holds(0, 0) && !holds(0, 1));
}

static void grant_lasts_until_a_newer_list_omits_it(void **state)
{
    (void)state;
    uint64_t old = ++serial;
    REPORT(0, WANTS(1, 1, "a", .due_ms = 0));
    decide();
    REPORT(0, WANTS(1, 1, "a", .due_ms = 0)); // this list was sent before the grant arrived
    report(0, (struct permit_list){.serial = old});
    REPORT(1, WANTS(1, 1, "b", .priority = 9));
    decide();
    assert_true(holds(0, 0) && !holds(1, 0));
    report(0, (struct permit_list){0});
    decide();
    assert_true(holds(1, 0));
}

static void restarted_and_silent_nodes_are_polled(void **state)
{
    (void)state;
    REPORT(0, WANTS(1, 1, "a", .is_held = true));
    REPORT(1, WANTS(1, 1, "b", .is_held = true));
    report(0, (struct permit_list){.generation = 2});
    decide();
    assert_int_equal(permit_table.rows[0].count, 1);
    report(0, (struct permit_list){.generation = 2, .serial = 1, .challenge = permit_table.rows[0].query});
    assert_int_equal(permit_table.rows[0].count, 0);
    assert_false(permit_table.rows[1].query);
    now_ms += PERMIT_TABLE_SILENT_MS;
    decide();
    assert_true(permit_table.rows[1].query && !permit_table.rows[0].query);
}

static void list_round_trips_and_truncation_is_refused(void **state)
{
    (void)state;
    struct permit_list_item item = WANTS(7, 2, "a", .due_ms = -1, .priority = 100);
    struct permit_list list = {.group = "main/backups", .serial = 3, .items = &item, .count = 1}, read;
    struct buffer body = {0};
    permit_list_encode(&list, &body);
    for (size_t size = 0; size < body.size; size++)
        assert_int_equal(permit_list_decode(bytes_of(body.data, size), &read), PERMIT_LIST_MALFORMED);
    assert_int_equal(permit_list_decode(buffer_view(&body), &read), 0);
    assert_true(read.serial == 3 && read.count == 1 && permit_table_compare(read.items, &item) == 0);
    permit_list_deinit(&read);
    buffer_clear(&body);
    item.limit = 0;
    permit_list_encode(&list, &body);
    assert_int_equal(permit_list_decode(buffer_view(&body), &read), PERMIT_LIST_MALFORMED);
    buffer_deinit(&body);
}

#define SYNCED(test) cmocka_unit_test_setup_teardown(test, set_up_synced, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(no_grant_before_two_complete_poll_rounds, set_up, tear_down),
        cmocka_unit_test_setup_teardown(polls_are_limited_and_retried, set_up, tear_down),
        SYNCED(new_node_is_polled_and_departed_frees_permits),
        SYNCED(grants_go_by_priority_then_due_time_then_name),
        SYNCED(lowest_limit_and_order_apply_per_scope),
        SYNCED(grant_lasts_until_a_newer_list_omits_it),
        SYNCED(restarted_and_silent_nodes_are_polled),
        cmocka_unit_test(list_round_trips_and_truncation_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
