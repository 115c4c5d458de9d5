// test_job_records.c - tests of the record lists and digests that nodes compare in anti-entropy.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "proto/peer/message.h"
#include "tests/unit/support/store/support_store.h"

#define MINUTE_MS 60000LL

static struct support_store *const fixture = &support_store_fixture;

// Runs a query and returns its list row, or the record ids of its rows.
static struct buffer run_query(struct effect_query query, bool *ret_more)
{
    struct buffer list = {0};
    struct event event;
    query.query = 7;
    support_store_settle(fixture);
    store_query(fixture->store, &query);
    for (;;) {
        support_store_wait(fixture, &event);
        if (event.kind == EVENT_ROWS_DONE && event.is.rows_done.query == query.query)
            break;
        if (event.kind != EVENT_ROW || event.is.row.query != query.query)
            continue;
        const struct event_row *row = &event.is.row.row;
        if (row->kind == EVENT_ROW_LIST)
            buffer_add(&list, row->is.list.data, row->is.list.size);
        else
            buffer_add(&list, row->record.b, sizeof row->record.b);
    }
    assert_false(event.is.rows_done.failed);
    *ret_more = event.is.rows_done.more;
    return list;
}

static struct buffer ids_of(const char *job, uint32_t limit)
{
    bool more;
    return run_query(
        (struct effect_query){
            .kind = EFFECT_QUERY_IDS, .job = job, .limit = limit, .windows = MESSAGE_WINDOW_COUNT},
        &more);
}

static bool lists(const struct buffer *ids, const struct hash *id)
{
    for (size_t at = 0; at < ids->size; at += HASH_SIZE)
        if (memcmp(ids->data + at, id->b, HASH_SIZE) == 0)
            return true;
    return false;
}

static struct hash put(enum envelope_kind kind, struct buffer *body)
{
    return support_store_sign(fixture, 3, kind, body);
}

static struct hash put_claim(const char *job, int64_t due_ms)
{
    struct ledger_occurrence occurrence = support_due(job, due_ms);
    struct ledger_claim claim = support_claim(&occurrence);
    struct buffer body = {0};
    ledger_claims_encode(&claim, 1, &body);
    return put(ENVELOPE_CLAIM, &body);
}

static struct hash put_result(const char *job, int64_t due_ms)
{
    struct ledger_occurrence occurrence = support_due(job, due_ms);
    struct ledger_result result = support_result(&occurrence, LEDGER_OK);
    struct buffer body = {0};
    ledger_results_encode(&result, 1, &body);
    return put(ENVELOPE_RESULT, &body);
}

static struct hash put_cursor(const char *job, int64_t decided_ms)
{
    struct ledger_cursor cursor = support_cursor(job, decided_ms, 1);
    struct buffer body = {0};
    ledger_cursors_encode(&cursor, 1, &body);
    return put(ENVELOPE_CURSOR, &body);
}

static void job_names_are_paginated(void **state)
{
    (void)state;
    bool more;
    put_claim("b", MINUTE_MS);
    put_claim("a", MINUTE_MS);
    put_result("a", MINUTE_MS);
    put_cursor("c", MINUTE_MS); // a job with only a cursor
    struct effect_query query = {.kind = EFFECT_QUERY_JOBS, .job = "", .limit = 2};
    struct buffer names = run_query(query, &more);
    assert_true(more);
    assert_int_equal(names.size, 14);
    assert_memory_equal(names.data, "main/a\0main/b", 14);
    buffer_deinit(&names);
    query.job = "main/b";
    names = run_query(query, &more);
    assert_false(more);
    assert_int_equal(names.size, 7);
    assert_string_equal((const char *)names.data, "main/c");
    buffer_deinit(&names);
}

static void ids_list_output_newest_first_after_its_result(void **state)
{
    (void)state;
    const struct ledger_occurrence occurrence = support_due("a", MINUTE_MS);
    struct hash expected[9] = {put_result("a", MINUTE_MS)};
    for (uint32_t i = 0; i < 8; i++) {
        struct ledger_segment segment = {
            .run = support_result(&occurrence, LEDGER_OK).run, .index = i, .stream = 1, .at_ms = MINUTE_MS};
        struct buffer body = {0};
        segment.hash = ledger_segment_hash(&segment);
        ledger_segments_encode(&segment, 1, &body);
        expected[8 - i] = put(ENVELOPE_SEGMENT, &body);
    }
    struct buffer ids = ids_of("main/a", 1000);
    assert_int_equal(ids.size, sizeof expected);
    assert_memory_equal(ids.data, expected, sizeof expected);
    buffer_deinit(&ids);
}

static void ids_list_results_then_claims_then_cursors(void **state)
{
    (void)state;
    struct hash cursor = put_cursor("a", 9 * MINUTE_MS);
    for (int64_t minute = 1; minute < 9; minute++) {
        put_claim("a", minute * MINUTE_MS);
        put_result("a", minute * MINUTE_MS);
        put_claim("b", minute * MINUTE_MS);
    }
    struct hash result = put_result("a", 9 * MINUTE_MS), claim = put_claim("a", 9 * MINUTE_MS);
    struct buffer ids = ids_of("main/a", 1000);
    assert_int_equal(ids.size, 19 * HASH_SIZE);
    assert_memory_equal(ids.data + 18 * HASH_SIZE, cursor.b, HASH_SIZE);
    struct buffer first = {0};
    buffer_add(&first, ids.data, 9 * HASH_SIZE);
    assert_true(lists(&first, &result));
    assert_false(lists(&first, &claim));
    buffer_deinit(&first);
    buffer_deinit(&ids);
}

static void claims_ahead_displace_no_result(void **state)
{
    (void)state;
    bool more;
    const struct hash old = put_result("a", MINUTE_MS), result = put_result("a", 2 * MINUTE_MS);
    for (int64_t minute = 3; minute < 30; minute++)
        put_claim("a", minute * MINUTE_MS);
    struct buffer ids = run_query((struct effect_query){.kind = EFFECT_QUERY_IDS,
                                                        .job = "main/a",
                                                        .until_ms = 3 * MINUTE_MS,
                                                        .limit = 2,
                                                        .keep_runs = 100,
                                                        .windows = MESSAGE_WINDOW_COUNT},
                                  &more);
    assert_true(lists(&ids, &result));
    assert_false(lists(&ids, &old));
    buffer_deinit(&ids);
}

// Stores with the same records list them identically, whatever the insertion order.
static void equal_sets_are_listed_alike(void **state)
{
    (void)state;
    for (int64_t minute = 1; minute < 9; minute++)
        put_result("a", minute * MINUTE_MS);
    struct buffer forth = ids_of("main/a", 1000);
    support_store_tear_down(NULL);
    support_store_set_up(NULL);
    for (int64_t minute = 8; minute > 0; minute--)
        put_result("a", minute * MINUTE_MS);
    struct buffer back = ids_of("main/a", 1000);
    assert_true(bytes_equal(buffer_view(&forth), buffer_view(&back)));
    buffer_deinit(&forth);
    buffer_deinit(&back);
}

static void limit_keeps_newest_and_never_splits_a_due_time(void **state)
{
    (void)state;
    struct hash oldest = put_claim("a", MINUTE_MS);
    for (int64_t minute = 2; minute < 9; minute++) {
        put_claim("a", minute * MINUTE_MS);
        put_result("a", minute * MINUTE_MS);
    }
    struct buffer ids = ids_of("main/a", 3);
    assert_int_equal(ids.size, 4 * HASH_SIZE);
    assert_false(lists(&ids, &oldest));
    buffer_deinit(&ids);
}

// Returns the window digests for a query.
static struct message_windows windows_of(struct effect_query query)
{
    struct message_windows windows;
    bool more;
    query.kind = EFFECT_QUERY_DIGESTS;
    query.limit = 1000;
    struct buffer row = run_query(query, &more);
    assert_int_equal(row.size, sizeof windows);
    memcpy(&windows, row.data, sizeof windows);
    buffer_deinit(&row);
    return windows;
}

static void assert_digest(const char *job, int64_t since_ms, const struct hash *ids, size_t count)
{
    uint8_t expected[MESSAGE_DIGEST_SIZE] = {0};
    struct message_windows windows = windows_of((struct effect_query){.job = job, .since_ms = since_ms});
    if (count)
        message_digest(bytes_of(ids, count * sizeof *ids), expected);
    assert_memory_equal(windows.digests[0], expected, sizeof expected);
}

static int compare_hashes(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct hash));
}

static void digest_tracks_writes_and_lower_bound(void **state)
{
    (void)state;
    struct hash ids[2] = {put_claim("a", 5 * MINUTE_MS)}, other;
    assert_digest("main/a", 0, ids, 1);
    other = put_claim("b", 5 * MINUTE_MS);
    assert_digest("main/a", MINUTE_MS, ids, 1);
    assert_digest("main/b", 0, &other, 1);
    ids[1] = put_claim("a", 7 * MINUTE_MS);
    const struct hash newest = ids[1];
    qsort(ids, 2, sizeof *ids, compare_hashes);
    assert_digest("main/a", MINUTE_MS, ids, 2);
    assert_digest("main/a", 6 * MINUTE_MS, &newest, 1);
    assert_digest("main/a", MINUTE_MS, ids, 2);
    assert_digest("main/a", 8 * MINUTE_MS, NULL, 0);
}

static void new_record_changes_only_its_window(void **state)
{
    (void)state;
    const struct effect_query query = {.job = "main/a", .until_ms = 60 * MINUTE_MS};
    for (int64_t minute = 1; minute < 60; minute++)
        put_result("a", minute * MINUTE_MS);
    struct message_windows before = windows_of(query);
    struct hash newest = put_result("a", 60 * MINUTE_MS);
    struct message_windows after = windows_of(query);
    assert_memory_not_equal(after.digests[0], before.digests[0], sizeof before.digests[0]);
    assert_memory_equal(after.digests[1], before.digests[1],
                        sizeof before.digests - sizeof before.digests[0]);
    bool more;
    struct buffer ids = run_query((struct effect_query){.kind = EFFECT_QUERY_IDS,
                                                        .job = "main/a",
                                                        .until_ms = query.until_ms,
                                                        .limit = 1000,
                                                        .windows = 1},
                                  &more);
    assert_int_equal(ids.size, HASH_SIZE);
    assert_memory_equal(ids.data, newest.b, HASH_SIZE);
    buffer_deinit(&ids);
}

// A pruned and an unpruned store produce the same digests for the range that both retain.
static void pruning_does_not_change_digests(void **state)
{
    (void)state;
    const struct effect_query query = {.job = "main/a", .until_ms = 60 * MINUTE_MS, .keep_runs = 10};
    for (int64_t minute = 1; minute < 60; minute++)
        put_result("a", minute * MINUTE_MS);
    const struct message_windows unpruned = windows_of(query);
    assert_int_equal(unpruned.from_ms, 50 * MINUTE_MS);
    support_store_tear_down(NULL);
    support_store_set_up(NULL);
    for (int64_t minute = 50; minute < 60; minute++)
        put_result("a", minute * MINUTE_MS);
    const struct message_windows trimmed = windows_of(query);
    assert_int_equal(trimmed.from_ms, unpruned.from_ms);
    assert_memory_equal(trimmed.digests, unpruned.digests, sizeof unpruned.digests);
    assert_int_equal(unpruned.omitted_ms, 49 * MINUTE_MS);
    assert_int_equal(trimmed.omitted_ms, 0);
}

static void records_are_found_by_their_ids_in_the_order_asked_for(void **state)
{
    (void)state;
    struct hash wanted[3] = {put_claim("a", 1 * MINUTE_MS), {{7}}, put_claim("a", 2 * MINUTE_MS)};
    const struct hash turned[3] = {wanted[2], wanted[1], wanted[0]};
    bool more;
    struct buffer found = run_query((struct effect_query){.kind = EFFECT_QUERY_RECORDS,
                                                          .job = "",
                                                          .ids = bytes_of(turned, sizeof turned)},
                                    &more);
    assert_int_equal(found.size, 2 * HASH_SIZE);
    assert_memory_equal(found.data, wanted[2].b, HASH_SIZE);
    assert_memory_equal(found.data + HASH_SIZE, wanted[0].b, HASH_SIZE);
    buffer_deinit(&found);
    struct buffer missing = run_query((struct effect_query){.kind = EFFECT_QUERY_MISSING,
                                                            .job = "",
                                                            .ids = bytes_of(turned, sizeof turned)},
                                      &more);
    assert_int_equal(missing.size, HASH_SIZE);
    assert_memory_equal(missing.data, wanted[1].b, HASH_SIZE);
    buffer_deinit(&missing);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(job_names_are_paginated, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(ids_list_results_then_claims_then_cursors, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(ids_list_output_newest_first_after_its_result, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(claims_ahead_displace_no_result, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(equal_sets_are_listed_alike, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(limit_keeps_newest_and_never_splits_a_due_time, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(digest_tracks_writes_and_lower_bound, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(new_record_changes_only_its_window, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(pruning_does_not_change_digests, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(records_are_found_by_their_ids_in_the_order_asked_for,
                                        support_store_set_up, support_store_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
