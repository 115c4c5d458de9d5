// test_remote_executor.c - tests the executor's side of remote dispatch: which messages it obeys, and the
// limits on their cost.
#include "node/core/ownership/remote_executor.h"
#include "node/ledger/occurrence.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct support_core *const core = &support_core_fixture;

struct scene { // test state in which another node owns the job in epoch 2
    struct job *job;
    struct node_id owner;
    struct message_dispatch tell;
};

static struct scene make_scene(void)
{
    const struct definition definition = support_definition("work");
    struct scene scene = {.owner = support_core_add_executor(core, SUPPORT_NODE + 1, 0),
                          .job = support_core_job(core, &definition)};
    const struct attempts_key key =
        schedule_key(&core->schedule, scene.job, scene.job->triggers, SUPPORT_WALL_MS);
    scene.tell.claim = schedule_claim_of(&core->schedule, scene.job, &key, 1);
    scene.tell.claim.epoch = (struct ledger_epoch){2, scene.owner};
    owner_state_begin(&scene.job->ownership, &scene.tell.claim.epoch);
    support_core_advance(core, EXECUTOR_AWAKE_MS);
    return scene;
}

static void receive(struct scene *scene, const struct node_id *from, enum message_dispatch_kind word)
{
    struct ledger_claim *claim = &scene->tell.claim;
    const struct occurrence_id id = occurrence_id_of(&claim->occurrence);
    struct buffer body = {0};
    claim->run = run_id_of(&id, &claim->executor, claim->executor_generation, claim->attempt);
    scene->tell.kind = word;
    message_dispatch_encode(&scene->tell, &body);
    assert_true(executor_receive(&core->takeovers, from, buffer_view(&body)));
    buffer_deinit(&body);
}

static void dispatch_is_idempotent_and_cancel_is_final(void **state)
{
    (void)state;
    struct scene scene = make_scene();
    receive(&scene, &scene.owner, MESSAGE_DISPATCH_START);
    receive(&scene, &scene.owner, MESSAGE_DISPATCH_START);
    assert_int_equal(scene.job->pending.count, 1);
    receive(&scene, &scene.owner, MESSAGE_DISPATCH_CANCEL);
    receive(&scene, &scene.owner, MESSAGE_DISPATCH_START);
    assert_int_equal(scene.job->pending.count, 0);
    assert_int_equal(core->ledger.writer.result_count, 1);
    assert_int_equal(core->ledger.writer.results[0].status, LEDGER_CANCELLED);
}

static void stale_epoch_and_wrong_sender_are_rejected(void **state)
{
    (void)state;
    struct scene scene = make_scene();
    const struct node_id third = support_core_add_peer(core, SUPPORT_NODE + 2, NULL);
    struct message_dispatch answer;
    receive(&scene, &third, MESSAGE_DISPATCH_START);
    scene.tell.claim.epoch.number--;
    receive(&scene, &scene.owner, MESSAGE_DISPATCH_START);
    assert_int_equal(scene.job->pending.count, 0);
    assert_int_equal(
        message_dispatch_decode(support_core_last_sent(core, &scene.owner, MESSAGE_DISPATCH), &answer), 0);
    assert_int_equal(answer.kind, MESSAGE_DISPATCH_REFUSED);
}

static void results_for_unstarted_runs_are_limited(void **state)
{
    (void)state;
    struct scene scene = make_scene();
    for (int i = 0; i < EXECUTOR_UNSTARTED_COUNT_MAX + 9; i++) {
        scene.tell.claim.occurrence.due_ms--;
        receive(&scene, &scene.owner, MESSAGE_DISPATCH_CANCEL);
    }
    assert_int_equal(core->ledger.writer.result_count, EXECUTOR_UNSTARTED_COUNT_MAX);
}

static void takeover_always_queries_the_previous_owner(void **state)
{
    (void)state;
    struct scene scene = make_scene();
    const struct node_id before = support_core_add_peer(core, SUPPORT_NODE + 2, NULL);
    struct message_promise_job taken = {
        .job = "main/work", .incarnation = scene.job->incarnation, .previous_owner = {{0xee}}};
    struct buffer body = {0};
    for (uint8_t i = 1; i <= JOBS_ASKED_MAX; i++) {
        scene.tell.claim.executor = (struct node_id){{i}};
        scene.tell.claim.run = (struct run_id){{i}};
        attempts_claim(&scene.job->attempts, &scene.tell.claim);
    }
    takeover_start(&core->takeovers, scene.job);
    taken.asked_number = taken.epoch_number = scene.job->ownership.epoch.number;
    taken.epoch_node = core->self.id;
    message_promise_encode(&taken, 1, &body);
    assert_true(takeover_on_reply(&core->takeovers, &before, buffer_view(&body)));
    assert_true(takeover_is_queried(scene.job, &taken.previous_owner));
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
