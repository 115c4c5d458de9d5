// test_ask.c - questions about history: who is asked, who answers, and who is named when it does not.
#include "node/core/api/api.h"
#include "node/core/api/told.h"
#include "node/core/intake/ask.h"
#include "node/core/intake/intake.h"
#include "proto/arena.h"
#include "tests/unit/support_client.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1, CLIENT = 7 };

static struct support_room *const room = &support_room_fixture;
static struct node_id other;

static int set_up(void **state)
{
    const struct definition definition = support_definition("backup");
    support_room_set_up(state);
    other = support_room_meet(room, OTHER, NULL);
    (void)support_room_job(room, &definition);
    support_room_forget(room);
    return 0;
}

// --- a person asks here ---

static uint64_t ask_for_runs(void)
{
    const struct control_request request = {.kind = CONTROL_RUNS, .job = "main/backup", .run = ""};
    api_request(&room->api, CLIENT, &request);
    return room->answers.count ? room->answers.items[0]->query : 0;
}

static void for_a_glance_only_the_keepers_are_asked(void **state)
{
    (void)state;
    const struct control_request request = {
        .kind = CONTROL_RUNS, .job = "main/backup", .run = "", .keepers = true};
    for (uint8_t i = 1; i < 6; i++)
        (void)support_room_meet(room, OTHER + i, NULL);
    api_request(&room->api, CLIENT, &request);
    size_t count = room->answers.peer_count;
    assert_in_range(count, OWNER_KEEPER_COUNT - 1, OWNER_KEEPER_COUNT);
    (void)ask_for_runs();
    assert_int_equal(room->answers.peer_count, count + 6);
}

// The other node ran the due time `second` seconds after SUPPORT_WALL_MS, and tells of it.
static void other_tells(uint64_t query, int64_t second, bool is_done)
{
    const struct envelope_signer signer = support_signer(&room->self.fleet, OTHER);
    const struct ledger_result result = {.occurrence = {.job = "main/backup",
                                                        .life = 1,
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
    const struct message_told told = {.number = query, .envelopes = {&item, 1}, .done = is_done};
    message_told_encode(&told, &message);
    assert_true(told_received(&room->api, &other, buffer_view(&message)));
    buffer_deinit(&message);
    buffer_deinit(&envelope);
    buffer_deinit(&body);
}

struct heard {
    size_t runs;
    uint32_t exit_status;
    char missing[NAME_ROOM];
};

static struct heard hear(void)
{
    struct heard heard = {.exit_status = UINT32_MAX};
    const struct effect *effect;
    while ((effect = support_room_next(room, EFFECT_REPLY))) {
        struct control_reply reply;
        struct arena arena = {0};
        assert_int_equal(control_reply_decode(effect->is.reply.message, &arena, &reply), 0);
        heard.runs += reply.kind == CONTROL_REPLY_RUN;
        if (reply.last)
            heard.exit_status = reply.exit_status;
        if (reply.unreachable_count)
            snprintf(heard.missing, sizeof heard.missing, "%s", reply.unreachable[0]);
        arena_deinit(&arena);
    }
    return heard;
}

static void an_answer_is_made_of_all_disks(void **state)
{
    (void)state;
    support_room_pass(room, 60000);
    const uint64_t query = ask_for_runs();
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_QUERY_RUNS), 1);
    api_rows_done(&room->api, query, false);
    assert_int_equal(hear().exit_status, UINT32_MAX); // one has not answered yet
    other_tells(query, 1, false);
    other_tells(query, 1, false); // twice is once
    other_tells(query, 2, true);
    const struct heard heard = hear();
    assert_int_equal(heard.runs, 2);
    assert_int_equal(heard.exit_status, 0);
}

static void who_does_not_answer_in_time_is_named(void **state)
{
    (void)state;
    const uint64_t query = ask_for_runs();
    api_rows_done(&room->api, query, false);
    support_room_pass(room, ASK_PATIENCE_MS - 1);
    told_tick(&room->api);
    assert_int_equal(room->answers.count, 1);
    support_room_pass(room, 1);
    told_tick(&room->api);
    const struct heard heard = hear();
    assert_int_equal(heard.exit_status, 5);
    assert_string_equal(heard.missing, "node-101");
    other_tells(query, 1, true); // too late, and no harm
}

static void whose_link_breaks_is_waited_for_no_longer(void **state)
{
    (void)state;
    api_rows_done(&room->api, ask_for_runs(), false);
    told_disconnected(&room->api, &other);
    assert_string_equal(hear().missing, "node-101");
}

static void receive_unsupported(enum message_type type, struct bytes rejected)
{
    struct buffer body = {0};
    message_unsupported_encode((uint8_t)type, rejected, &body);
    assert_true(told_unsupported(&room->api, &other, buffer_view(&body)));
    buffer_deinit(&body);
}

static void an_unsupported_query_ends_at_once_as_incomplete(void **state)
{
    (void)state;
    api_rows_done(&room->api, ask_for_runs(), false);
    const struct bytes query = support_room_last_said(room, &other, MESSAGE_QUERY_RUNS);
    receive_unsupported(MESSAGE_QUERY_QUEUE, query);
    receive_unsupported(MESSAGE_QUERY_RUNS, bytes_of_text("another query"));
    assert_int_equal(room->answers.count, 1);
    receive_unsupported(MESSAGE_QUERY_RUNS, query);
    const struct heard heard = hear();
    assert_int_equal(heard.exit_status, 5);
    assert_string_equal(heard.missing, "node-101");
}

static void a_job_that_never_was_has_no_history(void **state)
{
    (void)state;
    const struct control_request request = {.kind = CONTROL_RUNS, .job = "main/typo", .run = ""};
    api_request(&room->api, CLIENT, &request);
    assert_int_equal(hear().exit_status, 4);
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_QUERY_RUNS), 0);
}

// --- another node asks ---

static void is_asked_about(enum message_type type, const char *job)
{
    struct message_query query = {.type = type, .number = 5, .limit = 10};
    struct buffer body = {0};
    strcpy(query.job, job);
    message_query_encode(&query, &body);
    assert_true(ask_received(&room->intake, &other, type, buffer_view(&body)));
    buffer_deinit(&body);
}

static void is_asked(enum message_type type)
{
    is_asked_about(type, "main/backup");
}

static struct message_told last_told(struct arena *arena)
{
    struct message_told told;
    const struct bytes body = support_room_last_said(room, &other, MESSAGE_TOLD);
    assert_int_equal(message_told_decode(body, arena, &told), 0);
    assert_int_equal(told.number, 5);
    return told;
}

static void a_record_with_many_rows_is_told_once(void **state)
{
    (void)state;
    struct arena arena = {0};
    is_asked(MESSAGE_QUERY_RUNS);
    const uint64_t query = support_room_next(room, EFFECT_QUERY)->is.query.query;
    struct event_row row = {.kind = EVENT_ROW_CLAIM, .record = {{1}}, .envelope = bytes_of_text("one")};
    assert_true(ask_row(&room->intake, query, &row));
    row.index = 1;
    assert_true(ask_row(&room->intake, query, &row));
    row.record.b[0] = 2;
    assert_true(ask_row(&room->intake, query, &row));
    assert_true(ask_rows_done(&room->intake, query, false));
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_TOLD), 2); // the rows, and that it is all
    assert_true(last_told(&arena).done);
    arena_deinit(&arena);
    struct message_told rows;
    const struct bytes first = support_room_said(room, &other, MESSAGE_TOLD, 0);
    assert_int_equal(message_told_decode(first, &arena, &rows), 0);
    assert_int_equal(rows.envelopes.count, 2);
    arena_deinit(&arena);
    assert_false(ask_row(&room->intake, query, &row)); // it is over
}

static void how_a_job_went_last_its_owner_tells(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct job *job = jobs_find(&room->jobs, "main/backup");
    jobs_note_last(&job->outcomes.last, LEDGER_FAILED, SUPPORT_WALL_MS);
    is_asked(MESSAGE_QUERY_STATUS);
    const struct message_told told = last_told(&arena);
    assert_int_equal(told.latest_count, 1);
    assert_int_equal(told.latest[0].status, LEDGER_FAILED);
    arena_deinit(&arena);
    job->tenure.role = TENURE_NOT_MINE;
    is_asked(MESSAGE_QUERY_STATUS);
    assert_int_equal(last_told(&arena).latest_count, 0);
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
    support_room_job(room, &definition)->spec.is_denied = true;
    is_asked_about(MESSAGE_QUERY_STATUS, "main/newer");
    struct message_told told;
    assert_int_equal(message_told_decode(support_room_said(room, &other, MESSAGE_TOLD, 0), &arena, &told), 0);
    assert_int_equal(told.latest_count, 1);
    assert_non_null(strstr(told.latest[0].trouble, "teleport"));
    assert_non_null(strstr(told.latest[0].trouble, fleet_node_name(&room->fleet, &room->self.id)));

    // The requester's side: the same report arrives for a job that this node could run.
    struct job *job = jobs_find(&room->jobs, "main/backup");
    job->tenure.role = TENURE_NOT_MINE;
    strcpy(told.latest[0].job, job->name);
    support_client_ask(room, (struct control_request){.kind = CONTROL_JOBS});
    api_latest(&room->api, room->answers.items[0]->query, &told.latest[0]);
    assert_string_equal(api_job_state(&room->api, job).trouble, told.latest[0].trouble);
    arena_deinit(&arena);
}

static void one_node_asks_so_much_at_a_time(void **state)
{
    (void)state;
    for (int i = 0; i < ASK_OF_NODE_MAX; i++) {
        assert_false(ask_is_busy(&room->intake, &other));
        is_asked(MESSAGE_QUERY_RUNS);
    }
    assert_true(ask_is_busy(&room->intake, &other));
    assert_false(ask_is_busy(&room->intake, &room->self.id));
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_room_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(for_a_glance_only_the_keepers_are_asked),
        TEST(an_answer_is_made_of_all_disks),
        TEST(who_does_not_answer_in_time_is_named),
        TEST(whose_link_breaks_is_waited_for_no_longer),
        TEST(a_job_that_never_was_has_no_history),
        TEST(a_record_with_many_rows_is_told_once),
        TEST(how_a_job_went_last_its_owner_tells),
        TEST(one_node_asks_so_much_at_a_time),
        TEST(an_owner_that_lacks_a_feature_is_named_on_a_node_that_has_it),
        TEST(an_unsupported_query_ends_at_once_as_incomplete),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
