// test_pending_answer.c - tests pending client requests: which client gets each reply, and when a request
// ends.
#include "node/core/event.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "proto/base/arena.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { ANNA = 1, BERT };

static struct support_core *const core = &support_core_fixture;
static const struct control_request request = {.kind = CONTROL_RUNS, .job = "main/backup", .run = ""};

static struct answer *new_answer(uint64_t client, uint64_t query)
{
    struct answer *answer = answer_new(&core->answers, client, &request);
    answer->query = query;
    return answer;
}

static void assert_final_reply(uint64_t client, uint32_t exit_status, size_t unreachable_count)
{
    struct control_reply reply;
    struct arena arena = {0};
    const struct effect *effect = support_core_next(core, EFFECT_REPLY);
    assert_non_null(effect);
    assert_int_equal(effect->is.reply.client, client);
    assert_true(effect->is.reply.last);
    assert_int_equal(control_reply_decode(effect->is.reply.message, &arena, &reply), 0);
    assert_int_equal(reply.exit_status, exit_status);
    assert_int_equal(reply.unreachable_count, unreachable_count);
    assert_int_equal(reply.complete, !unreachable_count);
    arena_deinit(&arena);
}

static void unreachable_nodes_make_answer_incomplete(void **state)
{
    (void)state;
    struct answer *answer = new_answer(ANNA, 1);
    answer_unreachable(answer, "nas");
    answer_unreachable(answer, "nas"); // a repeated node is counted once
    answer_unreachable(answer, "laptop");
    answer_finish(&core->answers, answer, 0);
    assert_final_reply(ANNA, 5, 2);
    answer = new_answer(ANNA, 1);
    answer_unreachable(answer, "nas");
    answer_finish(&core->answers, answer, 1); // an error status overrides "incomplete"
    assert_final_reply(ANNA, 1, 1);
    answer_finish(&core->answers, new_answer(ANNA, 1), 0);
    assert_final_reply(ANNA, 0, 0);
    assert_int_equal(core->answers.count, 0);
}

static void disconnect_drops_only_that_clients_requests(void **state)
{
    (void)state;
    struct answer_peer peers[] = {{.query = 1}, {.query = 2}, {.query = 3}};
    (void)new_answer(ANNA, 1);
    const struct answer *stays = new_answer(BERT, 2);
    (void)new_answer(ANNA, 3);
    core->answers.peers = base_copy(peers, sizeof peers);
    core->answers.peer_count = core->answers.peer_capacity = COUNT_OF(peers);
    answer_drop_client(&core->answers, ANNA);
    assert_int_equal(core->answers.count, 1);
    assert_ptr_equal(answer_find(&core->answers, 2), stays);
    assert_null(answer_find(&core->answers, 1));
    assert_int_equal(core->answers.peer_count, 1); // the client's peer queries are dropped too
    assert_int_equal(core->answers.peers[0].query, 2);
}

static void change_run(struct answers *answers, const struct ledger_occurrence *run)
{
    topics_run_changed(answers, &(struct event_row){.kind = EVENT_ROW_CLAIM, .is.claim.occurrence = *run});
}

static void finished_manual_run_wakes_its_waiter(void **state)
{
    (void)state;
    const struct ledger_occurrence cause = {.cause = {{1}}}, other = {.cause = {{2}}}, none = {0};
    struct answer *answer = new_answer(ANNA, 0), *follower = new_answer(BERT, 0);
    answer->topic = cause.cause;
    answer->deadline_ms = UINT64_MAX;
    topics_subscribe(&core->answers, answer, 500);
    topics_await(&core->answers, answer);
    answer_continue_at(&core->answers, follower, core->self.now_ms + 500);
    change_run(&core->answers, &other);
    change_run(&core->answers, &none);
    assert_int_equal(timer_expiry_ms(&core->self.timers, &answer->timer), core->self.now_ms + 500);
    change_run(&core->answers, &cause);
    assert_int_equal(timer_expiry_ms(&core->self.timers, &answer->timer), core->self.now_ms);
    assert_int_equal(timer_expiry_ms(&core->self.timers, &follower->timer), core->self.now_ms + 500);
}

static void change_between_two_queries_is_kept(void **state)
{
    (void)state;
    const struct ledger_occurrence run = {.cause = {{1}}};
    struct answer *answer = new_answer(ANNA, 0);
    answer->topic = run.cause;
    topics_subscribe(&core->answers, answer, TOPICS_LIFE_MS);
    change_run(&core->answers, &run);
    topics_subscribe(&core->answers, answer, TOPICS_LIFE_MS);
    assert_int_equal(topics_end_ms(&core->answers, answer), core->self.now_ms);
    answer_drop_client(&core->answers, ANNA);
    assert_int_equal(core->answers.client_topics.count, 0);
}

// Returns a segment of a chain in which each hash is the segment's index plus one.
static struct ledger_segment segment_of(const struct run_id *run, uint32_t index, struct bytes data)
{
    return (struct ledger_segment){.run = *run,
                                   .index = index,
                                   .previous = {{(uint8_t)index}},
                                   .hash = {{(uint8_t)(index + 1)}},
                                   .offset = index * data.size,
                                   .stream = 1,
                                   .data = data};
}

static size_t count_replies(void)
{
    size_t count = 0;
    while (support_core_next(core, EFFECT_REPLY))
        count++;
    return count;
}

static void log_segments_are_sorted_and_deduplicated(void **state)
{
    (void)state;
    static const uint32_t indexes[] = {2, 4, 3, 2, 1, 4, 3};
    struct answer *answer = new_answer(ANNA, 1);
    // Segments 0 and 1 were already sent.
    answer->output = (struct output_chain){.next_index = 2, .last = {{2}}, .offset = 2};
    for (size_t i = 0; i < COUNT_OF(indexes); i++) {
        const struct event_row row = {.kind = EVENT_ROW_SEGMENT,
                                      .is.segment = segment_of(&answer->run, indexes[i], bytes_of_text("x"))};
        answer_logs_row(answer, &row);
    }
    assert_int_equal(answer->output.count, 3);
    answer_reply_page(&core->answers, answer);
    assert_int_equal(count_replies(), 3);
    assert_int_equal(answer->output.next_index, 5);
}

static void stored_note_reaches_the_client_as_text(void **state)
{
    (void)state;
    const char *packed = REASON_CONST(SUCCESS_PATTERN_FOUND);
    const struct reason_text text = reason_text(packed);
    struct answer *answer = new_answer(ANNA, 1);
    struct control_reply reply;
    struct arena arena = {0};
    answer_logs_row(answer,
                    &(struct event_row){.kind = EVENT_ROW_SEGMENT, .is.segment.data = bytes_of_text(packed)});
    answer_reply_page(&core->answers, answer);
    const struct effect *effect = support_core_next(core, EFFECT_REPLY);
    assert_non_null(effect);
    assert_int_equal(control_reply_decode(effect->is.reply.message, &arena, &reply), 0);
    assert_true(bytes_equal(reply.is.log.data, bytes_of_text(text.text)));
    arena_deinit(&arena);
}

static void slow_reader_gets_backpressure_without_loss(void **state)
{
    (void)state;
    static uint8_t data[LIMIT_LOG_SEGMENT_SIZE_MAX];
    const struct run_id run = {{7}}, other = {{8}};
    struct answer *answer = new_answer(ANNA, 1);
    answer->stage = ANSWER_FOLLOWING;
    answer->run = run;
    answer->follow = true;
    uint32_t sent = 0;
    for (; !answer->is_behind; sent++) {
        const struct ledger_segment segment = segment_of(&run, sent, bytes_of(data, sizeof data));
        answer_log_grew(&core->answers, &segment, 1);
    }
    assert_int_equal(count_replies(), sent - 1); // the last segment is left in the store
    assert_int_equal(answer->output.next_index, sent - 1);
    answer_run_ended(&core->answers, &(struct ledger_result){.run = other});
    assert_true(answer->follow);
    answer_run_ended(&core->answers, &(struct ledger_result){.run = run});
    assert_int_equal(core->answers.count, 1); // the request stays open until the stored segment is read
    assert_false(answer->follow);
}

static void following_a_log_ends_with_the_run(void **state)
{
    (void)state;
    const struct run_id run = {{7}};
    struct answer *answer = new_answer(ANNA, 1);
    answer->stage = ANSWER_FOLLOWING;
    answer->run = run;
    answer->follow = true;
    answer_run_ended(&core->answers, &(struct ledger_result){.run = run});
    assert_final_reply(ANNA, 0, 0);
    assert_int_equal(core->answers.count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(unreachable_nodes_make_answer_incomplete),
        SUPPORT_CORE_TEST(disconnect_drops_only_that_clients_requests),
        SUPPORT_CORE_TEST(finished_manual_run_wakes_its_waiter),
        SUPPORT_CORE_TEST(change_between_two_queries_is_kept),
        SUPPORT_CORE_TEST(log_segments_are_sorted_and_deduplicated),
        SUPPORT_CORE_TEST(stored_note_reaches_the_client_as_text),
        SUPPORT_CORE_TEST(slow_reader_gets_backpressure_without_loss),
        SUPPORT_CORE_TEST(following_a_log_ends_with_the_run),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
