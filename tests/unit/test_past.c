// test_past.c - schedules that are over: each due time they had gets its outcome, once.
#include "node/core/intake/ask.h"
#include "node/core/intake/intake.h"
#include "node/core/intake/past.h"
#include "proto/reason.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

enum { OTHER = SUPPORT_NODE + 1, OVER = 60 };

static struct support_room *const room = &support_room_fixture;
static struct job *job; // every minute, until it is changed or deleted at minute OVER

static int64_t minute(int64_t number)
{
    return SUPPORT_WALL_MS + number * MINUTE_MS;
}

static struct definition defined(void)
{
    static const struct definition_trigger every_minute = {
        .kind = DEFINITION_EVERY, .period_ms = MINUTE_MS, .anchor_ms = SUPPORT_WALL_MS};
    struct definition definition = support_definition("backup");
    definition.triggers = &every_minute;
    return definition;
}

static int set_up(void **state)
{
    support_room_set_up(state);
    support_room_wait(room, NULL);
    return 0;
}

static void follow(void)
{
    support_room_pass(room, minute(OVER + 1) - room->self.wall_ms);
    past_follow(&room->intake, jobs_row(&room->jobs, "main/backup"), job);
}

// Somebody gives the job another schedule, which begins at minute OVER.
static void change(const struct definition *before)
{
    struct definition after = defined();
    struct support_record record = {0};
    job = support_room_job(room, before);
    after.version = after.schedule_version = after.authority_number = 2;
    after.stamp = after.since = stamp_of_wall_ms(minute(OVER));
    record.id = support_sign_definition(&room->paper.alice, &after, &record.envelope);
    support_room_take(room, record);
    follow();
}

static struct answer *look(void)
{
    support_room_pass(room, PAST_FIRST_MS);
    past_tick(&room->intake);
    return room->answers.count ? room->answers.items[0] : NULL;
}

static void is_verdict(size_t at, enum ledger_status status, int64_t first, int64_t last)
{
    assert_true(at < room->ledger.writer.verdict_count);
    const struct ledger_verdict *verdict = &room->ledger.writer.verdicts[at];
    assert_int_equal(verdict->status, status);
    assert_int_equal(verdict->occurrence.schedule_version, 1);
    assert_int_equal(verdict->occurrence.due_ms, minute(first));
    assert_int_equal(verdict->last_due_ms, minute(last));
    assert_int_equal(verdict->count, last - first + 1);
}

static void is_settled(size_t verdict_count)
{
    assert_int_equal(room->ledger.writer.verdict_count, verdict_count);
    assert_int_equal(room->ledger.writer.cursor_count, 1);
    assert_int_equal(room->ledger.writer.cursors[0].decided_ms, minute(OVER));
    assert_int_equal(room->intake.past.count, 0);
    assert_int_equal(room->answers.count, 0);
}

static void what_nobody_saw_to_was_missed(void **state)
{
    (void)state;
    const struct definition definition = defined();
    change(&definition);
    past_tick(&room->intake);
    assert_int_equal(room->answers.count, 0); // an owner that is there sees to it itself
    struct answer *answer = look();
    assert_int_equal(support_room_next(room, EFFECT_QUERY)->is.query.kind, EFFECT_QUERY_DUE);
    past_answered(&room->intake, answer); // this disk knows nothing: everybody is asked
    assert_int_equal(room->ledger.writer.verdict_count, 0);
    assert_non_null(support_room_next(room, EFFECT_QUERY));
    past_answered(&room->intake, answer);
    is_verdict(0, LEDGER_MISSED, 1, OVER);
    is_settled(1);
}

static void a_schedule_that_was_decided_to_its_end_needs_nothing(void **state)
{
    (void)state;
    const struct definition definition = defined();
    change(&definition);
    struct event_row row = {.kind = EVENT_ROW_CURSOR, .signer = {{1}}};
    row.is.cursor = (struct ledger_cursor){
        .job = "main/backup", .life = 1, .schedule_version = 1, .decided_ms = minute(OVER) - 1};
    past_learn(&room->intake, &row); // by another node, and not of the end: it proves nothing
    assert_int_equal(room->intake.past.items[0].decided_ms[0], SUPPORT_WALL_MS);
    row.is.cursor.decided_ms = minute(OVER);
    past_learn(&room->intake, &row);
    assert_null(look());
    assert_int_equal(room->intake.past.count, 0);
}

static void a_schedule_that_goes_on_is_not_over(void **state)
{
    (void)state;
    const struct definition definition = defined();
    job = support_room_job(room, &definition);
    follow();
    assert_int_equal(room->intake.past.count, 0);
}

static void a_blackout_parts_what_was_missed(void **state)
{
    (void)state;
    const struct definition_blackout blackout = {.from_ms = SUPPORT_WALL_MS + 10 * MINUTE_MS,
                                                 .length_ms = 5 * MINUTE_MS};
    struct definition definition = defined();
    definition.blackouts = &blackout;
    definition.blackout_count = 1;
    change(&definition);
    struct answer *answer = look();
    past_answered(&room->intake, answer);
    past_answered(&room->intake, answer);
    is_verdict(0, LEDGER_MISSED, 1, 9);
    is_verdict(1, LEDGER_SKIPPED, 10, 14);
    is_verdict(2, LEDGER_MISSED, 15, OVER);
    is_settled(3);
}

// A claim by the other node of the due time of that minute, as its disk tells.
static struct event_row claim_by(const struct node_id *signer, int64_t due)
{
    struct event_row row = {.kind = EVENT_ROW_CLAIM, .signer = *signer};
    row.is.claim = (struct ledger_claim){
        .occurrence = {.job = "main/backup", .life = 1, .schedule_version = 1, .due_ms = minute(due)},
        .run = {{(uint8_t)due}},
        .executor = *signer,
        .executor_generation = 1,
        .attempt = 1,
        .epoch = {1, *signer},
        .count = 1,
        .at_ms = minute(due)};
    return row;
}

static void what_somebody_tells_of_is_left_out_and_what_it_gave_up_is_closed(void **state)
{
    (void)state;
    const struct node_id other = {{1}};
    const struct definition definition = defined();
    change(&definition);
    struct answer *answer = look();
    past_answered(&room->intake, answer);
    const struct event_row given_up = claim_by(&other, 20), ran = claim_by(&other, 30);
    struct event_row result = {.kind = EVENT_ROW_RESULT, .signer = other};
    result.is.result = (struct ledger_result){.occurrence = ran.is.claim.occurrence,
                                              .run = ran.is.claim.run,
                                              .attempt = 1,
                                              .status = LEDGER_OK,
                                              .reason = "",
                                              .count = 1};
    history_row(&answer->gather, &given_up, &other);
    history_row(&answer->gather, &ran, &other);
    history_row(&answer->gather, &result, &other);
    past_answered(&room->intake, answer);
    is_verdict(0, LEDGER_MISSED, 1, 19);
    is_verdict(1, LEDGER_MISSED, 21, 29);
    is_verdict(2, LEDGER_MISSED, 31, OVER);
    is_verdict(3, LEDGER_LOST, 20, 20); // nobody knows that node
    is_settled(4);
}

static void a_run_that_goes_on_is_waited_for(void **state)
{
    (void)state;
    const struct definition definition = defined();
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    change(&definition);
    room->intake.past.items[0].has_claims = true; // then it is for who saw it
    struct answer *answer = look();
    past_answered(&room->intake, answer);
    const struct event_row claim = claim_by(&other, 20);
    history_row(&answer->gather, &claim, &other);
    answer->live = base_copy(&(struct answer_live_run){.run = claim.is.claim.run}, sizeof *answer->live);
    answer->live_count = 1;
    past_answered(&room->intake, answer);
    assert_int_equal(room->ledger.writer.cursor_count, 0);
    assert_int_equal(room->intake.past.count, 1);
    support_room_pass(room, PAST_AGAIN_MS);
    assert_non_null(look());
}

static void a_deleted_job_has_missed_what_came_before_its_end(void **state)
{
    (void)state;
    const struct definition definition = defined();
    job = support_room_job(room, &definition);
    support_room_take(room, support_delete(&room->paper, &room->paper.alice, "backup", 2, OVER * MINUTE_MS));
    follow();
    assert_true(room->intake.past.items[0].is_deleted);
    struct answer *answer = look();
    past_answered(&room->intake, answer);
    past_answered(&room->intake, answer);
    is_verdict(0, LEDGER_MISSED, 1, OVER);
    assert_non_null(
        strstr(reason_text(room->ledger.writer.verdicts[0].reason).text, "before the job was deleted"));
    is_settled(1);
}

static void who_is_not_first_waits_a_minute_for_each_before_it(void **state)
{
    (void)state;
    const struct definition definition = defined();
    struct owner_rank rank;
    size_t place = 0;
    (void)support_room_meet(room, OTHER, NULL);
    (void)support_room_meet(room, OTHER + 1, NULL);
    change(&definition);
    owner_rank(&room->jobs, job, NULL, 0, &rank);
    while (!node_id_equal(&rank.nodes[place], &room->self.id))
        place++;
    assert_true(place > 0); // else this tests nothing
    const uint64_t turn_ms = room->intake.past.items[0].noted_ms + place * PAST_NEXT_MS;
    while (!look())
        assert_true(room->self.now_ms < turn_ms + PAST_AGAIN_MS);
    assert_true(room->self.now_ms >= turn_ms);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_room_tear_down)

// Seed 1080004681: while clocks are disputed, what reaches into the future is gathered like all else.
static void a_verdict_that_may_be_undone_settles_nothing(void **state)
{
    (void)state;
    const struct definition definition = defined();
    struct event_row row = {.kind = EVENT_ROW_VERDICT, .signer = {{1}}};
    row.is.verdict = (struct ledger_verdict){.occurrence = claim_by(&row.signer, 1).is.claim.occurrence,
                                             .last_due_ms = minute(180),
                                             .count = 180,
                                             .status = LEDGER_MISSED,
                                             .reason = "",
                                             .at_ms = minute(180)};
    change(&definition);
    struct answer *answer = look();
    past_answered(&room->intake, answer);
    history_row(&answer->gather, &row, &row.signer);
    past_answered(&room->intake, answer);
    is_verdict(0, LEDGER_MISSED, 1, OVER);
    is_settled(1);
}

// Seed 559: its own cursor was of a false time, and the verdict that led there is undone.
static void what_was_decided_in_a_false_time_settles_nothing(void **state)
{
    (void)state;
    const struct definition definition = defined();
    struct event_row row = {.kind = EVENT_ROW_CURSOR, .signer = room->self.id};
    row.is.cursor = (struct ledger_cursor){
        .job = "main/backup", .life = 1, .schedule_version = 1, .decided_ms = minute(OVER + 660)};
    job = support_room_job(room, &definition);
    job->triggers[0].cursor.decided_ms = row.is.cursor.decided_ms;
    support_room_take(room, support_delete(&room->paper, &room->paper.alice, "backup", 2, OVER * MINUTE_MS));
    follow();
    past_learn(&room->intake, &row);
    struct answer *answer = look();
    past_answered(&room->intake, answer);
    assert_int_equal(room->answers.count, 1); // the others are asked
    past_answered(&room->intake, answer);
    is_verdict(0, LEDGER_MISSED, 1, OVER);
    is_settled(1);
}

// Seed 69: its disk was put back to before that life began, and nobody passes on what is deleted.
static void an_own_claim_of_a_life_that_is_unknown_here_is_closed(void **state)
{
    (void)state;
    struct definition definition = defined();
    struct event_row claim = claim_by(&room->self.id, 20);
    definition.spread = DEFINITION_SPREAD_ALL;
    claim.is.claim.occurrence.life = 3;
    claim.is.claim.occurrence.target = room->self.id;
    job = support_room_job(room, &definition);
    support_room_take(room, support_delete(&room->paper, &room->paper.alice, "backup", 4, OVER * MINUTE_MS));
    follow();
    struct answer *answer = look();
    assert_false(answer->local);
    history_row(&answer->gather, &claim, &room->self.id);
    past_answered(&room->intake, answer);
    is_verdict(0, LEDGER_LOST, 20, 20); // it may have run
    assert_int_equal(room->ledger.writer.verdicts[0].occurrence.life, 3);
    answer = look(); // the life that it knew
    past_answered(&room->intake, answer);
    past_answered(&room->intake, answer);
    is_settled(0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(what_nobody_saw_to_was_missed),
        TEST(a_schedule_that_was_decided_to_its_end_needs_nothing),
        TEST(a_schedule_that_goes_on_is_not_over),
        TEST(a_blackout_parts_what_was_missed),
        TEST(what_somebody_tells_of_is_left_out_and_what_it_gave_up_is_closed),
        TEST(a_run_that_goes_on_is_waited_for),
        TEST(a_deleted_job_has_missed_what_came_before_its_end),
        TEST(who_is_not_first_waits_a_minute_for_each_before_it),
        TEST(what_was_decided_in_a_false_time_settles_nothing),
        TEST(a_verdict_that_may_be_undone_settles_nothing),
        TEST(an_own_claim_of_a_life_that_is_unknown_here_is_closed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
