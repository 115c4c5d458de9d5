// test_store_undo.c - tests of deleting records: after a clock jump, of a malicious node, and of cut output.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "node/io/store/row_writer.h"
#include "tests/unit/support/store/support_store.h"

#define MINUTE_MS 60000LL

static struct support_store *const fixture = &support_store_fixture;

// When a schedule is replaced, its claims are legitimately closed before they are due.
static void early_skip_by_correct_clock_is_not_undone(void **state)
{
    (void)state;
    const struct effect_query all = {.query = 1, .kind = EFFECT_QUERY_RUNS, .job = "main/a", .limit = 100};
    struct effect_write write = {.kind = EFFECT_WRITE_UNDO, .job = "", .after_ms = SUPPORT_WALL_MS};
    struct ledger_skip skips[3];
    struct support_rows rows;
    struct buffer body = {0};
    for (int i = 0; i < 3; i++)
        skips[i] = (struct ledger_skip){.occurrence = support_due("a", SUPPORT_WALL_MS + i * 500),
                                        .last_due_ms = SUPPORT_WALL_MS + i * 500,
                                        .count = 1,
                                        .status = LEDGER_MISSED,
                                        .reason = "given up",
                                        .at_ms = SUPPORT_WALL_MS};
    skips[2].at_ms += 60 * MINUTE_MS; // written by a clock that is an hour ahead
    ledger_skips_encode(skips, 3, &body);
    support_store_sign(fixture, 1, ENVELOPE_SKIP, &body);
    support_store_write(fixture, &write);
    support_store_query(fixture, &all, &rows);
    assert_int_equal(rows.count, 2);
    support_rows_deinit(&rows);
}

// Writes a skip record for the same due time in each schedule version from `first` to `last`.
static void skip_each(uint8_t signer, uint64_t first, uint64_t last)
{
    struct ledger_skip skip = {.occurrence = support_due("a", SUPPORT_WALL_MS),
                               .last_due_ms = SUPPORT_WALL_MS,
                               .count = 1,
                               .status = LEDGER_SKIPPED,
                               .reason = "a lie",
                               .at_ms = SUPPORT_WALL_MS};
    for (uint64_t version = first; version <= last; version++) {
        struct buffer body = {0};
        skip.occurrence.schedule_version = version;
        ledger_skips_encode(&skip, 1, &body);
        support_store_sign(fixture, signer, ENVELOPE_SKIP, &body);
    }
}

static void purge_removes_only_the_signers_records(void **state)
{
    (void)state;
    const struct effect_query all = {.query = 1, .kind = EFFECT_QUERY_RUNS, .job = "main/a", .limit = 100};
    struct support_rows before, after;
    skip_each(1, 1, 1);
    skip_each(2, 1, 1);
    support_store_query(fixture, &all, &before);
    support_store_write(fixture,
                        &(struct effect_write){.kind = EFFECT_WRITE_PURGE, .signer = before.rows[0].signer});
    support_store_query(fixture, &all, &after);
    assert_int_equal(after.count, 1);
    assert_true(hash_equal(&after.rows[0].record, &before.rows[1].record));
    support_rows_deinit(&before);
    support_rows_deinit(&after);
}

static void overlapping_items_hit_the_query_work_limit(void **state)
{
    (void)state;
    struct effect_query all = {.query = 1, .kind = EFFECT_QUERY_RUNS, .job = "main/a", .limit = 10000};
    struct support_rows rows;
    skip_each(1, 1, 4000);
    support_store_query(fixture, &all, &rows);
    assert_int_equal(rows.count, 4000); // a single scan finds them all
    support_rows_deinit(&rows);
    all.failed = true; // this filter needs a lookup per item
    store_query(fixture->store, &all);
    support_store_gather(fixture, all.query, &rows);
    assert_true(rows.failed);
    support_rows_deinit(&rows);
}

static void purge_finds_signer_of_compressed_output(void **state)
{
    (void)state;
    static const uint8_t zeroes[4096];
    struct ledger_segment segment = {.run = {{1}}, .data = bytes_of(zeroes, sizeof zeroes), .stream = 1};
    const struct effect_query all = {.query = 1, .kind = EFFECT_QUERY_SEGMENTS, .run = segment.run};
    segment.hash = ledger_segment_hash(&segment);
    for (uint8_t signer = 1; signer <= 3; signer++) {
        struct buffer body = {0};
        ledger_segments_encode(&segment, 1, &body);
        support_store_sign(fixture, signer, ENVELOPE_SEGMENT, &body);
    }
    for (size_t left = 3; left > 0; left--) {
        struct support_rows rows;
        support_store_query(fixture, &all, &rows);
        assert_int_equal(rows.count, left);
        support_store_write(
            fixture, &(struct effect_write){.kind = EFFECT_WRITE_PURGE, .signer = rows.rows[0].signer});
        support_rows_deinit(&rows);
    }
}

static struct hash claim_two_jobs(void)
{
    const struct ledger_occurrence a = support_due("a", SUPPORT_WALL_MS),
                                   b = support_due("b", SUPPORT_WALL_MS);
    const struct ledger_claim claims[] = {support_claim(&a), support_claim(&b)};
    struct buffer body = {0};
    ledger_claims_encode(claims, 2, &body);
    return support_store_sign(fixture, 1, ENVELOPE_CLAIM, &body);
}

// Regression test for seeds 1050002401 and 1050006256. The core applies a record that arrives again, so the
// store must restore its items too.
static void resent_record_restores_undone_items(void **state)
{
    (void)state;
    const struct effect_query all = {.query = 1, .kind = EFFECT_QUERY_RUNS, .job = "", .limit = 100};
    for (int round = 0; round < 2; round++) {
        struct support_rows rows;
        claim_two_jobs();
        support_store_query(fixture, &all, &rows);
        assert_int_equal(rows.count, 2);
        support_rows_deinit(&rows);
        support_store_write(fixture, &(struct effect_write){.kind = EFFECT_WRITE_UNDO, .job = "main/a"});
    }
}

static void undo_removes_cursor_that_covers_undone_items(void **state)
{
    (void)state;
    struct buffer body = {0};
    struct support_rows rows;
    const struct ledger_skip missed = {
        .occurrence = support_due("a", SUPPORT_WALL_MS),
        .last_due_ms = SUPPORT_WALL_MS + 100 * MINUTE_MS, // most of the range is in the future
        .count = 101,
        .status = LEDGER_MISSED,
        .reason = "no node up",
        .at_ms = SUPPORT_WALL_MS + 100 * MINUTE_MS,
    };
    struct effect_write write = {
        .kind = EFFECT_WRITE_UNDO, .job = "", .after_ms = SUPPORT_WALL_MS + 40 * MINUTE_MS};
    ledger_skips_encode(&missed, 1, &body);
    support_store_sign(fixture, 1, ENVELOPE_SKIP, &body);
    support_store_cursor(fixture, 1, SUPPORT_WALL_MS + MINUTE_MS, 2);
    support_store_cursor(fixture, 2, SUPPORT_WALL_MS - MINUTE_MS, 1);
    struct ledger_occurrence next = support_due("a", SUPPORT_WALL_MS);
    next.incarnation = 3; // the job was deleted and created again
    struct ledger_result result = support_result(&next, LEDGER_OK);
    support_store_result(fixture, &result);
    support_store_write(fixture, &write);
    support_store_reload(fixture, &rows);
    assert_int_equal(support_rows_count(&rows, EVENT_ROW_CURSOR), 1);
    assert_int_equal(rows.rows[0].is.cursor.decided_ms, SUPPORT_WALL_MS - MINUTE_MS);
    support_rows_deinit(&rows);
}

static bool is_missing(const struct hash *id)
{
    const struct effect_query query = {
        .query = 1, .kind = EFFECT_QUERY_MISSING, .job = "", .ids = bytes_of(id, sizeof *id)};
    struct support_rows rows;
    support_store_query(fixture, &query, &rows);
    bool is_missing = rows.rows[0].is.list.size > 0;
    support_rows_deinit(&rows);
    return is_missing;
}

// Regression test for seed 1070001214. An undisputed undo must not mark the record as missing, or two nodes
// would exchange it forever.
static void disputable_undo_marks_record_as_missing(void **state)
{
    (void)state;
    struct effect_write undo = {.kind = EFFECT_WRITE_UNDO, .job = "main/a", .is_disputable = true};
    const struct hash id = claim_two_jobs();
    support_store_write(fixture, &undo);
    assert_true(is_missing(&id));
    claim_two_jobs();
    assert_false(is_missing(&id));
    undo.is_disputable = false;
    support_store_write(fixture, &undo);
    assert_false(is_missing(&id));
}

// Undo must be cheap: any node can trigger one on its replicas every second, and takeovers wait behind it.
static void empty_undo_does_not_scan_history(void **state)
{
    (void)state;
    const struct effect_write undo = {
        .kind = EFFECT_WRITE_UNDO, .job = "", .after_ms = SUPPORT_WALL_MS + MINUTE_MS};
    struct database database = {0};
    int step_count = 0;
    skip_each(1, 1, 1000);
    support_store_cursor(fixture, 1, SUPPORT_WALL_MS, 1);
    support_store_close(fixture);
    assert_int_equal(database_open(&database, fixture->path, &fixture->options), 0);
    assert_int_equal(writer_perform(&database, &undo), 0);
    for (sqlite3_stmt *used = NULL; (used = sqlite3_next_stmt(database.connection, used));)
        step_count += sqlite3_stmt_status(used, SQLITE_STMTSTATUS_VM_STEP, false);
    database_deinit(&database);
    assert_in_range(step_count, 1, 500);
}

static void put_cut(uint8_t signer, uint32_t index, struct ledger_cut cut)
{
    struct ledger_segment segment = {.run = {{1}}, .index = index, .stream = 1, .cut = cut};
    struct buffer body = {0};
    segment.hash = ledger_segment_hash(&segment);
    ledger_segments_encode(&segment, 1, &body);
    support_store_sign(fixture, signer, ENVELOPE_SEGMENT, &body);
}

static void cut_deletes_its_signers_segments_in_any_order(void **state)
{
    (void)state;
    struct support_rows rows;
    const struct effect_query query = {.query = 1, .kind = EFFECT_QUERY_SEGMENTS, .run = {{1}}, .limit = 9};
    const uint32_t kept[] = {0, 3, 4, 9};
    put_cut(1, 0, (struct ledger_cut){0});
    put_cut(1, 1, (struct ledger_cut){0});
    put_cut(2, 9, (struct ledger_cut){0, 9});
    put_cut(1, 4, (struct ledger_cut){1, 3});
    put_cut(1, 2, (struct ledger_cut){0});
    put_cut(1, 3, (struct ledger_cut){0});
    support_store_query(fixture, &query, &rows);
    assert_int_equal(rows.count, COUNT_OF(kept));
    for (size_t i = 0; i < rows.count; i++)
        assert_int_equal(rows.rows[i].is.segment.index, kept[i]);
    support_rows_deinit(&rows);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, support_store_set_up, support_store_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(early_skip_by_correct_clock_is_not_undone),
        TEST(purge_removes_only_the_signers_records),
        TEST(overlapping_items_hit_the_query_work_limit),
        TEST(purge_finds_signer_of_compressed_output),
        TEST(resent_record_restores_undone_items),
        TEST(undo_removes_cursor_that_covers_undone_items),
        TEST(disputable_undo_marks_record_as_missing),
        TEST(empty_undo_does_not_scan_history),
        TEST(cut_deletes_its_signers_segments_in_any_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
