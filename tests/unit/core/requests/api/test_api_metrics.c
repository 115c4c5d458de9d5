// test_api_metrics.c - tests collecting metrics from peers that are outdated, slow or malicious.
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/requests/api/peer_reply.h"
#include "proto/peer/message.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_client.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static struct support_core *const core = &support_core_fixture;
static struct node_id other;

static void query_metrics(void)
{
    const struct definition definition = support_definition("backup");
    other = support_core_add_executor(core, SUPPORT_NODE + 1, 1);
    FORCE(support_core_job(core, &definition)->health) = base_copy(
        &(struct job_health){.metrics_queried = true, .metrics_read = true}, sizeof(struct job_health));
    support_client_send(core, (struct control_request){.kind = CONTROL_METRICS});
    (void)timer_queue_run(&core->self.timers, core->self.now_ms);
}

// Sends a page with one job. The page is the last one if it has a `meter`.
static void send_page(struct message_health job, const struct control_reply *metrics)
{
    struct buffer encoded = {0}, body = {0};
    struct message_reply reply = {
        .number = core->answers.items[0]->query, .done = true, .metrics.jobs = {&job, 1}};
    if (metrics)
        control_reply_encode(metrics, &encoded);
    else
        memcpy(reply.metrics.last_job, job.job, sizeof job.job);
    reply.metrics.metrics = buffer_view(&encoded);
    message_reply_encode(&reply, &body);
    assert_true(peer_reply_received(&core->api, &other, buffer_view(&body)));
    buffer_deinit(&encoded);
    buffer_deinit(&body);
    (void)timer_queue_run(&core->self.timers, core->self.now_ms);
}

// Lets the local store query time out, then returns the complete reply.
static const struct support_replies *read_reply(void)
{
    support_core_advance(core, NODE_METRICS_SPACE_LATE_MS);
    for (int i = 0; i < 3; i++)
        (void)timer_queue_run(&core->self.timers, core->self.now_ms);
    const struct support_replies *got = support_client_read(core);
    assert_true(got->is_over && got->count == 3 && got->last.exit_status == 0);
    return got;
}

static void unsupported_query_marks_node_unanswered(void **state)
{
    (void)state;
    struct buffer body = {0};
    query_metrics();
    message_unsupported_encode(MESSAGE_QUERY_METRICS,
                               support_core_last_sent(core, &other, MESSAGE_QUERY_METRICS), &body);
    assert_true(peer_reply_unsupported(&core->api, &other, buffer_view(&body)));
    buffer_deinit(&body);
    const struct support_replies *got = read_reply();
    assert_true(got->replies[0].is.metrics.answered && !got->replies[1].is.metrics.answered);
    assert_int_equal(got->replies[1].is.metrics.state, CONTROL_ALIVE);
    assert_int_equal(got->last.unreachable_count, 1);
    assert_int_equal(core->self.rejected, 0);
}

static void node_that_repeats_a_page_is_not_queried_again(void **state)
{
    (void)state;
    const struct message_health job = {.job = "main/backup"};
    query_metrics();
    send_page(job, NULL);
    send_page(job, NULL);
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_QUERY_METRICS), 2);
    assert_int_equal(read_reply()->last.unreachable_count, 1);
}

static void slow_node_is_queried_for_node_metrics_only(void **state)
{
    (void)state;
    struct message_query asked;
    query_metrics();
    support_core_advance(core, 6000);
    send_page((struct message_health){.job = "main/a"}, NULL);
    assert_int_equal(message_query_decode(MESSAGE_QUERY_METRICS,
                                          support_core_last_sent(core, &other, MESSAGE_QUERY_METRICS),
                                          &asked),
                     0);
    assert_false(asked.wants_jobs);
    assert_true(core->answers.items[0]->unreachable_count > 0);
}

static void forged_node_name_and_future_times_are_ignored(void **state)
{
    (void)state;
    query_metrics();
    send_page((struct message_health){.job = "main/backup",
                                      .incarnation = 1,
                                      .summary.good_ms = 2 * core->self.wall_ms},
              &(struct control_reply){.kind = CONTROL_REPLY_METRICS,
                                      .is.metrics = {.node = "somebody", .waiting = 3}});
    const struct support_replies *got = read_reply();
    assert_string_equal(got->replies[0].is.metrics.node, fleet_node_name(&core->fleet, &other));
    assert_int_equal(got->replies[0].is.metrics.waiting, 3);
    assert_true(got->replies[2].is.health.is_reported && !got->replies[2].is.health.last_success_ms);
}

static void every_outcome_has_a_counter_whatever_its_reason(void **state)
{
    (void)state;
    struct metrics metrics = {0};
    for (int status = LEDGER_DENIED; status <= LEDGER_OK; status++) {
        size_t at = metrics_reason_index((enum ledger_status)status, "of-a-later-build");
        assert_true(at < METRICS_REASON_COUNT && (int)metrics_reasons[at].outcome == status);
        assert_ptr_equal(metrics_outcome(&metrics, (enum ledger_status)status, ""), &metrics.outcomes[at]);
    }
    assert_ptr_equal(metrics_outcome(&metrics, LEDGER_SKIPPED,
                                     reason_make(REASON_PAUSED, "ann", 0, "busy: blackout", 0).packed),
                     &metrics.outcomes[metrics_reason_index(LEDGER_SKIPPED, "paused")]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(unsupported_query_marks_node_unanswered),
        SUPPORT_CORE_TEST(node_that_repeats_a_page_is_not_queried_again),
        SUPPORT_CORE_TEST(slow_node_is_queried_for_node_metrics_only),
        SUPPORT_CORE_TEST(forged_node_name_and_future_times_are_ignored),
        cmocka_unit_test(every_outcome_has_a_counter_whatever_its_reason),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
