// test_api_why.c - why a due time ran, did not, or was none: in order, and without what is beside the point.
#include "node/core/api/told.h"
#include "node/core/client/answer.h"
#include "node/core/event.h"
#include "proto/message.h"
#include "proto/reason.h"
#include "tests/unit/support_client.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

enum { OTHER = SUPPORT_NODE + 1, NOW = 60 }; // minutes after SUPPORT_WALL_MS

static struct support_room *const room = &support_room_fixture;
static struct node_id other;
static struct job *job; // every full minute

static int set_up(void **state)
{
    static const struct definition_trigger every_minute = {
        .kind = DEFINITION_EVERY, .period_ms = MINUTE_MS, .anchor_ms = SUPPORT_WALL_MS};
    struct definition definition = support_definition("backup");
    definition.triggers = &every_minute;
    support_room_set_up(state);
    other = support_room_meet(room, OTHER, NULL);
    job = support_room_job(room, &definition);
    support_room_pass(room, NOW * MINUTE_MS);
    return 0;
}

static int64_t minute(int64_t number)
{
    return SUPPORT_WALL_MS + number * MINUTE_MS;
}

static void ask(int64_t at_ms)
{
    support_client_ask(room, (struct control_request){
                                 .kind = CONTROL_WHY, .job = "main/backup", .at_ms = at_ms, .local = true});
}

static const struct support_heard *hear(void)
{
    support_client_rows_done(room);
    const struct support_heard *heard = support_client_hear(room);
    assert_true(heard->is_over);
    assert_int_equal(heard->replies[0].kind, CONTROL_REPLY_WHY);
    return heard;
}

static const struct control_why *why(int64_t at_ms)
{
    ask(at_ms);
    support_client_rows_done(room); // nothing is written about it
    return &hear()->replies[0].is.why;
}

static void what_nobody_wrote_about_is_explained_by_the_schedule(void **state)
{
    (void)state;
    const struct control_why *told = why(minute(5) + 30000);
    assert_false(told->is_due);
    assert_int_equal(told->before_ms, minute(5));
    assert_int_equal(told->after_ms, minute(6));
    assert_int_equal(reason_code(told->reason), REASON_WHY_NOT_DUE);
    assert_int_equal(reason_code(why(minute(NOW + 1))->reason), REASON_WHY_IN_FUTURE);
    job->spec.since = (uint64_t)minute(4) << 16;
    assert_int_equal(reason_code(why(minute(4))->reason), REASON_WHY_BEFORE_SCHEDULE);
    assert_int_equal(reason_code(why(minute(5))->reason), REASON_WHY_NO_RECORD);
    jobs_set_problem(job, "there is no user bob");
    assert_string_equal(why(minute(5))->reason, "there is no user bob");
}

static void without_a_time_the_newest_due_time_is_meant(void **state)
{
    (void)state;
    support_room_pass(room, 10000);
    assert_int_equal(why(0)->due_ms, minute(NOW));
}

static void a_job_that_never_was_is_not_explained(void **state)
{
    (void)state;
    support_client_ask(room, (struct control_request){.kind = CONTROL_WHY, .job = "main/typo"});
    assert_int_equal(support_client_hear(room)->last.exit_status, 4);
}

// --- the story ---

static void wrote(const struct node_id *node, const char *about, int64_t at_ms, const char *what)
{
    struct event_row row = {.kind = EVENT_ROW_STORY};
    row.is.story = (struct event_story){.stamp = (uint64_t)at_ms << 16, .node = *node, .what = what};
    snprintf(row.is.story.job, sizeof row.is.story.job, "%s", about);
    support_client_row(room, &row, node);
}

static void begin_story(void)
{
    struct event_row row = {.kind = EVENT_ROW_RESULT, .signer = room->self.id};
    row.is.result = (struct ledger_result){
        .occurrence = {.job = "main/backup", .life = 1, .schedule_version = 1, .due_ms = minute(5)},
        .run = {{0xab}},
        .attempt = 1,
        .status = LEDGER_FAILED,
        .reason = "",
        .started_ms = minute(5) + 10,
        .ended_ms = minute(5) + 2000,
        .exit_code = 3,
        .count = 1,
        .generation = 1};
    ask(minute(5));
    support_client_row(room, &row, &room->self.id);
    support_client_rows_done(room);
}

static void of_those_due_at_one_time_the_one_with_the_named_run_is_meant(void **state)
{
    (void)state;
    for (uint8_t named = 1; named <= 2; named++) {
        support_client_ask(room, (struct control_request){.kind = CONTROL_WHY,
                                                          .job = "main/backup",
                                                          .at_ms = minute(5),
                                                          .run = named == 1 ? "01" : "02",
                                                          .local = true});
        for (uint8_t i = 1; i <= 2; i++) {
            struct event_row row = {.kind = EVENT_ROW_RESULT, .signer = i == 1 ? room->self.id : other};
            row.is.result = (struct ledger_result){
                .occurrence = {.job = "main/backup", .life = 1, .target = row.signer, .due_ms = minute(5)},
                .run = {{i}},
                .attempt = 1,
                .status = LEDGER_OK,
                .reason = "",
                .count = 1};
            support_client_row(room, &row, &row.signer);
        }
        support_client_rows_done(room);
        assert_int_equal(hear()->replies[0].is.why.run.b[0], named);
    }
}

// The lines, and nothing else, in this order.
static void told(const char *const *lines, size_t count)
{
    const struct support_heard *heard = hear();
    assert_int_equal(heard->replies[0].is.why.status, LEDGER_FAILED);
    assert_int_equal(heard->count, 1 + count);
    for (size_t i = 0; i < count; i++)
        assert_string_equal(reason_text(heard->replies[1 + i].is.story.what).text, lines[i]);
}

static void lines_of_all_nodes_are_put_in_order_and_told_once(void **state)
{
    (void)state;
    static const char *const lines[] = {"took the job", "started run ab000000", "the disk is slow",
                                        "failed: exit 3; no output", "replicas 1/2: node-100"};
    begin_story();
    wrote(&room->self.id, "main/backup", minute(5) + 1000, "the disk is slow");
    wrote(&other, "main/backup", minute(5) - 1000, "took the job");
    wrote(&room->self.id, "main/backup", minute(5) + 1500, "the disk is slow"); // read again, written again
    told(lines, COUNT_OF(lines));
}

static void what_a_node_says_of_itself_is_told_if_it_had_to_do_with_it(void **state)
{
    (void)state;
    static const char *const lines[] = {"started run ab000000", "takes work again",
                                        "failed: exit 3; no output", "replicas 1/2: node-100"};
    const struct node_id stranger = {{9}};
    begin_story();
    wrote(&stranger, "", minute(5) + 500, "was drained by a person");
    wrote(&room->self.id, "", minute(5) + 600, "takes work again");
    told(lines, COUNT_OF(lines));
}

static void what_is_about_another_due_time_is_left_out(void **state)
{
    (void)state;
    static const char *const lines[] = {"started run ab000000", "failed: exit 3; no output",
                                        "replicas 1/2: node-100"};
    struct event_row row = {.kind = EVENT_ROW_STORY};
    begin_story();
    row.is.story = (struct event_story){.job = "main/backup",
                                        .occurrence = {{1}},
                                        .stamp = (uint64_t)minute(5) << 16,
                                        .node = room->self.id,
                                        .what = "attempt 2 will follow attempt 1"};
    support_client_row(room, &row, &room->self.id);
    told(lines, COUNT_OF(lines));
}

static void the_longest_entry_that_a_peer_may_send_is_not_cut(void **state)
{
    (void)state;
    char line[LIMIT_TEXT_SIZE_MAX + 1] = "";
    while (strlen(line) < LIMIT_TEXT_SIZE_MAX)
        strcat(line, "ä");
    begin_story();
    wrote(&other, "main/backup", minute(5), line);
    assert_int_equal(strlen(hear()->replies[1].is.story.what), LIMIT_TEXT_SIZE_MAX);
}

static void a_node_tells_its_own_story_and_of_names_that_jobs_can_have(void **state)
{
    (void)state;
    struct buffer body = {0};
    struct message_story stories[] = {
        {.job = "main/backup", .stamp = 1, .node = room->self.id, .what = "forged"},
        {.job = "backup", .stamp = 2, .node = other, .what = "no reply holds it"},
        {.job = "main/backup", .stamp = 3, .node = other, .what = "its own"}};
    support_client_ask(room, (struct control_request){.kind = CONTROL_STORY});
    message_told_encode(&(struct message_told){.number = room->answers.items[0]->query,
                                               .done = true,
                                               .stories = stories,
                                               .story_count = COUNT_OF(stories)},
                        &body);
    assert_true(told_received(&room->api, &other, buffer_view(&body)));
    buffer_deinit(&body);
    support_client_rows_done(room);
    const struct support_heard *heard = support_client_hear(room);
    assert_int_equal(heard->count, 1);
    assert_string_equal(heard->replies[0].is.story.what, "its own");
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_room_tear_down)

static void a_claim_within_a_stretch_has_its_verdict(void **state)
{
    (void)state;
    const struct event_row claim = {.kind = EVENT_ROW_CLAIM,
                                    .signer = other,
                                    .is.claim = support_room_claim(room, job, minute(5), &other)};
    struct event_row stretch = {.kind = EVENT_ROW_VERDICT, .signer = other};
    stretch.is.verdict = (struct ledger_verdict){.occurrence = claim.is.claim.occurrence,
                                                 .last_due_ms = minute(6),
                                                 .count = 3,
                                                 .status = LEDGER_SKIPPED,
                                                 .reason = "paused by ann"};
    stretch.is.verdict.occurrence.due_ms = minute(4);
    ask(minute(5));
    support_client_row(room, &claim, &other);
    support_client_row(room, &stretch, &other);
    support_client_rows_done(room);
    const struct control_why *told = &hear()->replies[0].is.why;
    assert_int_equal(told->status, LEDGER_SKIPPED);
    assert_string_equal(told->reason, "paused by ann");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(what_nobody_wrote_about_is_explained_by_the_schedule),
        TEST(without_a_time_the_newest_due_time_is_meant),
        TEST(a_job_that_never_was_is_not_explained),
        TEST(of_those_due_at_one_time_the_one_with_the_named_run_is_meant),
        TEST(lines_of_all_nodes_are_put_in_order_and_told_once),
        TEST(what_a_node_says_of_itself_is_told_if_it_had_to_do_with_it),
        TEST(what_is_about_another_due_time_is_left_out),
        TEST(the_longest_entry_that_a_peer_may_send_is_not_cut),
        TEST(a_node_tells_its_own_story_and_of_names_that_jobs_can_have),
        TEST(a_claim_within_a_stretch_has_its_verdict),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
