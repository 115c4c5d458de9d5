// test_api_watch.c - events stay few however much happens, and other nodes speak for themselves alone.
#include "node/core/effect.h"
#include "proto/message.h"
#include "tests/unit/support_client.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct support_room *const room = &support_room_fixture;

struct heard {
    uint64_t runs[LEDGER_OK + 1], left_out;
};

static void hear(struct heard *heard)
{
    api_watch_tick(&room->api);
    for (const struct effect *effect; (effect = support_room_next(room, EFFECT_REPLY));) {
        struct arena arena = {0};
        struct control_reply reply;
        assert_int_equal(control_reply_decode(effect->is.reply.message, &arena, &reply), 0);
        if (reply.kind == CONTROL_REPLY_RUN)
            heard->runs[reply.is.run.status]++;
        else
            heard->left_out += reply.is.watch.left_out_count;
        arena_deinit(&arena);
    }
}

static void end_run(enum ledger_status status)
{
    watch_result(&room->answers.watch, NULL,
                 &(struct ledger_result){.occurrence.job = "main/backup", .status = status, .reason = ""});
}

static void of_a_flood_failures_are_told_and_the_rest_is_counted(void **state)
{
    (void)state;
    struct heard heard = {0};
    end_run(LEDGER_OK);
    assert_int_equal(room->answers.watch.note_count, 0);
    support_client_ask(room, (struct control_request){.kind = CONTROL_WATCH});
    hear(&heard);
    for (int i = 1; i <= 1000; i++) {
        end_run(i % 100 ? LEDGER_OK : LEDGER_FAILED);
        if (i % 50 == 0)
            support_room_pass(room, 40);
        hear(&heard);
    }
    for (int i = 0; i < 2; i++) {
        support_room_pass(room, WATCH_LEFT_OUT_MS);
        hear(&heard);
    }
    assert_int_equal(heard.runs[LEDGER_FAILED], 10);
    assert_in_range(heard.runs[LEDGER_OK], WATCH_NOTES_PER_S - 10, WATCH_NOTES_PER_S);
    assert_int_equal(heard.left_out, 990 - heard.runs[LEDGER_OK]);
    assert_int_equal(api_watch_deadline_ms(&room->api), UINT64_MAX);
}

static void tell(const struct node_id *from, struct control_reply reply, size_t times)
{
    struct buffer encoded = {0};
    control_reply_encode(&reply, &encoded);
    struct bytes note = buffer_view(&encoded);
    while (times--)
        api_watch_told(&room->api, &(struct message_list){&note, 1}, from);
    buffer_deinit(&encoded);
}

static void another_node_tells_of_its_own_runs_and_of_nothing_else(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, SUPPORT_NODE + 1, NULL);
    const struct control_reply run = {
        .kind = CONTROL_REPLY_RUN, .last = true, .is.run = {.job = "main/backup", .node = "node-100"}};
    struct heard flood = {0};
    support_client_ask(room, (struct control_request){.kind = CONTROL_WATCH});
    hear(&flood);
    tell(&other, run, 1);
    tell(&other, (struct control_reply){.kind = CONTROL_REPLY_MEMBER, .is.member.state = CONTROL_DEAD}, 1);
    const struct support_heard *heard = support_client_hear(room);
    assert_int_equal(heard->count, 1);
    assert_false(heard->is_over);
    assert_string_equal(heard->replies[0].is.run.node, "node-101");
    assert_int_equal(room->self.rejected, 1);
    tell(&other, run, 2 * WATCH_HEARD_PER_S);
    hear(&flood);
    assert_int_equal(flood.runs[LEDGER_OPEN], WATCH_HEARD_PER_S - 1);
    assert_int_equal(flood.left_out, WATCH_HEARD_PER_S + 1);
}

static void a_few_records_go_ahead_of_gossip_to_who_watches(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, SUPPORT_NODE + 1, NULL);
    watch_lease(&room->answers.watch, &other, room->self.now_ms + WATCH_LEASE_MS);
    for (int i = 0; i < 2 * WATCH_RECORDS_PER_S; i++) {
        struct definition definition = support_definition((char[]){(char)('a' + i), 0});
        struct buffer envelope = {0};
        definition.authority_number = authority_log_get_head(&room->self.authority).number;
        (void)support_sign_definition(&room->paper.alice, &definition, &envelope);
        const struct bytes record = buffer_view(&envelope);
        support_client_ask(
            room, (struct control_request){.kind = CONTROL_PUT, .records = &record, .record_count = 1});
        buffer_deinit(&envelope);
    }
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_RECORDS), WATCH_RECORDS_PER_S);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(of_a_flood_failures_are_told_and_the_rest_is_counted),
        SUPPORT_ROOM_TEST(another_node_tells_of_its_own_runs_and_of_nothing_else),
        SUPPORT_ROOM_TEST(a_few_records_go_ahead_of_gossip_to_who_watches),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
