// test_takeover.c - tests the takeover protocol: which nodes are asked, what they promise, and when the
// takeover completes.
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/scheduling/ownership/takeover.h"
#include "node/core/scheduling/scheduler/launch_request.h"
#include "proto/base/arena.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;
static struct node_id other;
static struct job *job;

static int set_up(void **state)
{
    const struct definition definition = support_definition("backup");
    support_core_set_up(state);
    other = support_core_add_peer(core, OTHER, NULL);
    job = support_core_job(core, &definition);
    support_core_drain(core);
    return 0;
}

// --- the node that takes over ---

static void start_takeover(void)
{
    FORCE(job->ownership.role) = OWNER_STATE_NONE;
    FORCE(job->ownership.promised) = (struct ledger_epoch){7, other};
    takeover_start(&core->takeovers, job);
    takeover_flush(&core->takeovers);
}

static struct message_promise_job promise(void)
{
    return (struct message_promise_job){.job = "main/backup",
                                        .incarnation = 1,
                                        .request_epoch = 8,
                                        .epoch_number = 8,
                                        .epoch_node = core->self.id,
                                        .previous_owner = other};
}

static void receive_reply(const struct node_id *from, const struct message_promise_job *taken)
{
    struct buffer body = {0};
    message_promise_encode(taken, 1, &body);
    assert_true(takeover_on_reply(&core->takeovers, from, buffer_view(&body)));
    buffer_deinit(&body);
}

static void replicas_are_asked_before_ownership_begins(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct message_takeover asked;
    start_takeover();
    assert_int_equal(job->ownership.role, OWNER_STATE_TAKING);
    assert_string_equal(support_core_next(core, EFFECT_STORE)->is.write.key, "epoch/main/backup");
    assert_int_equal(
        message_takeover_decode(support_core_last_sent(core, &other, MESSAGE_TAKEOVER), &arena, &asked), 0);
    assert_int_equal(asked.count, 1);
    assert_int_equal(asked.jobs[0].epoch_number, 8); // higher than any epoch that this node has seen
    assert_int_equal(asked.jobs[0].decided_ms, job->triggers[0].cursor.decided_ms);
    arena_deinit(&arena);
    const struct message_promise_job answer = promise();
    receive_reply(&other, &answer);
    assert_int_equal(job->ownership.role, OWNER_STATE_OWNER);
    assert_int_equal(job->ownership.epoch.number, 8);
}

static void takeover_waits_until_a_silent_peer_is_gone(void **state)
{
    (void)state;
    start_takeover();
    for (int i = 0; i < 10; i++) {
        support_core_advance(core, TAKEOVER_RESEND_MS);
        takeover_maintain(&core->takeovers, job);
        takeover_flush(&core->takeovers);
        assert_int_equal(job->ownership.role, OWNER_STATE_TAKING);
    }
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_TAKEOVER), 11);
    support_core_lose(core, &other);
    takeover_check(&core->takeovers, job);
    assert_int_equal(job->ownership.role, OWNER_STATE_OWNER);
}

static void tick(unsigned seconds)
{
    for (unsigned i = 0; i < seconds; i++) {
        support_core_advance(core, TAKEOVER_RESEND_MS);
        takeover_maintain(&core->takeovers, job);
        takeover_flush(&core->takeovers);
    }
}

static void overdue_peer_is_given_up_but_still_asked(void **state)
{
    (void)state;
    start_takeover();
    tick(TAKEOVER_WAIT_MS / 1000 - 1);
    assert_int_equal(job->ownership.role, OWNER_STATE_TAKING);
    tick(1);
    assert_int_equal(job->ownership.role, OWNER_STATE_OWNER);
    assert_true(jobs_awaits_reply(job, &other));
    const size_t sent = support_core_count_sent(core, &other, MESSAGE_TAKEOVER);
    tick(9);
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_TAKEOVER), sent + 3);
    const struct message_promise_job answer = promise();
    receive_reply(&other, &answer);
    assert_false(jobs_awaits_reply(job, &other));
    assert_true(job->ownership.role == OWNER_STATE_OWNER && job->ownership.epoch.number == 8);
}

static void owner_that_keeps_the_job_is_never_overdue(void **state)
{
    (void)state;
    struct message_promise_job answer = promise();
    answer.epoch_number = 7;
    answer.epoch_node = other;
    start_takeover();
    for (int i = 0; i < 2 * TAKEOVER_SILENT_TRIES; i++) {
        tick(1);
        receive_reply(&other, &answer);
    }
    assert_int_equal(job->ownership.role, OWNER_STATE_TAKING);
}

static void reply_to_another_takeover_is_ignored(void **state)
{
    (void)state;
    struct message_promise_job answers[3] = {promise(), promise(), promise()};
    const struct node_id stranger = {{1}};
    start_takeover();
    answers[0].request_epoch = answers[0].epoch_number = 7;
    answers[1].incarnation = 3;
    for (size_t i = 0; i < 2; i++)
        receive_reply(&other, &answers[i]);
    receive_reply(&stranger, &answers[2]);
    assert_int_equal(job->ownership.role, OWNER_STATE_TAKING);
}

static void refused_takeover_is_retried_with_a_higher_epoch(void **state)
{
    (void)state;
    struct message_promise_job refusal = promise();
    refusal.epoch_number = 20;
    refusal.epoch_node = other;
    start_takeover();
    receive_reply(&other, &refusal);
    assert_int_equal(job->ownership.role, OWNER_STATE_NONE);
    assert_int_equal(job->ownership.promised.number, 20);
    assert_int_equal(jobs_takeover(job)->retry_ms, core->self.now_ms + 1);
}

static void epoch_increase_from_a_malicious_reply_is_bounded(void **state)
{
    (void)state;
    struct message_promise_job refusal = promise();
    refusal.epoch_number = UINT64_MAX;
    refusal.epoch_node = other;
    start_takeover();
    receive_reply(&other, &refusal);
    assert_int_equal(job->ownership.promised.number, 8 + TAKEOVER_LEAP_MAX);
}

static void previous_owner_named_in_a_reply_is_asked_too(void **state)
{
    (void)state;
    const struct node_id before = support_core_add_peer(core, OTHER + 1, NULL);
    struct message_promise_job answer = promise();
    start_takeover();
    // Remove the earlier owner, as if this node had not known of it
    for (size_t i = jobs_takeover(job)->peer_count; i-- > 0;)
        if (node_id_equal(&jobs_takeover(job)->peers[i].id, &before))
            jobs_takeover(job)->peers[i] = jobs_takeover(job)->peers[--FORCE(job->takeover->peer_count)];
    answer.previous_owner = before;
    receive_reply(&other, &answer);
    assert_int_equal(job->ownership.role, OWNER_STATE_TAKING);
    assert_non_null(jobs_find_queried(job, &before));
    answer.previous_owner = other;
    takeover_flush(&core->takeovers);
    receive_reply(&before, &answer);
    assert_int_equal(job->ownership.role, OWNER_STATE_OWNER);
}

static void reply_conveys_active_runs_and_cursors(void **state)
{
    (void)state;
    const struct ledger_claim claim = support_core_claim(core, job, SUPPORT_WALL_MS + 40000, &other);
    struct message_cursor cursor = {.schedule_version = 1, .decided_ms = SUPPORT_WALL_MS + 10 * MINUTE_MS};
    struct message_promise_job answer = promise();
    support_core_advance(core, 10 * MINUTE_MS - 1);
    start_takeover();
    answer.cursors = &cursor;
    answer.cursor_count = 1;
    answer.running = &claim.run;
    answer.running_count = 1;
    receive_reply(&other, &answer);
    assert_int_equal(job->ownership.role, OWNER_STATE_OWNER);
    assert_int_equal(job->triggers[0].cursor.decided_ms,
                     core->self.wall_ms); // the reported cursor is clamped to the local clock
    assert_true(attempts_was_running(job->attempts.items, &claim.run, &job->ownership.epoch));
    assert_int_equal(job->pending.count, 0); // the run continues on the other node
}

static void newly_learned_open_claims_cause_another_round(void **state)
{
    (void)state;
    struct message_promise_job answer = promise();
    start_takeover();
    // This claim arrives together with the reply
    (void)support_core_claim(core, job, SUPPORT_WALL_MS + 40000, &other);
    job->attempts.items[0].attempts[0].epoch.number = 7;
    receive_reply(&other, &answer);
    assert_int_equal(job->ownership.role, OWNER_STATE_TAKING);
    assert_int_equal(jobs_takeover(job)->round, 1);
    assert_int_equal(job->ownership.epoch.number, 9);
    answer.request_epoch = answer.epoch_number = 9;
    takeover_flush(&core->takeovers);
    receive_reply(&other, &answer);
    assert_int_equal(job->ownership.role, OWNER_STATE_OWNER);
}

// --- the node that is asked ---

static void receive_request(uint64_t epoch, uint64_t incarnation)
{
    const struct message_takeover_job asked = {.job = "main/backup",
                                               .incarnation = incarnation,
                                               .epoch_number = epoch,
                                               .decided_ms = SUPPORT_WALL_MS};
    struct buffer body = {0};
    message_takeover_encode(&asked, 1, &body);
    assert_true(takeover_on_request(&core->takeovers, &other, buffer_view(&body)));
    buffer_deinit(&body);
}

static struct message_promise_job answer_to(size_t number)
{
    struct arena arena = {0};
    struct message_promise taken;
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_TAKEOVER_REPLY), number);
    assert_int_equal(
        message_promise_decode(support_core_last_sent(core, &other, MESSAGE_TAKEOVER_REPLY), &arena, &taken),
        0);
    const struct message_promise_job job_taken = taken.jobs[0];
    arena_deinit(&arena);
    return job_taken;
}

// Completes all pending store queries with no rows.
static void end_queries(void)
{
    for (uint64_t query = 1, last = core->self.last_id; query <= last; query++)
        disk_read_on_done(&core->self, query, false, false);
}

static void become_durable(void)
{
    core->self.settled_ticket = core->self.outbox.ticket;
    takeover_settled(&core->takeovers);
}

static void settle(void)
{
    end_queries();
    become_durable();
}

static void a_promise_is_durable_before_it_is_given(void **state)
{
    (void)state;
    support_core_advance(core, MINUTE_MS);
    schedule_wake(&core->schedule, job);
    receive_request(2, 1);
    assert_int_equal(job->ownership.role, OWNER_STATE_NONE); // the node gives up ownership immediately
    assert_int_equal(job->pending.count, 0);
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_TAKEOVER_REPLY), 0);
    receive_request(2, 1); // a repeated request while the first is pending
    end_queries();
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_TAKEOVER_REPLY), 0);
    become_durable();
    const struct message_promise_job answer = answer_to(1);
    assert_int_equal(answer.epoch_number, 2);
    assert_memory_equal(&answer.epoch_node, &other, sizeof other);
    assert_memory_equal(&answer.previous_owner, &core->self.id, sizeof other);
}

static void reply_lists_local_runs(void **state)
{
    (void)state;
    const struct jobs_pending pending = {
        .key = schedule_key(&core->schedule, job, &job->triggers[0], SUPPORT_WALL_MS), .attempt = 1};
    support_core_launch(core, job, pending);
    receive_request(2, 1);
    settle();
    assert_int_equal(answer_to(1).running_count, 1);
}

static void a_lower_epoch_is_refused_at_once(void **state)
{
    (void)state;
    FORCE(job->ownership.promised) = (struct ledger_epoch){5, core->self.id};
    receive_request(4, 1);
    assert_int_equal(answer_to(1).epoch_number, 5);
    receive_request(5, 1); // an epoch number is promised only to the first requester, regardless of node id
    assert_int_equal(answer_to(2).epoch_number, 5);
    FORCE(job->ownership.promised.node) = (struct node_id){{0, 1}};
    receive_request(5, 1);
    assert_int_equal(answer_to(3).epoch_number, 5);
    assert_int_equal(job->ownership.role, OWNER_STATE_OWNER);
    receive_request(6 + TAKEOVER_LEAP_MAX, 1);
    assert_int_equal(answer_to(4).epoch_number, 5);
}

static void request_for_unknown_incarnation_waits_for_the_definition(void **state)
{
    (void)state;
    receive_request(1, 3);
    assert_int_equal(core->takeovers.waiting_count, 1);
    support_core_add_record(core, support_delete(&core->keys, &core->keys.alice, "backup", 2, 1000));
    struct definition definition = support_definition("backup");
    definition.incarnation = 3;
    job = support_core_job(core, &definition);
    FORCE(job->ownership.role) = OWNER_STATE_NONE;
    FORCE(job->ownership.promised) = FORCE(job->ownership.epoch) = (struct ledger_epoch){0};
    takeover_flush(&core->takeovers); // as at the end of a step
    settle();
    assert_int_equal(core->takeovers.waiting_count, 0);
    assert_int_equal(answer_to(1).epoch_number, 1);
}

// Returns the id of the first disk read for the only answer, whose reads are the latest.
static uint64_t first_read(void)
{
    return core->self.last_id - core->takeovers.answers[0]->query_count + 1;
}

static void a_job_whose_records_do_not_fit_is_not_answered(void **state)
{
    (void)state;
    static const uint8_t filling[60000];
    const struct definition definition = support_definition("report");
    struct message_takeover_job asked[] = {
        {.job = "main/report", .incarnation = 1, .epoch_number = 2, .decided_ms = SUPPORT_WALL_MS},
        {.job = "main/backup",
         .incarnation = 1,
         .epoch_number = 2,
         .decided_ms = SUPPORT_WALL_MS,
         .open_count = 1}};
    struct buffer body = {0};
    asked[1].open[0] = (struct message_range){SUPPORT_WALL_MS - MINUTE_MS, SUPPORT_WALL_MS};
    (void)support_core_job(core, &definition);
    support_core_add_record(core, support_run_request(&core->keys, &core->keys.alice, "report", 10));
    message_takeover_encode(asked, COUNT_OF(asked), &body);
    assert_true(takeover_on_request(&core->takeovers, &other, buffer_view(&body)));
    buffer_deinit(&body);
    const struct takeover_answer *answer = core->takeovers.answers[0];
    assert_true(answer->queries[0].item == 0 && answer->queries[1].item == 1);
    for (size_t i = 0; i <= TAKEOVER_ANSWER_SIZE_MAX / sizeof filling; i++) {
        struct event_row row = {.kind = EVENT_ROW_RESULT, .envelope = bytes_of(filling, sizeof filling)};
        memcpy(&row.record, &i, sizeof i);
        disk_read_on_row(&core->self, first_read() + 1, &row);
    }
    settle();
    assert_string_equal(answer_to(1).job, "main/report");
}

static void a_reply_for_many_tasks_is_sent_whole_as_the_link_drains(void **state)
{
    (void)state;
    static const uint8_t filling[60000];
    const struct message_takeover_job asked = {.job = "main/backup",
                                               .incarnation = 1,
                                               .epoch_number = 2,
                                               .decided_ms = SUPPORT_WALL_MS,
                                               .open = {{SUPPORT_WALL_MS, SUPPORT_WALL_MS}},
                                               .open_count = 1};
    CLEANUP(buffer_deinit) struct buffer body = {0};
    message_takeover_encode(&asked, 1, &body);
    assert_true(takeover_on_request(&core->takeovers, &other, buffer_view(&body)));
    const struct takeover_answer *answer = core->takeovers.answers[0];
    core->self.directory.nodes.count += 10000;
    for (uint8_t i = 0; i < 120; i++)
        disk_read_on_row(&core->self, first_read(),
                         &(struct event_row){.kind = EVENT_ROW_RESULT,
                                             .record = {{i}},
                                             .envelope = bytes_of(filling, sizeof filling)});
    core->self.directory.nodes.count -= 10000;
    struct link *link = links_add(&core->net, 2, false);
    links_set_open(&core->net, link, &other);
    link->unread_size = LINKS_FLOOD_BYTES;
    settle();
    assert_true(answer->sent_count == 35 && !answer->arrival_ms);
    links_drained(&core->net, link->id);
    takeover_settled(&core->takeovers);
    assert_true(answer->sent_count == 120 && answer->arrival_ms);
}

static void records_beyond_the_size_of_a_reply_follow_in_pages(void **state)
{
    (void)state;
    enum { RECORD_COUNT = 200 };
    static const uint8_t filling[60000];
    const struct message_takeover_job asked = {.job = "main/backup",
                                               .incarnation = 1,
                                               .epoch_number = 2,
                                               .decided_ms = SUPPORT_WALL_MS,
                                               .open = {{SUPPORT_WALL_MS, SUPPORT_WALL_MS}},
                                               .open_count = 1};
    CLEANUP(buffer_deinit) struct buffer body = {0};
    message_takeover_encode(&asked, 1, &body);
    assert_true(takeover_on_request(&core->takeovers, &other, buffer_view(&body)));
    const struct takeover_answer *answer = core->takeovers.answers[0];
    links_set_open(&core->net, links_add(&core->net, 2, false), &other);
    become_durable();
    while (!answer->arrival_ms) {
        for (unsigned i = 0; i < RECORD_COUNT; i++)
            disk_read_on_row(&core->self, first_read(),
                             &(struct event_row){.kind = i % 3 ? EVENT_ROW_RESULT : EVENT_ROW_CLAIM,
                                                 .record = {{(uint8_t)(i * 77)}},
                                                 .envelope = bytes_of(filling, sizeof filling)});
        assert_true(answer->records.count < RECORD_COUNT / 3);
        assert_int_equal(answer->unfinished, 1);
        disk_read_on_done(&core->self, first_read(), false, false);
        links_drained(&core->net, answer->link);
        takeover_settled(&core->takeovers);
    }
    assert_int_equal(answer->sent_size, RECORD_COUNT * sizeof filling);
}

static void per_node_jobs_are_never_taken_over(void **state)
{
    (void)state;
    FORCE(job->spec.is_per_node) = true;
    receive_request(2, 1);
    settle();
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_TAKEOVER_REPLY), 0);
    assert_int_equal(job->ownership.role, OWNER_STATE_OWNER);
    assert_false(takeover_on_request(&core->takeovers, &other, bytes_of_text("nonsense")));
}

static size_t count_asked(void)
{
    size_t count = 0;
    for (size_t i = 0; i < core->jobs.count; i++)
        count += jobs_takeover(core->jobs.items[i])->peer_count &&
                 jobs_takeover(core->jobs.items[i])->peers[0].sent;
    return count;
}

static void a_node_is_asked_about_more_jobs_as_it_answers(void **state)
{
    (void)state;
    char name[16];
    start_takeover();
    for (int i = 0; i < TAKEOVER_UNANSWERED_MAX + 2; i++) {
        snprintf(name, sizeof name, "job-%d", i);
        const struct definition definition = support_definition(name);
        struct job *more = support_core_job(core, &definition);
        FORCE(more->ownership.role) = OWNER_STATE_NONE;
        takeover_start(&core->takeovers, more);
    }
    takeover_flush(&core->takeovers);
    assert_int_equal(count_asked(), TAKEOVER_UNANSWERED_MAX);
    const struct message_promise_job answer = promise();
    receive_reply(&other, &answer);
    assert_int_equal(count_asked(), TAKEOVER_UNANSWERED_MAX - 1);
    support_core_advance(core, TAKEOVER_BATCH_MS);
    takeover_flush(&core->takeovers);
    assert_int_equal(count_asked(), TAKEOVER_UNANSWERED_MAX);
    // Unanswered requests time out, so they do not block the remaining jobs forever
    support_core_advance(core, TAKEOVER_RESEND_MS);
    takeover_flush(&core->takeovers);
    assert_int_equal(count_asked(), TAKEOVER_UNANSWERED_MAX + 2);
    assert_int_equal(core->takeovers.resume_ms, 0);
}

static void reply_omits_claims_that_the_requester_already_has(void **state)
{
    (void)state;
    struct message_takeover_job asked = {.job = "main/backup",
                                         .incarnation = 1,
                                         .epoch_number = 2,
                                         .decided_ms = SUPPORT_WALL_MS,
                                         .open_count = 1};
    struct event_row row = {.kind = EVENT_ROW_CLAIM, .envelope = bytes_of_text("claim"), .signer = other};
    struct buffer body = {0};
    asked.open[0] = (struct message_range){SUPPORT_WALL_MS, SUPPORT_WALL_MS};
    message_takeover_encode(&asked, 1, &body);
    assert_true(takeover_on_request(&core->takeovers, &other, buffer_view(&body)));
    buffer_deinit(&body);
    const struct takeover_answer *answer = core->takeovers.answers[0];
    row.is.claim =
        (struct ledger_claim){.occurrence.due_ms = SUPPORT_WALL_MS,
                              .count = 1,
                              .executor_generation = gossip_find(core->fleet.gossip, &other)->generation};
    struct event_row rows[] = {row, row, row, row};
    rows[1].is.claim.executor_generation++;
    rows[2].is.claim.occurrence.due_ms++;
    rows[3].signer = core->self.id;
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        rows[i].record.b[0] = (uint8_t)i;
        disk_read_on_row(&core->self, first_read(), &rows[i]);
        assert_int_equal(answer->records.count, i);
    }
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_core_tear_down)

// The runs in between have been evicted, or have happened while this node was no replica.
static void request_asks_about_no_history_between_distant_open_runs(void **state)
{
    (void)state;
    const int64_t old_ms = SUPPORT_WALL_MS - 600 * MINUTE_MS;
    const int64_t dues_ms[] = {old_ms, old_ms + 10000, SUPPORT_WALL_MS};
    struct message_range open[MESSAGE_RANGE_MAX];
    for (size_t i = 0; i < COUNT_OF(dues_ms); i++)
        (void)support_core_claim(core, job, dues_ms[i], &other);
    assert_int_equal(takeover_find_open(&core->takeovers, job, open), 2);
    assert_int_equal(open[0].last_ms, dues_ms[1]);
    assert_int_equal(open[1].first_ms, dues_ms[2]);
    for (int64_t i = 1; i <= 40; i++)
        (void)support_core_claim(core, job, old_ms + i * 10 * MINUTE_MS, &other);
    const size_t count = takeover_find_open(&core->takeovers, job, open);
    assert_in_range(count, 2, MESSAGE_RANGE_MAX - 1);
    assert_int_equal(open[count - 1].last_ms, dues_ms[2]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(replicas_are_asked_before_ownership_begins),
        TEST(takeover_waits_until_a_silent_peer_is_gone),
        TEST(overdue_peer_is_given_up_but_still_asked),
        TEST(owner_that_keeps_the_job_is_never_overdue),
        TEST(reply_to_another_takeover_is_ignored),
        TEST(refused_takeover_is_retried_with_a_higher_epoch),
        TEST(epoch_increase_from_a_malicious_reply_is_bounded),
        TEST(previous_owner_named_in_a_reply_is_asked_too),
        TEST(reply_conveys_active_runs_and_cursors),
        TEST(newly_learned_open_claims_cause_another_round),
        TEST(a_promise_is_durable_before_it_is_given),
        TEST(reply_lists_local_runs),
        TEST(request_asks_about_no_history_between_distant_open_runs),
        TEST(a_lower_epoch_is_refused_at_once),
        TEST(request_for_unknown_incarnation_waits_for_the_definition),
        TEST(a_job_whose_records_do_not_fit_is_not_answered),
        TEST(a_reply_for_many_tasks_is_sent_whole_as_the_link_drains),
        TEST(records_beyond_the_size_of_a_reply_follow_in_pages),
        TEST(per_node_jobs_are_never_taken_over),
        TEST(a_node_is_asked_about_more_jobs_as_it_answers),
        TEST(reply_omits_claims_that_the_requester_already_has),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
