// test_remote_dispatch.c - tests the owner's side of remote dispatch: when it sends and resends, and how it
// handles refusals.
#include "node/core/run/ledger_flush.h"
#include "node/core/scheduler/remote_dispatch.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct support_core *const core = &support_core_fixture;

struct scene { // test state with one rollout task assigned to another node
    struct job *job;
    struct jobs_pending pending;
};

static struct scene make_scene(void)
{
    struct definition definition = support_definition("work");
    struct scene scene = {.pending = {.key.due_ms = SUPPORT_WALL_MS, .attempt = 1}};
    definition.parts.kind = SPREAD_ROLLING;
    scene.pending.key.target = support_core_add_executor(core, SUPPORT_NODE + 1, 4);
    scene.job = support_core_job(core, &definition);
    return scene;
}

static size_t count_sent(const struct scene *scene)
{
    remote_dispatch_send(&core->schedule);
    return support_core_count_sent(core, &scene->pending.key.target, MESSAGE_DISPATCH);
}

static struct message_dispatch last_sent(const struct scene *scene)
{
    struct message_dispatch tell;
    assert_true(count_sent(scene) > 0);
    assert_int_equal(message_dispatch_decode(
                         support_core_last_sent(core, &scene->pending.key.target, MESSAGE_DISPATCH), &tell),
                     0);
    return tell;
}

// Dispatches the pending task, and asserts that the message is sent only once its claim is durable and
// replicated.
static void dispatch_task(const struct scene *scene)
{
    size_t count = count_sent(scene);
    assert_true(remote_dispatch_place(&core->schedule, scene->job, &scene->pending));
    ledger_flush(&core->runs);
    assert_int_equal(count_sent(scene), count);
    core->self.settled_ticket = core->self.outbox.ticket;
    replication_deinit(&core->ledger.replication);
    assert_int_equal(count_sent(scene), count + 1);
}

static void dispatch_repeats_and_cancel_is_sent_at_once(void **state)
{
    (void)state;
    const struct scene scene = make_scene();
    dispatch_task(&scene);
    support_core_advance(core, REMOTE_DISPATCH_RESEND_MS);
    assert_int_equal(count_sent(&scene), 2);
    assert_int_equal(last_sent(&scene).kind, MESSAGE_DISPATCH_START);
    remote_dispatch_cancel(&core->schedule, scene.job, NULL);
    const struct message_dispatch tell = last_sent(&scene);
    assert_int_equal(tell.kind, MESSAGE_DISPATCH_CANCEL);
    support_core_end(core, scene.job, &tell.claim, LEDGER_CANCELLED);
    support_core_advance(core, REMOTE_DISPATCH_RESEND_MS_MAX);
    assert_int_equal(count_sent(&scene), 3);
    assert_int_equal(core->schedule.remote.count, 0);
}

static bool refuse(const struct scene *scene)
{
    struct message_dispatch tell = last_sent(scene);
    tell.kind = MESSAGE_DISPATCH_REFUSED;
    return remote_dispatch_on_reply(&core->schedule, scene->job, &tell);
}

static void takeovers_after_refusals_are_rate_limited(void **state)
{
    (void)state;
    const struct scene scene = make_scene();
    dispatch_task(&scene);
    assert_true(refuse(&scene));
    scene.job->ownership.epoch.number++;
    dispatch_task(&scene);
    for (int i = 0; i < REMOTE_DISPATCH_PATIENCE_TRIES - 1; i++) {
        assert_false(refuse(&scene));
        support_core_advance(core, REMOTE_DISPATCH_RESEND_MS << i);
    }
    assert_true(refuse(&scene));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(dispatch_repeats_and_cancel_is_sent_at_once),
        SUPPORT_CORE_TEST(takeovers_after_refusals_are_rate_limited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
