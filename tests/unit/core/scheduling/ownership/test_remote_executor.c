// test_remote_executor.c - tests the executor's side of remote dispatch: which messages it obeys, and the
// limits on their cost.
#include "node/core/scheduling/ownership/remote_executor.h"
#include "node/ledger/occurrence_id.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct support_core *const core = &support_core_fixture;

struct fixture { // test state in which another node owns the job in epoch 2
    struct job *job;
    struct node_id owner;
    struct message_dispatch message;
};

static struct fixture make_fixture(void)
{
    const struct definition definition = support_definition("work");
    struct fixture fixture = {.owner = support_core_add_executor(core, SUPPORT_NODE + 1, 0),
                              .job = support_core_job(core, &definition)};
    const struct attempts_key key =
        schedule_key(&core->schedule, fixture.job, fixture.job->triggers, SUPPORT_WALL_MS);
    fixture.message.claim = schedule_claim_of(&core->schedule, fixture.job, &key, 1);
    fixture.message.claim.epoch = (struct ledger_epoch){2, fixture.owner};
    owner_state_init(fixture.job, &fixture.message.claim.epoch);
    support_core_advance(core, EXECUTOR_AWAKE_MS);
    return fixture;
}

static void receive(struct fixture *fixture, const struct node_id *from, enum message_dispatch_kind word)
{
    struct ledger_claim *claim = &fixture->message.claim;
    const struct occurrence_id id = occurrence_id_of(&claim->occurrence);
    struct buffer body = {0};
    claim->run = run_id_of(&id, &claim->executor, claim->executor_generation, claim->attempt);
    fixture->message.kind = word;
    message_dispatch_encode(&fixture->message, &body);
    assert_true(executor_receive(&core->takeovers, from, buffer_view(&body)));
    buffer_deinit(&body);
}

static void dispatch_is_idempotent_and_cancel_is_final(void **state)
{
    (void)state;
    struct fixture fixture = make_fixture();
    receive(&fixture, &fixture.owner, MESSAGE_DISPATCH_START);
    receive(&fixture, &fixture.owner, MESSAGE_DISPATCH_START);
    assert_int_equal(fixture.job->pending.count, 1);
    receive(&fixture, &fixture.owner, MESSAGE_DISPATCH_CANCEL);
    receive(&fixture, &fixture.owner, MESSAGE_DISPATCH_START);
    assert_int_equal(fixture.job->pending.count, 0);
    assert_int_equal(core->ledger.writer.result_count, 1);
    assert_int_equal(core->ledger.writer.results[0].status, LEDGER_CANCELLED);
}

static void stale_epoch_and_wrong_sender_are_rejected(void **state)
{
    (void)state;
    struct fixture fixture = make_fixture();
    const struct node_id third = support_core_add_peer(core, SUPPORT_NODE + 2, NULL);
    struct message_dispatch answer;
    receive(&fixture, &third, MESSAGE_DISPATCH_START);
    fixture.message.claim.epoch.number--;
    receive(&fixture, &fixture.owner, MESSAGE_DISPATCH_START);
    assert_int_equal(fixture.job->pending.count, 0);
    assert_int_equal(
        message_dispatch_decode(support_core_last_sent(core, &fixture.owner, MESSAGE_DISPATCH), &answer), 0);
    assert_int_equal(answer.kind, MESSAGE_DISPATCH_REFUSED);
}

static void results_for_unstarted_runs_are_limited(void **state)
{
    (void)state;
    struct fixture fixture = make_fixture();
    for (int i = 0; i < EXECUTOR_UNSTARTED_COUNT_MAX + 9; i++) {
        fixture.message.claim.occurrence.due_ms--;
        receive(&fixture, &fixture.owner, MESSAGE_DISPATCH_CANCEL);
    }
    assert_int_equal(core->ledger.writer.result_count, EXECUTOR_UNSTARTED_COUNT_MAX);
    receive(&fixture, &fixture.owner, MESSAGE_DISPATCH_START);
    assert_int_equal(fixture.job->pending.count, 0);
    support_core_advance(core, EXECUTOR_UNSTARTED_MS);
    receive(&fixture, &fixture.owner, MESSAGE_DISPATCH_START);
    assert_int_equal(fixture.job->pending.count, 1);
}

static void takeover_always_queries_the_previous_owner(void **state)
{
    (void)state;
    struct fixture fixture = make_fixture();
    const struct node_id before = support_core_add_peer(core, SUPPORT_NODE + 2, NULL);
    struct message_promise_job taken = {
        .job = "main/work", .incarnation = fixture.job->incarnation, .previous_owner = {{0xee}}};
    struct buffer body = {0};
    for (uint8_t i = 1; i <= JOBS_QUERIED_MAX; i++) {
        fixture.message.claim.executor = (struct node_id){{i}};
        fixture.message.claim.run = (struct run_id){{i}};
        attempts_claim(&fixture.job->attempts, &fixture.message.claim);
    }
    takeover_start(&core->takeovers, fixture.job);
    taken.request_epoch = taken.epoch_number = fixture.job->ownership.epoch.number;
    taken.epoch_node = core->self.id;
    message_promise_encode(&taken, 1, &body);
    assert_true(takeover_on_reply(&core->takeovers, &before, buffer_view(&body)));
    assert_non_null(jobs_find_queried(fixture.job, &taken.previous_owner));
    buffer_deinit(&body);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(dispatch_is_idempotent_and_cancel_is_final),
        SUPPORT_CORE_TEST(stale_epoch_and_wrong_sender_are_rejected),
        SUPPORT_CORE_TEST(results_for_unstarted_runs_are_limited),
        SUPPORT_CORE_TEST(takeover_always_queries_the_previous_owner),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
