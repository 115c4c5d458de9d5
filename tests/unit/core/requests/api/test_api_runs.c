// test_api_runs.c - tests run history queries and waiting for a manual run to finish.
#include "node/core/event.h"
#include "node/ledger/occurrence_id.h"
#include "tests/unit/support/support_client.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

enum { OTHER = SUPPORT_NODE + 1, NOW = 60 }; // minutes after SUPPORT_WALL_MS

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

static struct ledger_occurrence at_minute(int64_t minute)
{
    return (struct ledger_occurrence){.job = "main/backup",
                                      .incarnation = 1,
                                      .schedule_version = 1,
                                      .due_ms = SUPPORT_WALL_MS + minute * MINUTE_MS};
}

static struct event_row ended(const struct ledger_occurrence *of, uint32_t attempt, enum ledger_status status)
{
    struct event_row row = {.kind = EVENT_ROW_RESULT, .signer = core->self.id};
    row.is.result = (struct ledger_result){.occurrence = *of,
                                           .run = {{(uint8_t)attempt, 1}},
                                           .attempt = attempt,
                                           .status = status,
                                           .reason = "",
                                           .started_ms = of->due_ms ? of->due_ms : core->self.wall_ms,
                                           .ended_ms = of->due_ms ? of->due_ms : core->self.wall_ms,
                                           .count = 1,
                                           .generation = 1};
    return row;
}

static struct event_row claimed(const struct ledger_occurrence *of, uint32_t attempt)
{
    struct event_row row = {.kind = EVENT_ROW_CLAIM, .signer = other};
    row.is.claim = (struct ledger_claim){.occurrence = *of,
                                         .run = {{(uint8_t)attempt, 2}},
                                         .executor = other,
                                         .executor_generation = 1,
                                         .attempt = attempt,
                                         .epoch = {1, other},
                                         .count = 1,
                                         .at_ms = of->due_ms ? of->due_ms : core->self.wall_ms};
    return row;
}

static void give_row(struct event_row row)
{
    support_client_row(core, &row, &row.signer);
}

static void give_result(int64_t minute, enum ledger_status status)
{
    const struct ledger_occurrence of = at_minute(minute);
    give_row(ended(&of, 1, status));
}

static void query_runs(struct control_request request)
{
    request.kind = CONTROL_RUNS;
    request.job = "main/backup";
    request.local = true;
    support_client_send(core, request);
}

// Finishes the query and asserts that the reply lists exactly these due times, in this order.
static const struct support_replies *expect_runs(const int64_t *minutes, size_t count)
{
    support_client_rows_done(core);
    const struct support_replies *got = support_client_read(core);
    assert_true(got->is_over);
    assert_int_equal(got->count, count);
    for (size_t i = 0; i < count; i++)
        assert_int_equal(got->replies[i].is.run.due_ms, at_minute(minutes[i]).due_ms);
    return got;
}

static void runs_are_newest_first_without_future_claims(void **state)
{
    (void)state;
    query_runs((struct control_request){.limit = 2});
    give_result(1, LEDGER_OK);
    give_result(3, LEDGER_FAILED);
    give_result(2, LEDGER_OK);
    const struct ledger_occurrence ahead = at_minute(NOW + 1);
    give_row(claimed(&ahead, 1));
    const struct support_replies *got = expect_runs((const int64_t[]){3, 2}, 2);
    assert_int_equal(got->replies[0].is.run.status, LEDGER_FAILED);
    assert_string_equal(got->replies[0].is.run.node, "node-100");
}

static void failed_filter_omits_ok_and_open_runs(void **state)
{
    (void)state;
    const struct ledger_occurrence open = at_minute(NOW - 1);
    query_runs((struct control_request){.failed = true});
    give_result(1, LEDGER_OK);
    give_result(2, LEDGER_TIMEOUT);
    give_row(claimed(&open, 1));
    (void)expect_runs((const int64_t[]){2}, 1);
}

static void duplicate_run_refers_to_the_original(void **state)
{
    (void)state;
    const struct ledger_occurrence twice = at_minute(5), retried = at_minute(6);
    struct event_row duplicate = ended(&twice, 1, LEDGER_OK);
    duplicate.signer = other;
    duplicate.is.result.run.b[1]++;
    query_runs((struct control_request){.duplicates = true});
    give_row(ended(&twice, 1, LEDGER_OK));
    give_row(duplicate);
    give_row(ended(&retried, 1, LEDGER_FAILED)); // a retry after a failure is not a duplicate
    give_row(ended(&retried, 2, LEDGER_OK));
    const struct support_replies *got = expect_runs((const int64_t[]){5, 5}, 2);
    assert_false(got->replies[0].is.run.is_duplicate);
    assert_true(got->replies[1].is.run.is_duplicate);
    assert_memory_equal(&got->replies[1].is.run.duplicate_of, &got->replies[0].is.run.run,
                        sizeof(struct run_id));
}

static void claim_of_expelled_node_becomes_lost(void **state)
{
    (void)state;
    const struct ledger_occurrence of = at_minute(NOW);
    support_core_expel(core, OTHER);
    query_runs((struct control_request){0});
    give_row(claimed(&of, 1));
    const struct support_replies *got = expect_runs((const int64_t[]){NOW}, 1);
    // The next owner may still recover the run
    assert_int_equal(got->replies[0].is.run.status, LEDGER_OPEN);
    support_core_advance(core, MINUTE_MS + 1);
    query_runs((struct control_request){0});
    give_row(claimed(&of, 1));
    got = expect_runs((const int64_t[]){NOW}, 1);
    assert_int_equal(got->replies[0].is.run.status, LEDGER_LOST);
}

static struct ledger_occurrence shard_of(struct ledger_occurrence parent, uint16_t number)
{
    parent.target = spread_target((struct spread_task){number, 2});
    return parent;
}

static void give_shards(int64_t minute, enum ledger_status second)
{
    const struct ledger_occurrence parent = at_minute(minute), one = shard_of(parent, 1),
                                   two = shard_of(parent, 2);
    give_row(ended(&two, 1, second));
    give_row(ended(&parent, 1, second));
    give_row(ended(&one, 1, LEDGER_OK));
}

static void tasks_follow_their_run_and_ignore_the_limit(void **state)
{
    (void)state;
    query_runs((struct control_request){.limit = 2});
    for (int64_t minute = 1; minute <= 3; minute++)
        give_shards(minute, LEDGER_OK);
    const struct support_replies *got = expect_runs((const int64_t[]){3, 3, 3, 2, 2, 2}, 6);
    assert_int_equal(got->replies[0].is.run.task_count, 2);
    assert_string_equal(got->replies[0].is.run.node, "");
    assert_true(got->replies[2].is.run.is_task);
    assert_string_equal(got->replies[2].is.run.task_text, "task 2/2");
    query_runs((struct control_request){.failed = true});
    give_shards(1, LEDGER_FAILED);
    give_shards(2, LEDGER_OK);
    assert_int_equal(expect_runs((const int64_t[]){1, 1}, 2)->replies[1].is.run.task_number, 2);
    query_runs((struct control_request){.duplicates = true});
    give_shards(1, LEDGER_OK);
    (void)expect_runs(NULL, 0);
}

static void dispatched_claim_is_not_a_separate_run(void **state)
{
    (void)state;
    const struct ledger_occurrence of = at_minute(NOW);
    struct event_row handed = claimed(&of, 1);
    handed.is.claim.executor = core->self.id;
    handed.is.claim.run.b[1]--; // between two open claims, the higher run id would otherwise win
    query_runs((struct control_request){0});
    give_row(claimed(&of, 1));
    give_row(handed);
    const struct control_run *row = &expect_runs((const int64_t[]){NOW}, 1)->replies[0].is.run;
    assert_string_equal(row->node, "node-100");
    assert_string_not_equal(row->owner, row->node);
}

static void unknown_job_has_no_runs(void **state)
{
    (void)state;
    support_client_send(core, (struct control_request){.kind = CONTROL_RUNS, .job = "main/typo"});
    assert_int_equal(support_client_read(core)->last.exit_status, 4);
    assert_int_equal(core->answers.count, 0);
}

// --- waiting for a manual run ---

static struct ledger_occurrence wait_for_manual_run(void)
{
    struct support_record run_request =
        support_run_request(&core->keys, &core->keys.alice, "backup", NOW * MINUTE_MS);
    struct ledger_occurrence of = {.job = "main/backup",
                                   .incarnation = 1,
                                   .trigger = OCCURRENCE_RUN_REQUEST,
                                   .cause = run_request.id.hash};
    char id[2 * HASH_SIZE + 1];
    hex_encode(run_request.id.hash.b, HASH_SIZE, id);
    support_core_add_record(core, run_request);
    support_client_send(core, (struct control_request){.kind = CONTROL_WAIT, .run = id, .local = true});
    return of;
}

static void poll_again(void)
{
    support_core_advance(core, (int64_t)(timer_expiry_ms(&core->self.timers, &core->answers.items[0]->timer) -
                                         core->self.now_ms));
    (void)timer_queue_run(&core->self.timers, core->self.now_ms);
}

static void wait_returns_the_final_attempt(void **state)
{
    (void)state;
    const struct ledger_occurrence of = wait_for_manual_run();
    support_client_rows_done(core); // no node has claimed the run yet
    poll_again();
    give_row(ended(&of, 1, LEDGER_FAILED));
    give_row(claimed(&of, 2)); // a retry
    support_client_rows_done(core);
    assert_false(support_client_read(core)->is_over);
    poll_again();
    give_row(ended(&of, 1, LEDGER_FAILED));
    give_row(ended(&of, 2, LEDGER_OK));
    support_client_rows_done(core);
    const struct support_replies *got = support_client_read(core);
    assert_int_equal(got->last.exit_status, 0);
    assert_int_equal(got->replies[0].is.run.attempt, 2);
    assert_int_equal(core->answers.count, 0);
}

static void wait_for_fanout_returns_the_overall_result(void **state)
{
    (void)state;
    const struct ledger_occurrence parent = wait_for_manual_run(), part = shard_of(parent, 1);
    struct event_row first = claimed(&parent, 1), stopped = ended(&parent, 1, LEDGER_FAILED);
    stopped.is.result.run = first.is.claim.run;
    support_core_advance(core, 100);
    const struct event_row failed = ended(&part, 1, LEDGER_FAILED);
    give_row(first);
    give_row(failed);
    support_client_rows_done(core);
    assert_false(support_client_read(core)->is_over);
    poll_again();
    give_row(first);
    give_row(failed);
    give_row(stopped);
    give_row(claimed(&parent, 2)); // claim for the attempt that follows a resume
    support_client_rows_done(core);
    const struct support_replies *got = support_client_read(core);
    assert_true(got->is_over && got->last.exit_status == 1 && got->count == 2);
    assert_int_equal(got->replies[0].is.run.task_count, 1);
}

static void wait_ends_when_unclaimed_request_expires(void **state)
{
    (void)state;
    (void)wait_for_manual_run();
    support_core_advance(core, 10 * MINUTE_MS + 15000);
    support_client_rows_done(core);
    assert_false(support_client_read(core)->is_over);
    poll_again();
    support_client_rows_done(core);
    const struct support_replies *got = support_client_read(core);
    assert_int_equal(got->last.exit_status, 1);
    assert_non_null(strstr(got->last.text, "no node started the run"));
}

static void malformed_request_id_is_refused(void **state)
{
    (void)state;
    support_client_send(core, (struct control_request){.kind = CONTROL_WAIT, .run = "12ab"});
    assert_int_equal(support_client_read(core)->last.exit_status, 2);
    assert_int_equal(core->answers.count, 0);
}

// --- paging through a time window ---

static const struct support_replies *page(const int64_t *minutes, size_t count, int64_t next_minute)
{
    const struct support_replies *got = expect_runs(minutes, count);
    assert_int_equal(got->last.next_ms, next_minute ? at_minute(next_minute).due_ms : 0);
    return got;
}

// The other node's page ended at minute 7, so that node may still hold minute 6.
static void page_ends_where_a_node_may_have_truncated(void **state)
{
    (void)state;
    query_runs((struct control_request){.until_ms = at_minute(10).due_ms, .limit = 2});
    for (int64_t minute = 7; minute <= 11; minute++) {
        const struct ledger_occurrence of = at_minute(minute);
        if (minute != 10)
            give_row(claimed(&of, 1));
    }
    give_result(9, LEDGER_OK);
    give_result(5, LEDGER_OK);
    assert_int_equal(page((const int64_t[]){9, 8}, 2, 7)->replies[0].is.run.status, LEDGER_OK);
    query_runs((struct control_request){
        .since_ms = at_minute(6).due_ms, .until_ms = at_minute(7).due_ms, .limit = 2});
    give_result(7, LEDGER_OK);
    give_result(5, LEDGER_OK);
    (void)page((const int64_t[]){7}, 1, 0);
}

static void delayed_manual_run_is_paged_by_claim_time(void **state)
{
    (void)state;
    const struct ledger_occurrence run_request = {
        .job = "main/backup", .incarnation = 1, .trigger = OCCURRENCE_RUN_REQUEST, .cause = {{1}}};
    struct event_row claim = claimed(&run_request, 1), result = ended(&run_request, 1, LEDGER_OK);
    claim.is.claim.at_ms = at_minute(2).due_ms;
    result.is.result.run = claim.is.claim.run;
    result.is.result.started_ms = result.is.result.ended_ms = at_minute(9).due_ms;
    query_runs((struct control_request){.until_ms = at_minute(10).due_ms, .limit = 2});
    give_row(result);
    give_result(8, LEDGER_OK);
    give_result(7, LEDGER_OK);
    give_row(claim);
    (void)page((const int64_t[]){8}, 1, 7);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_core_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(runs_are_newest_first_without_future_claims),
        TEST(failed_filter_omits_ok_and_open_runs),
        TEST(duplicate_run_refers_to_the_original),
        TEST(claim_of_expelled_node_becomes_lost),
        TEST(tasks_follow_their_run_and_ignore_the_limit),
        TEST(dispatched_claim_is_not_a_separate_run),
        TEST(wait_for_fanout_returns_the_overall_result),
        TEST(page_ends_where_a_node_may_have_truncated),
        TEST(delayed_manual_run_is_paged_by_claim_time),
        TEST(unknown_job_has_no_runs),
        TEST(wait_returns_the_final_attempt),
        TEST(wait_ends_when_unclaimed_request_expires),
        TEST(malformed_request_id_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
