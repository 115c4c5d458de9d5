// test_remote_dispatch.c - tests the owner's side of remote dispatch: when it sends and resends, and how it
// handles refusals.
#include "node/core/jobs/run/ledger_flush.h"
#include "node/core/scheduling/scheduler/remote_dispatch.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct support_core *const core = &support_core_fixture;

// The fixture has no links, and keeps messages in the queues of the paths. The owner is told that it has one.
static bool has_link;

struct link *__wrap_links_find_working(const struct net *net, const struct node_id *node, bool is_direct);
struct link *__wrap_links_find_working(const struct net *net, const struct node_id *node, bool is_direct)
{
    static struct link link;
    (void)net, (void)node, (void)is_direct;
    return has_link ? &link : NULL;
}

struct fixture { // test state with one rollout task assigned to another node
    struct job *job;
    struct jobs_pending pending;
};

static struct fixture make_fixture(void)
{
    struct definition definition = support_definition("work");
    struct fixture fixture = {.pending = {.key.due_ms = SUPPORT_WALL_MS, .attempt = 1}};
    definition.fanout.kind = SPREAD_ROLLING;
    fixture.pending.key.target = support_core_add_executor(core, SUPPORT_NODE + 1, 4);
    fixture.job = support_core_job(core, &definition);
    return fixture;
}

static size_t count_sent(const struct fixture *fixture)
{
    remote_dispatch_send(&core->schedule);
    return support_core_count_sent(core, &fixture->pending.key.target, MESSAGE_DISPATCH);
}

static struct message_dispatch last_sent(const struct fixture *fixture)
{
    struct message_dispatch message;
    assert_true(count_sent(fixture) > 0);
    assert_int_equal(
        message_dispatch_decode(support_core_last_sent(core, &fixture->pending.key.target, MESSAGE_DISPATCH),
                                &message),
        0);
    return message;
}

// Dispatches the pending task, and asserts that the message is sent only once its claim is durable and
// replicated, and a link works.
static void dispatch_task(const struct fixture *fixture)
{
    size_t count = count_sent(fixture);
    has_link = true;
    assert_true(remote_dispatch_place(&core->schedule, fixture->job, &fixture->pending));
    ledger_flush(&core->runs);
    assert_int_equal(count_sent(fixture), count);
    core->self.settled_ticket = core->self.outbox.ticket;
    replication_deinit(&core->ledger.replication);
    has_link = false;
    assert_int_equal(count_sent(fixture), count);
    has_link = true;
    assert_int_equal(count_sent(fixture), count + 1);
}

static void dispatch_repeats_and_cancel_is_sent_at_once(void **state)
{
    (void)state;
    const struct fixture fixture = make_fixture();
    dispatch_task(&fixture);
    support_core_advance(core, REMOTE_DISPATCH_RESEND_MS);
    assert_int_equal(count_sent(&fixture), 2);
    assert_int_equal(last_sent(&fixture).kind, MESSAGE_DISPATCH_START);
    remote_dispatch_cancel(&core->schedule, fixture.job, NULL);
    const struct message_dispatch message = last_sent(&fixture);
    assert_int_equal(message.kind, MESSAGE_DISPATCH_CANCEL);
    support_core_end(core, fixture.job, &message.claim, LEDGER_CANCELLED);
    support_core_advance(core, REMOTE_DISPATCH_RESEND_MS_MAX);
    assert_int_equal(count_sent(&fixture), 3);
    assert_int_equal(core->schedule.remote.count, 0);
}

static bool refuse(const struct fixture *fixture)
{
    struct message_dispatch message = last_sent(fixture);
    message.kind = MESSAGE_DISPATCH_REFUSED;
    return remote_dispatch_on_reply(&core->schedule, fixture->job, &message);
}

static void takeovers_after_refusals_are_rate_limited(void **state)
{
    (void)state;
    const struct fixture fixture = make_fixture();
    dispatch_task(&fixture);
    assert_true(refuse(&fixture));
    FORCE(fixture.job->ownership.epoch.number)++;
    dispatch_task(&fixture);
    for (int i = 0; i < REMOTE_DISPATCH_TRIES - 1; i++) {
        assert_false(refuse(&fixture));
        support_core_advance(core, REMOTE_DISPATCH_RESEND_MS << i);
    }
    assert_true(refuse(&fixture));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(dispatch_repeats_and_cancel_is_sent_at_once),
        SUPPORT_CORE_TEST(takeovers_after_refusals_are_rate_limited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
