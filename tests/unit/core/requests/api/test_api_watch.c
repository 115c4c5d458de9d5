// test_api_watch.c - tests that live updates are rate limited and that a peer can report only its own runs.
#include "node/core/effect.h"
#include "proto/peer/message.h"
#include "tests/unit/support/support_client.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct support_core *const core = &support_core_fixture;

struct counts {
    uint64_t runs[LEDGER_OK + 1], left_out;
};

static void count_updates(struct counts *got)
{
    (void)timer_queue_run(&core->net.timers, core->self.now_ms);
    for (const struct effect *effect; (effect = support_core_next(core, EFFECT_REPLY));) {
        struct arena arena = {0};
        struct control_reply reply;
        assert_int_equal(control_reply_decode(effect->is.reply.message, &arena, &reply), 0);
        if (reply.kind == CONTROL_REPLY_RUN)
            got->runs[reply.is.run.status]++;
        else
            got->left_out += reply.is.watch.dropped_count;
        arena_deinit(&arena);
    }
}

static void end_run(enum ledger_status status)
{
    subscriptions_result(
        &core->answers.watch, NULL,
        &(struct ledger_result){.occurrence.job = "main/backup", .status = status, .reason = ""});
}

static void flood_keeps_failures_and_counts_dropped_runs(void **state)
{
    (void)state;
    struct counts got = {0};
    end_run(LEDGER_OK);
    assert_int_equal(core->answers.watch.updates.size, 0);
    support_client_send(core, (struct control_request){.kind = CONTROL_WATCH});
    count_updates(&got);
    for (int i = 1; i <= 1000; i++) {
        end_run(i % 100 ? LEDGER_OK : LEDGER_FAILED);
        if (i % 50 == 0)
            support_core_advance(core, 40);
        count_updates(&got);
    }
    for (int i = 0; i < 2; i++) {
        support_core_advance(core, SUBSCRIPTIONS_DROPS_MS);
        count_updates(&got);
    }
    assert_int_equal(got.runs[LEDGER_FAILED], 10);
    assert_in_range(got.runs[LEDGER_OK], SUBSCRIPTIONS_UPDATES_PER_S - 10, SUBSCRIPTIONS_UPDATES_PER_S);
    assert_int_equal(got.left_out, 990 - got.runs[LEDGER_OK]);
    const struct subscriptions *watch = &core->answers.watch; // nothing is left to send
    assert_int_equal(timer_expiry_ms(watch->timers, &watch->timer), watch->second_ms + 1000);
}

static void send_updates(const struct node_id *from, struct control_reply reply, size_t times)
{
    struct buffer encoded = {0};
    control_reply_encode(&reply, &encoded);
    struct bytes note = buffer_view(&encoded);
    while (times--)
        api_watch_forward(&core->api, &(struct message_list){&note, 1}, from);
    buffer_deinit(&encoded);
}

static void peer_can_report_only_its_own_runs(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, SUPPORT_NODE + 1, NULL);
    const struct control_reply run = {
        .kind = CONTROL_REPLY_RUN, .last = true, .is.run = {.job = "main/backup", .node = "node-100"}};
    struct counts flood = {0};
    support_client_send(core, (struct control_request){.kind = CONTROL_WATCH});
    count_updates(&flood);
    send_updates(&other, run, 1);
    send_updates(&other,
                 (struct control_reply){.kind = CONTROL_REPLY_MEMBER, .is.member.state = CONTROL_DEAD}, 1);
    const struct support_replies *got = support_client_read(core);
    assert_int_equal(got->count, 1);
    assert_false(got->is_over);
    assert_string_equal(got->replies[0].is.run.node, "node-101");
    assert_int_equal(core->self.rejected, 1);
    send_updates(&other, run, 2 * SUBSCRIPTIONS_RECEIVED_PER_S);
    count_updates(&flood);
    assert_int_equal(flood.runs[LEDGER_OPEN], SUBSCRIPTIONS_RECEIVED_PER_S - 1);
    assert_int_equal(flood.left_out, SUBSCRIPTIONS_RECEIVED_PER_S + 1);
}

static void records_are_pushed_to_watchers_up_to_a_limit(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, SUPPORT_NODE + 1, NULL);
    const struct node_id feeds[] = {core->self.id, core->self.id}; // a feed that is named again is sent once
    assert_true(topics_subscribe_feeds(
        &core->answers, &other, &(struct message_watch){SUBSCRIPTIONS_LEASE_MS, feeds, COUNT_OF(feeds)}));
    api_watch_start_timer(&core->api);
    for (int i = 0; i < 2 * SUBSCRIPTIONS_RECORDS_PER_S; i++) {
        struct definition definition = support_definition((char[]){(char)('a' + i), 0});
        struct buffer envelope = {0};
        definition.authority_number = authority_log_get_head(&core->self.authority).number;
        (void)support_sign_definition(&core->keys.alice, &definition, &envelope);
        const struct bytes record = buffer_view(&envelope);
        support_client_send(
            core, (struct control_request){.kind = CONTROL_PUT, .records = &record, .record_count = 1});
        buffer_deinit(&envelope);
    }
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_RECORDS), SUBSCRIPTIONS_RECORDS_PER_S);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(flood_keeps_failures_and_counts_dropped_runs),
        SUPPORT_CORE_TEST(peer_can_report_only_its_own_runs),
        SUPPORT_CORE_TEST(records_are_pushed_to_watchers_up_to_a_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
