// test_api_logs.c - tests fetching a run's output: run selection, ordering, deduplication and backpressure.
#include "node/core/event.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "tests/unit/support/support_client.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

enum { OTHER = SUPPORT_NODE + 1, NOW = 60 };

static struct support_core *const core = &support_core_fixture;
static struct node_id other;

static int set_up(void **state)
{
    const struct definition definition = support_definition("backup");
    support_core_set_up(state);
    other = support_core_add_peer(core, OTHER, NULL);
    (void)support_core_job(core, &definition);
    support_core_advance(core, NOW * MINUTE_MS);
    return 0;
}

static void query_logs(const char *run)
{
    support_client_send(core, (struct control_request){
                                  .kind = CONTROL_LOGS, .job = "main/backup", .run = run, .local = true});
}

static void give_run(uint8_t run, int64_t minute, uint64_t output_bytes)
{
    struct event_row row = {.kind = EVENT_ROW_RESULT, .signer = other};
    row.is.result = (struct ledger_result){.occurrence = {.job = "main/backup",
                                                          .incarnation = 1,
                                                          .schedule_version = 1,
                                                          .due_ms = SUPPORT_WALL_MS + minute * MINUTE_MS},
                                           .run = {{run}},
                                           .attempt = 1,
                                           .status = LEDGER_OK,
                                           .reason = "",
                                           .started_ms = SUPPORT_WALL_MS + minute * MINUTE_MS,
                                           .ended_ms = SUPPORT_WALL_MS + minute * MINUTE_MS,
                                           .output_bytes = output_bytes,
                                           .count = 1,
                                           .generation = 1};
    support_client_row(core, &row, &other);
}

static void give_segment(uint8_t run, uint32_t index, struct bytes data)
{
    struct event_row row = {.kind = EVENT_ROW_SEGMENT, .signer = other};
    row.is.segment = (struct ledger_segment){.run = {{run}},
                                             .index = index,
                                             .previous = {{(uint8_t)index}},
                                             .hash = {{(uint8_t)(index + 1)}},
                                             .offset = index * data.size,
                                             .stream = 1,
                                             .data = data};
    support_client_row(core, &row, &other);
}

static void newest_started_run_is_the_default(void **state)
{
    (void)state;
    query_logs("");
    give_run(1, 1, 3);
    give_run(3, 3, 3);
    give_run(2, 2, 3);
    support_client_rows_done(core);
    give_segment(2, 0, bytes_of_text("two"));
    give_segment(3, 0, bytes_of_text("six"));
    support_client_rows_done(core);
    const struct support_replies *got = support_client_read(core);
    assert_int_equal(got->count, 1);
    assert_memory_equal(got->replies[0].is.log.data.data, "six", 3);
    assert_int_equal(got->last.exit_status, 0);
}

static void skipped_claim_of_an_offline_node_is_not_the_last_run(void **state)
{
    (void)state;
    const struct ledger_occurrence due = {.job = "main/backup",
                                          .incarnation = 1,
                                          .schedule_version = 1,
                                          .due_ms = SUPPORT_WALL_MS + 2 * MINUTE_MS};
    struct event_row claim = {.kind = EVENT_ROW_CLAIM, .signer = other};
    struct event_row skip = {.kind = EVENT_ROW_SKIP, .signer = other};
    claim.is.claim =
        (struct ledger_claim){.occurrence = due, .run = {{2}}, .executor = other, .attempt = 1, .count = 1};
    skip.is.skip = (struct ledger_skip){
        .occurrence = due, .last_due_ms = due.due_ms, .count = 1, .status = LEDGER_SKIPPED, .reason = ""};
    support_core_lose(core, &other);
    query_logs("");
    give_run(1, 1, 3);
    support_client_row(core, &claim, &other);
    support_client_row(core, &skip, &other);
    support_client_rows_done(core);
    give_segment(1, 0, bytes_of_text("one"));
    support_client_rows_done(core);
    const struct support_replies *got = support_client_read(core);
    assert_int_equal(got->count, 1);
    assert_memory_equal(got->replies[0].is.log.data.data, "one", 3);
}

static void segments_are_sorted_and_deduplicated(void **state)
{
    (void)state;
    static const uint32_t arrivals[] = {2, 0, 2, 1, 0};
    query_logs("01");
    give_run(1, 1, 3);
    support_client_rows_done(core);
    for (size_t i = 0; i < COUNT_OF(arrivals); i++)
        give_segment(1, arrivals[i], bytes_of_text("a"));
    support_client_rows_done(core);
    const struct support_replies *got = support_client_read(core);
    assert_int_equal(got->count, 3);
    for (size_t i = 0; i < got->count; i++)
        assert_int_equal(got->replies[i].is.log.offset, i);
}

static void next_page_waits_until_the_client_has_read(void **state)
{
    (void)state;
    static const uint8_t piece[ANSWER_LOGS_UNREAD_MAX / ANSWER_LOGS_PAGE];
    query_logs("01");
    give_run(1, 1, 2 * ANSWER_LOGS_UNREAD_MAX);
    support_client_rows_done(core);
    for (uint32_t i = 0; i < ANSWER_LOGS_PAGE; i++)
        give_segment(1, i, bytes_of(piece, sizeof piece));
    support_core_drain(core);
    support_client_rows_done(core);
    assert_null(support_core_next(core, EFFECT_QUERY));
    api_drained(&core->api, SUPPORT_CLIENT + 1); // a different client
    assert_null(support_core_next(core, EFFECT_QUERY));
    api_drained(&core->api, SUPPORT_CLIENT);
    assert_int_equal(support_core_next(core, EFFECT_QUERY)->is.query.from, ANSWER_LOGS_PAGE);
}

static void discarded_output_is_reported(void **state)
{
    (void)state;
    query_logs("01");
    give_run(1, 1, 1000);
    support_client_rows_done(core);
    support_client_rows_done(core); // no node has any segment of the output
    assert_non_null(strstr(support_client_read(core)->last.text, "1000 bytes of output were deleted"));
}

static void missing_and_forged_output_is_named(void **state)
{
    (void)state;
    query_logs("01");
    give_run(1, 1, 12);
    support_client_rows_done(core);
    give_segment(1, 0, bytes_of_text("one"));
    give_segment(1, 2, bytes_of_text("six"));
    struct event_row forged = {.kind = EVENT_ROW_SEGMENT, .signer = core->self.id};
    forged.is.segment = (struct ledger_segment){.run = {{1}},
                                                .index = 1,
                                                .previous = {{1}},
                                                .hash = {{2}},
                                                .offset = 3,
                                                .stream = 1,
                                                .data = bytes_of_text("bad")};
    support_client_row(core, &forged, &other);
    support_client_rows_done(core);
    support_client_rows_done(core); // no cut explains the break
    const struct support_replies *got = support_client_read(core);
    assert_int_equal(got->count, 4);
    assert_true(got->replies[1].is.log.is_gap && got->replies[3].is.log.is_gap);
    assert_int_equal(got->last.exit_status, 5);
    assert_false(got->last.complete);
    assert_non_null(strstr(got->last.text, "6 of its 12 bytes"));
}

static void missing_run_is_an_error(void **state)
{
    (void)state;
    query_logs("");
    support_client_rows_done(core);
    const struct support_replies *got = support_client_read(core);
    assert_int_equal(got->last.exit_status, 4);
    assert_non_null(strstr(got->last.text, "has not run yet"));
    query_logs("02");
    give_run(1, 1, 3);
    support_client_rows_done(core);
    assert_non_null(strstr(support_client_read(core)->last.text, "no run id starts with that prefix"));
    assert_int_equal(core->answers.count, 0);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_core_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(newest_started_run_is_the_default),
        TEST(segments_are_sorted_and_deduplicated),
        TEST(next_page_waits_until_the_client_has_read),
        TEST(discarded_output_is_reported),
        TEST(missing_and_forged_output_is_named),
        TEST(missing_run_is_an_error),
        TEST(skipped_claim_of_an_offline_node_is_not_the_last_run),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
