// test_api_why.c - tests `why`, which explains whether a due time ran and lists the relevant event-log
// entries in order.
#include "node/core/event.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/requests/api/peer_reply.h"
#include "proto/peer/message.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_client.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

enum { OTHER = SUPPORT_NODE + 1, NOW = 60 }; // minutes after SUPPORT_WALL_MS

static struct support_core *const core = &support_core_fixture;
static struct node_id other;
static struct job *job; // due at every full minute

static int set_up(void **state)
{
    static const struct definition_trigger every_minute = {
        .kind = DEFINITION_EVERY, .period_ms = MINUTE_MS, .anchor_ms = SUPPORT_WALL_MS};
    struct definition definition = support_definition("backup");
    definition.triggers = &every_minute;
    support_core_set_up(state);
    other = support_core_add_peer(core, OTHER, NULL);
    job = support_core_job(core, &definition);
    support_core_advance(core, NOW * MINUTE_MS);
    return 0;
}

static int64_t minute(int64_t number)
{
    return SUPPORT_WALL_MS + number * MINUTE_MS;
}

static void query_why(int64_t at_ms)
{
    support_client_send(core, (struct control_request){
                                  .kind = CONTROL_WHY, .job = "main/backup", .at_ms = at_ms, .local = true});
}

static const struct support_replies *read_reply(void)
{
    support_client_rows_done(core);
    const struct support_replies *got = support_client_read(core);
    assert_true(got->is_over);
    assert_int_equal(got->replies[0].kind, CONTROL_REPLY_WHY);
    return got;
}

static const struct control_why *why(int64_t at_ms)
{
    query_why(at_ms);
    support_client_rows_done(core); // the ledger has no records for this time
    return &read_reply()->replies[0].is.why;
}

static void time_without_records_is_explained_by_schedule(void **state)
{
    (void)state;
    const struct control_why *reply = why(minute(5) + 30000);
    assert_false(reply->is_due);
    assert_int_equal(reply->before_ms, minute(5));
    assert_int_equal(reply->after_ms, minute(6));
    assert_int_equal(reason_code(reply->reason), REASON_WHY_NOT_DUE);
    assert_int_equal(reason_code(why(minute(NOW + 1))->reason), REASON_WHY_IN_FUTURE);
    FORCE(job->spec.since) = FORCE(job->triggers[0].signed_since) = (uint64_t)minute(4) << 16;
    assert_int_equal(reason_code(why(minute(4))->reason), REASON_WHY_BEFORE_SCHEDULE);
    assert_int_equal(reason_code(why(minute(5))->reason), REASON_WHY_NO_RECORD);
    jobs_set_problem(job, "there is no user bob");
    assert_string_equal(why(minute(5))->reason, "there is no user bob");
}

static void newest_due_time_is_the_default(void **state)
{
    (void)state;
    support_core_advance(core, 10000);
    assert_int_equal(why(0)->due_ms, minute(NOW));
}

static void unknown_job_is_an_error(void **state)
{
    (void)state;
    support_client_send(core, (struct control_request){.kind = CONTROL_WHY, .job = "main/typo"});
    assert_int_equal(support_client_read(core)->last.exit_status, 4);
}

// --- the event log ---

static void give_entry(const struct node_id *node, const char *about, int64_t at_ms, const char *what)
{
    struct event_row row = {.kind = EVENT_ROW_LOG_ENTRY};
    row.is.log_entry = (struct event_log_entry){.stamp = (uint64_t)at_ms << 16, .node = *node, .what = what};
    snprintf(row.is.log_entry.job, sizeof row.is.log_entry.job, "%s", about);
    support_client_row(core, &row, node);
}

static void begin_query(void)
{
    struct event_row row = {.kind = EVENT_ROW_RESULT, .signer = core->self.id};
    row.is.result = (struct ledger_result){
        .occurrence = {.job = "main/backup", .incarnation = 1, .schedule_version = 1, .due_ms = minute(5)},
        .run = {{0xab}},
        .attempt = 1,
        .status = LEDGER_FAILED,
        .reason = "",
        .started_ms = minute(5) + 10,
        .ended_ms = minute(5) + 2000,
        .exit_code = 3,
        .count = 1,
        .generation = 1};
    query_why(minute(5));
    support_client_row(core, &row, &core->self.id);
    support_client_rows_done(core);
}

static void run_id_selects_among_simultaneous_runs(void **state)
{
    (void)state;
    for (uint8_t named = 1; named <= 2; named++) {
        support_client_send(core, (struct control_request){.kind = CONTROL_WHY,
                                                           .job = "main/backup",
                                                           .at_ms = minute(5),
                                                           .run = named == 1 ? "01" : "02",
                                                           .local = true});
        for (uint8_t i = 1; i <= 2; i++) {
            struct event_row row = {.kind = EVENT_ROW_RESULT, .signer = i == 1 ? core->self.id : other};
            row.is.result = (struct ledger_result){.occurrence = {.job = "main/backup",
                                                                  .incarnation = 1,
                                                                  .target = row.signer,
                                                                  .due_ms = minute(5)},
                                                   .run = {{i}},
                                                   .attempt = 1,
                                                   .status = LEDGER_OK,
                                                   .reason = "",
                                                   .count = 1};
            support_client_row(core, &row, &row.signer);
        }
        support_client_rows_done(core);
        assert_int_equal(read_reply()->replies[0].is.why.run.b[0], named);
    }
}

// Asserts that the reply contains exactly these event-log entries, in this order.
static void expect_entries(const char *const *lines, size_t count)
{
    const struct support_replies *got = read_reply();
    assert_int_equal(got->replies[0].is.why.status, LEDGER_FAILED);
    assert_int_equal(got->count, 1 + count);
    for (size_t i = 0; i < count; i++)
        assert_string_equal(reason_text(got->replies[1 + i].is.log_entry.what).text, lines[i]);
}

static void entries_are_sorted_and_deduplicated(void **state)
{
    (void)state;
    static const char *const lines[] = {"took over the job", "started run ab000000", "the disk is slow",
                                        "failed: exit 3; no output", "replicas 1/2: node-100"};
    begin_query();
    give_entry(&core->self.id, "main/backup", minute(5) + 1000, "the disk is slow");
    give_entry(&other, "main/backup", minute(5) - 1000, "took over the job");
    // A duplicate entry, logged when the record was read again
    give_entry(&core->self.id, "main/backup", minute(5) + 1500, "the disk is slow");
    expect_entries(lines, COUNT_OF(lines));
}

static void node_entries_appear_only_for_involved_nodes(void **state)
{
    (void)state;
    static const char *const lines[] = {"started run ab000000", "accepts work again",
                                        "failed: exit 3; no output", "replicas 1/2: node-100"};
    const struct node_id stranger = {{9}};
    begin_query();
    give_entry(&stranger, "", minute(5) + 500, "was drained by an operator");
    give_entry(&core->self.id, "", minute(5) + 600, "accepts work again");
    expect_entries(lines, COUNT_OF(lines));
}

static void entries_of_other_due_times_are_omitted(void **state)
{
    (void)state;
    static const char *const lines[] = {"started run ab000000", "failed: exit 3; no output",
                                        "replicas 1/2: node-100"};
    struct event_row row = {.kind = EVENT_ROW_LOG_ENTRY};
    begin_query();
    row.is.log_entry = (struct event_log_entry){.job = "main/backup",
                                                .occurrence = {{1}},
                                                .stamp = (uint64_t)minute(5) << 16,
                                                .node = core->self.id,
                                                .what = "attempt 2 will follow attempt 1"};
    support_client_row(core, &row, &core->self.id);
    expect_entries(lines, COUNT_OF(lines));
}

static void the_longest_entry_that_a_peer_may_send_is_not_cut(void **state)
{
    (void)state;
    char line[LIMIT_TEXT_SIZE_MAX + 1] = "";
    while (strlen(line) < LIMIT_TEXT_SIZE_MAX)
        strcat(line, "ä");
    begin_query();
    give_entry(&other, "main/backup", minute(5), line);
    assert_int_equal(strlen(read_reply()->replies[1].is.log_entry.what), LIMIT_TEXT_SIZE_MAX);
}

static void forged_and_malformed_peer_entries_are_dropped(void **state)
{
    (void)state;
    struct buffer body = {0};
    struct message_log_entry entries[] = {
        {.job = "main/backup", .stamp = 1, .node = core->self.id, .what = "forged"},
        {.job = "backup", .stamp = 2, .node = other, .what = "no reply holds it"},
        {.job = "main/backup", .stamp = 3, .node = other, .what = "its own"}};
    support_client_send(core, (struct control_request){.kind = CONTROL_EVENT_LOG});
    message_reply_encode(&(struct message_reply){.number = core->answers.items[0]->query,
                                                 .done = true,
                                                 .log_entries = entries,
                                                 .log_entry_count = COUNT_OF(entries)},
                         &body);
    assert_true(peer_reply_received(&core->api, &other, buffer_view(&body)));
    buffer_deinit(&body);
    support_client_rows_done(core);
    const struct support_replies *got = support_client_read(core);
    assert_int_equal(got->count, 1);
    assert_string_equal(got->replies[0].is.log_entry.what, "its own");
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_core_tear_down)

static void claim_in_skipped_range_reports_the_skip(void **state)
{
    (void)state;
    const struct event_row claim = {.kind = EVENT_ROW_CLAIM,
                                    .signer = other,
                                    .is.claim = support_core_claim(core, job, minute(5), &other)};
    struct event_row range = {.kind = EVENT_ROW_SKIP, .signer = other};
    range.is.skip = (struct ledger_skip){.occurrence = claim.is.claim.occurrence,
                                         .last_due_ms = minute(6),
                                         .count = 3,
                                         .status = LEDGER_SKIPPED,
                                         .reason = "paused by ann"};
    range.is.skip.occurrence.due_ms = minute(4);
    query_why(minute(5));
    support_client_row(core, &claim, &other);
    support_client_row(core, &range, &other);
    support_client_rows_done(core);
    const struct control_why *reply = &read_reply()->replies[0].is.why;
    assert_int_equal(reply->status, LEDGER_SKIPPED);
    assert_string_equal(reply->reason, "paused by ann");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(time_without_records_is_explained_by_schedule),
        TEST(newest_due_time_is_the_default),
        TEST(unknown_job_is_an_error),
        TEST(run_id_selects_among_simultaneous_runs),
        TEST(entries_are_sorted_and_deduplicated),
        TEST(node_entries_appear_only_for_involved_nodes),
        TEST(entries_of_other_due_times_are_omitted),
        TEST(the_longest_entry_that_a_peer_may_send_is_not_cut),
        TEST(forged_and_malformed_peer_entries_are_dropped),
        TEST(claim_in_skipped_range_reports_the_skip),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
