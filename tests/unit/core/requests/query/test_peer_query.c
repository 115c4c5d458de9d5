// test_peer_query.c - tests history queries between nodes: which nodes are queried, their replies, and
// unreachable nodes.
#include "node/core/jobs/job/job_outcomes.h"
#include "node/core/requests/api/api.h"
#include "node/core/requests/api/peer_reply.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/query/peer_query.h"
#include "proto/base/arena.h"
#include "tests/unit/support/support_client.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1, CLIENT = 7 };

static struct support_core *const core = &support_core_fixture;
static struct node_id other;

static int set_up(void **state)
{
    const struct definition definition = support_definition("backup");
    support_core_set_up(state);
    other = support_core_add_peer(core, OTHER, NULL);
    (void)support_core_job(core, &definition);
    support_core_drain(core);
    return 0;
}

// --- queries from a local client ---

static uint64_t ask_for_runs(void)
{
    const struct control_request request = {.kind = CONTROL_RUNS, .job = "main/backup", .run = ""};
    api_request(&core->api, CLIENT, &request);
    return core->answers.count ? core->answers.items[0]->query : 0;
}

static void quick_query_goes_only_to_replicas(void **state)
{
    (void)state;
    const struct control_request request = {
        .kind = CONTROL_RUNS, .job = "main/backup", .run = "", .replicas = true};
    for (uint8_t i = 1; i < 6; i++)
        (void)support_core_add_peer(core, OTHER + i, NULL);
    api_request(&core->api, CLIENT, &request);
    size_t count = core->answers.peer_count;
    assert_in_range(count, OWNER_REPLICA_COUNT - 1, OWNER_REPLICA_COUNT);
    (void)ask_for_runs();
    assert_int_equal(core->answers.peer_count, count + 6);
}

// Delivers a reply from the other node with a result for the due time `second` seconds after SUPPORT_WALL_MS.
static void peer_replies(uint64_t query, int64_t second, bool is_done)
{
    const struct envelope_signer signer = support_signer(&core->self.fleet, OTHER);
    const struct ledger_result result = {.occurrence = {.job = "main/backup",
                                                        .incarnation = 1,
                                                        .schedule_version = 1,
                                                        .due_ms = SUPPORT_WALL_MS + second * 1000},
                                         .run = {{(uint8_t)second}},
                                         .attempt = 1,
                                         .status = LEDGER_OK,
                                         .reason = "",
                                         .started_ms = SUPPORT_WALL_MS + second * 1000,
                                         .ended_ms = SUPPORT_WALL_MS + second * 1000,
                                         .count = 1,
                                         .generation = 1};
    struct buffer body = {0}, envelope = {0}, message = {0};
    ledger_results_encode(&result, 1, &body);
    envelope_sign(&signer, ENVELOPE_RESULT, buffer_view(&body), &envelope);
    struct bytes item = buffer_view(&envelope);
    const struct message_reply reply = {.number = query, .envelopes = {&item, 1}, .done = is_done};
    message_reply_encode(&reply, &message);
    assert_true(peer_reply_received(&core->api, &other, buffer_view(&message)));
    buffer_deinit(&message);
    buffer_deinit(&envelope);
    buffer_deinit(&body);
}

struct summary {
    size_t runs;
    uint32_t exit_status;
    char missing[NAME_SIZE];
};

static struct summary read_replies(void)
{
    struct summary got = {.exit_status = UINT32_MAX};
    const struct effect *effect;
    while ((effect = support_core_next(core, EFFECT_REPLY))) {
        struct control_reply reply;
        struct arena arena = {0};
        assert_int_equal(control_reply_decode(effect->is.reply.message, &arena, &reply), 0);
        got.runs += reply.kind == CONTROL_REPLY_RUN;
        if (reply.last)
            got.exit_status = reply.exit_status;
        if (reply.unreachable_count)
            snprintf(got.missing, sizeof got.missing, "%s", reply.unreachable[0]);
        arena_deinit(&arena);
    }
    return got;
}

static void answer_merges_replies_of_all_nodes(void **state)
{
    (void)state;
    support_core_advance(core, 60000);
    const uint64_t query = ask_for_runs();
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_QUERY_RUNS), 1);
    disk_read_on_done(&core->self, query, false, false);
    assert_int_equal(read_replies().exit_status, UINT32_MAX); // the other node has not replied yet
    peer_replies(query, 1, false);
    peer_replies(query, 1, false); // a duplicate is ignored
    peer_replies(query, 2, true);
    const struct summary got = read_replies();
    assert_int_equal(got.runs, 2);
    assert_int_equal(got.exit_status, 0);
}

static void node_that_times_out_is_reported(void **state)
{
    (void)state;
    const uint64_t query = ask_for_runs();
    disk_read_on_done(&core->self, query, false, false);
    support_core_advance(core, QUERY_TIMEOUT_MS - 1);
    (void)timer_queue_run(&core->self.timers, core->self.now_ms);
    assert_int_equal(core->answers.count, 1);
    support_core_advance(core, 1);
    (void)timer_queue_run(&core->self.timers, core->self.now_ms);
    const struct summary got = read_replies();
    assert_int_equal(got.exit_status, 5);
    assert_string_equal(got.missing, "node-101");
    peer_replies(query, 1, true); // a late reply is ignored
}

static void query_is_repeated_a_few_times_if_its_link_breaks(void **state)
{
    (void)state;
    disk_read_on_done(&core->self, ask_for_runs(), false, false);
    for (size_t i = 0; i <= QUERY_RESEND_COUNT_MAX; i++) {
        assert_int_equal(core->answers.count, 1);
        peer_reply_disconnected(&core->api, &other);
        (void)timer_queue_run(&core->self.timers, core->self.now_ms);
    }
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_QUERY_RUNS), 1 + QUERY_RESEND_COUNT_MAX);
    assert_string_equal(read_replies().missing, "node-101");
}

static void receive_unsupported(enum message_type type, struct bytes rejected)
{
    struct buffer body = {0};
    message_unsupported_encode((uint8_t)type, rejected, &body);
    assert_true(peer_reply_unsupported(&core->api, &other, buffer_view(&body)));
    buffer_deinit(&body);
}

static void an_unsupported_query_ends_at_once_as_incomplete(void **state)
{
    (void)state;
    disk_read_on_done(&core->self, ask_for_runs(), false, false);
    const struct bytes query = support_core_last_sent(core, &other, MESSAGE_QUERY_RUNS);
    receive_unsupported(MESSAGE_QUERY_QUEUE, query);
    receive_unsupported(MESSAGE_QUERY_RUNS, bytes_of_text("another query"));
    assert_int_equal(core->answers.count, 1);
    receive_unsupported(MESSAGE_QUERY_RUNS, query);
    const struct summary got = read_replies();
    assert_int_equal(got.exit_status, 5);
    assert_string_equal(got.missing, "node-101");
}

static void unknown_job_has_no_history(void **state)
{
    (void)state;
    const struct control_request request = {.kind = CONTROL_RUNS, .job = "main/typo", .run = ""};
    api_request(&core->api, CLIENT, &request);
    assert_int_equal(read_replies().exit_status, 4);
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_QUERY_RUNS), 0);
}

// --- queries from another node ---

static void receive_query_for(enum message_type type, const char *job)
{
    struct message_query query = {.type = type, .number = 5, .limit = 10};
    struct buffer body = {0};
    strcpy(query.job, job);
    message_query_encode(&query, &body);
    assert_true(peer_query_received(&core->ingest, &other, type, buffer_view(&body)));
    buffer_deinit(&body);
}

static void receive_query(enum message_type type)
{
    receive_query_for(type, "main/backup");
}

static struct message_reply last_reply(struct arena *arena)
{
    struct message_reply reply;
    const struct bytes body = support_core_last_sent(core, &other, MESSAGE_REPLY);
    assert_int_equal(message_reply_decode(body, arena, &reply), 0);
    assert_int_equal(reply.number, 5);
    return reply;
}

static void record_with_many_rows_is_sent_once(void **state)
{
    (void)state;
    struct arena arena = {0};
    receive_query(MESSAGE_QUERY_RUNS);
    const uint64_t query = support_core_next(core, EFFECT_QUERY)->is.query.query;
    struct event_row row = {.kind = EVENT_ROW_CLAIM, .record = {{1}}, .envelope = bytes_of_text("one")};
    disk_read_on_row(&core->self, query, &row);
    row.index = 1;
    disk_read_on_row(&core->self, query, &row);
    row.record.b[0] = 2;
    disk_read_on_row(&core->self, query, &row);
    disk_read_on_done(&core->self, query, false, false);
    // One message with the rows and one that ends the reply
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_REPLY), 2);
    assert_true(last_reply(&arena).done);
    arena_deinit(&arena);
    struct message_reply rows;
    const struct bytes first = support_core_sent(core, &other, MESSAGE_REPLY, 0);
    assert_int_equal(message_reply_decode(first, &arena, &rows), 0);
    assert_int_equal(rows.envelopes.count, 2);
    arena_deinit(&arena);
    disk_read_on_row(&core->self, query, &row); // the query has finished
    assert_int_equal(core->ingest.query_count, 0);
}

static void long_reply_waits_for_the_link_to_drain(void **state)
{
    (void)state;
    static const uint8_t filling[40000];
    receive_query(MESSAGE_QUERY_RUNS);
    const uint64_t query = support_core_next(core, EFFECT_QUERY)->is.query.query;
    struct link *link = links_add(&core->net, 2, false);
    links_set_open(&core->net, link, &other);
    link->unread_size = (size_t)3 * LINKS_FLOOD_BYTES;
    for (uint8_t i = 0; i < 3; i++)
        disk_read_on_row(&core->self, query,
                         &(struct event_row){.kind = EVENT_ROW_RESULT,
                                             .record = {{i}},
                                             .envelope = bytes_of(filling, sizeof filling)});
    disk_read_on_done(&core->self, query, false, false);
    links_flush_replies(&core->net, link);
    assert_true(link->replies.size > 3 * sizeof filling);
    links_drained(&core->net, link->id);
    links_flush_replies(&core->net, link);
    assert_int_equal(link->replies.size, 0);
}

static void only_the_owner_and_replicas_report_a_failure(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct job *job = jobs_find(&core->jobs, "main/backup");
    outcomes_add(job, LEDGER_FAILED, SUPPORT_WALL_MS, "");
    receive_query(MESSAGE_QUERY_STATUS);
    const struct message_reply reply = last_reply(&arena);
    assert_int_equal(reply.latest_count, 1);
    assert_int_equal(reply.latest[0].summary.status, LEDGER_FAILED);
    arena_deinit(&arena);
    FORCE(job->ownership.role) = OWNER_STATE_NONE;
    receive_query(MESSAGE_QUERY_STATUS);
    assert_int_equal(last_reply(&arena).latest_count, 1);
    arena_deinit(&arena);
    FORCE(job->ownership.promised.number) = 0; // not a replica either
    receive_query(MESSAGE_QUERY_STATUS);
    assert_int_equal(last_reply(&arena).latest_count, 0);
    arena_deinit(&arena);
}

static void an_owner_that_lacks_a_feature_is_named_on_a_node_that_has_it(void **state)
{
    (void)state;
    static const char *const needs[] = {"teleport"};
    struct definition definition = support_definition("newer");
    struct arena arena = {0};
    definition.needs = needs;
    definition.need_count = 1;
    FORCE(support_core_job(core, &definition)->spec.is_denied) = true;
    receive_query_for(MESSAGE_QUERY_STATUS, "main/newer");
    struct message_reply reply;
    assert_int_equal(message_reply_decode(support_core_sent(core, &other, MESSAGE_REPLY, 0), &arena, &reply),
                     0);
    assert_int_equal(reply.latest_count, 1);
    assert_non_null(strstr(reply.latest[0].problem, "teleport"));
    assert_non_null(strstr(reply.latest[0].problem, fleet_node_name(&core->fleet, &core->self.id)));

    // The requester's side: the same report arrives for a job that this node could run.
    struct job *job = jobs_find(&core->jobs, "main/backup");
    FORCE(job->ownership.role) = OWNER_STATE_NONE;
    strcpy(reply.latest[0].job, job->name);
    support_client_send(core, (struct control_request){.kind = CONTROL_JOBS});
    api_latest(&core->api, core->answers.items[0]->query, &reply.latest[0]);
    assert_string_equal(api_job_state(&core->api, job, 1).health.problem.packed, reply.latest[0].problem);
    arena_deinit(&arena);
}

static void concurrent_queries_per_node_are_limited(void **state)
{
    (void)state;
    for (int i = 0; i < PEER_QUERY_OF_NODE_MAX; i++) {
        assert_false(peer_query_is_busy(&core->ingest, &other));
        receive_query(MESSAGE_QUERY_RUNS);
    }
    assert_true(peer_query_is_busy(&core->ingest, &other));
    assert_false(peer_query_is_busy(&core->ingest, &core->self.id));
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_core_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(quick_query_goes_only_to_replicas),
        TEST(answer_merges_replies_of_all_nodes),
        TEST(node_that_times_out_is_reported),
        TEST(query_is_repeated_a_few_times_if_its_link_breaks),
        TEST(unknown_job_has_no_history),
        TEST(record_with_many_rows_is_sent_once),
        TEST(long_reply_waits_for_the_link_to_drain),
        TEST(only_the_owner_and_replicas_report_a_failure),
        TEST(concurrent_queries_per_node_are_limited),
        TEST(an_owner_that_lacks_a_feature_is_named_on_a_node_that_has_it),
        TEST(an_unsupported_query_ends_at_once_as_incomplete),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
