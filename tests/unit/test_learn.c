// test_learn.c - what others write teaches a node only what can be true now.
#include "node/core/intake/intake.h"
#include "node/core/intake/learn.h"
#include "node/core/ledger/occurrence.h"
#include "node/core/ownership/takeover.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL
#define HOUR_MS   (60 * MINUTE_MS)

enum { HOLDER = SUPPORT_NODE + 1, OTHER };

static struct support_room *const room = &support_room_fixture;
static struct node_id holder, other;
static struct job *job; // every minute, held by another node

static int set_up(void **state)
{
    static const struct definition_trigger every_minute = {
        .kind = DEFINITION_EVERY, .period_ms = MINUTE_MS, .anchor_ms = SUPPORT_WALL_MS};
    struct definition definition = support_definition("backup");
    support_room_set_up(state);
    holder = support_room_meet(room, HOLDER, NULL);
    other = support_room_meet(room, OTHER, NULL);
    definition.triggers = &every_minute;
    job = support_room_job(room, &definition);
    job->tenure.role = TENURE_NOT_MINE;
    job->tenure.epoch = (struct ledger_epoch){0};
    job->tenure.promised = (struct ledger_epoch){3, holder};
    support_room_pass(room, HOUR_MS);
    return 0;
}

static int64_t minute(int64_t number)
{
    return SUPPORT_WALL_MS + number * MINUTE_MS;
}

static void name_run(struct ledger_claim *claim)
{
    const struct occurrence_id id = occurrence_id_of(&claim->occurrence);
    claim->run = run_id_of(&id, &claim->executor, claim->executor_generation, claim->attempt);
}

// As an honest node would claim it.
static struct event_row claim_by(const struct node_id *signer, int64_t due)
{
    const struct known_key key = schedule_key(&room->schedule, job, &job->triggers[0], minute(due));
    struct event_row row = {.kind = EVENT_ROW_CLAIM, .signer = *signer};
    row.is.claim = schedule_claim_of(&room->schedule, job, &key, 1);
    row.is.claim.executor = *signer;
    name_run(&row.is.claim);
    row.is.claim.epoch = (struct ledger_epoch){3, *signer};
    row.is.claim.at_ms = minute(due) - SCHEDULE_AHEAD_MS;
    return row;
}

static struct event_row result_of(const struct event_row *claim, enum ledger_status status)
{
    struct event_row row = {.kind = EVENT_ROW_RESULT, .signer = claim->signer};
    row.is.result = (struct ledger_result){.occurrence = claim->is.claim.occurrence,
                                           .run = claim->is.claim.run,
                                           .attempt = 1,
                                           .status = status,
                                           .reason = "",
                                           .started_ms = claim->is.claim.occurrence.due_ms,
                                           .ended_ms = claim->is.claim.occurrence.due_ms + 1,
                                           .count = 1,
                                           .generation = 1};
    return row;
}

static const struct known_due *known_at(int64_t due)
{
    const struct known_key key = schedule_key(&room->schedule, job, &job->triggers[0], minute(due));
    return known_find(&job->known, &key);
}

// Seed 8000153. Of an owner that left, the next claim came, but not the verdict of the pause before it.
static void who_holds_the_job_decides_what_is_to_come(void **state)
{
    (void)state;
    const struct event_row row = claim_by(&holder, 61);
    learn_row(&room->intake, &row);
    assert_non_null(known_at(61));
    assert_int_equal(job->triggers[0].cursor.decided_ms,
                     SUPPORT_WALL_MS); // what lies between is not told yet
    const struct event_row before = claim_by(&holder, 60);
    learn_row(&room->intake, &before);
    assert_int_equal(job->triggers[0].cursor.decided_ms,
                     minute(60)); // that has come: it speaks for all before it
    learn_row(&room->intake, &row);
    assert_int_equal(job->triggers[0].cursor.decided_ms, minute(61));
}

// It was read from the disk as the holder's word on all that was due before, and what nobody had seen to was
// forgotten.
static void what_was_claimed_before_holding_the_job_speaks_for_nothing_else(void **state)
{
    (void)state;
    struct event_row early = claim_by(&holder, 50);
    const struct event_row now = claim_by(&holder, 50);
    early.is.claim.epoch.number = 1;
    room->self.is_ready = false;
    learn_row(&room->intake, &early);
    assert_non_null(known_at(50));
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS);
    learn_row(&room->intake, &now);
    assert_int_equal(job->triggers[0].cursor.decided_ms, minute(50));
}

static void others_reserve_nothing_and_are_heard_of_the_past(void **state)
{
    (void)state;
    const struct event_row ahead = claim_by(&other, 61), past = claim_by(&other, 59);
    learn_row(&room->intake, &ahead);
    assert_null(known_at(61));
    learn_row(&room->intake, &past);
    assert_non_null(known_at(59));
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS);
    assert_memory_equal(&job->tenure.promised.node, &holder,
                        sizeof holder); // a claim makes nobody the holder
}

static void a_dishonest_claim_teaches_nothing(void **state)
{
    (void)state;
    struct event_row rows[6];
    for (size_t i = 0; i < COUNT_OF(rows); i++)
        rows[i] = claim_by(&holder, 50);
    rows[0].is.claim.executor = other;                // with a run that is not its executor's
    rows[1].is.claim.epoch.number = 0;                // without having taken the job
    rows[2].is.claim.epoch.node = other;              // in the name of another
    rows[3].is.claim.occurrence.due_ms++;             // what is not due
    rows[4].is.claim.at_ms -= HOUR_MS;                // far too early
    rows[5].is.claim.occurrence.life = job->life + 2; // of another life
    name_run(&rows[3].is.claim);
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        learn_row(&room->intake, &rows[i]);
        assert_int_equal(job->known.count, 0);
    }
    const struct event_row honest = claim_by(&holder, 50);
    learn_row(&room->intake, &honest);
    assert_int_equal(job->known.count, 1);
}

static void what_lies_far_ahead_is_history_of_a_wrong_clock(void **state)
{
    (void)state;
    const struct event_row near = claim_by(&holder, 61), far = claim_by(&holder, 62);
    learn_row(&room->intake, &near);
    assert_false(room->self.clock.holds_unborn);
    learn_row(&room->intake, &far); // two minutes: claims come seconds ahead, clocks differ by a minute
    assert_null(known_at(62));
    assert_true(room->self.clock.holds_unborn);
}

static void it_is_false_only_where_the_time_is_known(void **state)
{
    (void)state;
    const struct event_row near = claim_by(&holder, 90), far = claim_by(&holder, 91);
    assert_false(learn_is_false(&room->intake, &near));
    assert_true(learn_is_false(&room->intake, &far));
    room->self.clock.apart_ms = 2 * HOUR_MS; // of two that differ nobody knows which one is right
    assert_false(learn_is_false(&room->intake, &far));
    room->self.clock.apart_ms = 0;
    room->self.clock.is_begun = false;
    assert_false(learn_is_false(&room->intake, &far));
}

static void who_was_expelled_reserves_nothing(void **state)
{
    (void)state;
    const struct event_row row = claim_by(&holder, 61);
    support_room_expel(room, HOLDER);
    learn_row(&room->intake, &row);
    assert_int_equal(job->known.count, 0);
}

static void what_an_expelled_node_has_done_stays_done(void **state)
{
    (void)state;
    struct event_row claim = claim_by(&other, 60);
    claim.is.claim.epoch.number += 5;
    const struct event_row result = result_of(&claim, LEDGER_OK);
    const struct tenure before = job->tenure;
    support_room_expel(room, OTHER);
    learn_row(&room->intake, &claim);
    learn_row(&room->intake, &result);
    assert_int_equal(known_at(60)->attempts[0].status, LEDGER_OK);
    assert_memory_equal(&job->tenure, &before, sizeof before);
}

static void one_signer_fills_no_memory(void **state)
{
    (void)state;
    struct event_row row = claim_by(&other, 1);
    row.is.claim.occurrence.schedule_version = 9; // whose due times nobody here can check
    for (int64_t i = 1; i <= LEARN_OF_ONE_MAX + 5; i++) {
        row.is.claim.occurrence.due_ms = SUPPORT_WALL_MS + i;
        name_run(&row.is.claim);
        learn_row(&room->intake, &row);
    }
    assert_int_equal(job->known.count, LEARN_OF_ONE_MAX);
    const struct event_row row_of_holder = claim_by(&holder, 50);
    learn_row(&room->intake, &row_of_holder);
    assert_non_null(known_at(50));
}

static void a_result_of_the_future_is_no_news(void **state)
{
    (void)state;
    const struct event_row ahead = claim_by(&other, 61), past = claim_by(&other, 60);
    const struct event_row later = result_of(&ahead, LEDGER_OK), now = result_of(&past, LEDGER_OK);
    learn_row(&room->intake, &later);
    assert_null(known_at(61));
    learn_row(&room->intake, &now);
    assert_int_equal(known_at(60)->status, LEDGER_OK);
    assert_int_equal(job->outcomes.last.due_ms, minute(60));
}

static void the_owner_hears_of_a_failure_and_tries_again(void **state)
{
    (void)state;
    struct definition definition = support_definition("retried");
    definition.retry_times = 1;
    job = support_room_job(room, &definition);
    job->triggers[0].cursor.decided_ms = room->self.wall_ms;
    int64_t due_ms = room->self.wall_ms - 20000; // a full minute
    const struct ledger_claim claim = support_room_claim(room, job, due_ms, &other);
    job->known.take++; // this node has taken the job since, and was told that it runs there
    known_mark_running(&job->known, &claim.run, &job->tenure.epoch);
    const struct event_row claimed = {.kind = EVENT_ROW_CLAIM, .signer = other, .is.claim = claim};
    const struct event_row failed = result_of(&claimed, LEDGER_FAILED);
    learn_row(&room->intake, &failed);
    assert_int_equal(room->ledger.writer.claim_count, 1);
    assert_int_equal(room->ledger.writer.claims[0].attempt, 2);
}

static void a_cursor_speaks_for_what_it_does_not_name(void **state)
{
    (void)state;
    struct event_row row = {.kind = EVENT_ROW_CURSOR, .signer = other};
    row.is.cursor = (struct ledger_cursor){.job = "main/backup",
                                           .life = 1,
                                           .schedule_version = 1,
                                           .decided_ms = minute(50),
                                           .epoch = {3, holder}};
    learn_row(&room->intake, &row);
    assert_int_equal(job->triggers[0].cursor.decided_ms,
                     SUPPORT_WALL_MS); // so it counts from the holder alone
    row.signer = holder;
    learn_row(&room->intake, &row);
    assert_int_equal(job->triggers[0].cursor.decided_ms, minute(50) - LEARN_AHEAD_MS);
    row.signer = room->self.id;
    room->self.is_ready = false; // and from this node's own disk
    learn_row(&room->intake, &row);
    assert_int_equal(job->triggers[0].cursor.decided_ms, minute(50));
}

static void what_others_do_for_themselves_is_no_concern(void **state)
{
    (void)state;
    job->spec.is_per_node = true;
    struct event_row row = claim_by(&other, 50);
    row.is.claim.occurrence.target = other;
    name_run(&row.is.claim);
    learn_row(&room->intake, &row);
    assert_int_equal(job->known.count, 0);
    row = claim_by(&room->self.id, 50);
    assert_memory_equal(&row.is.claim.occurrence.target, &room->self.id, sizeof other);
    learn_row(&room->intake, &row);
    assert_int_equal(job->known.count, 1);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_room_tear_down)

// The holder's clock is ahead. What it said of the due times before reaches into the future: nobody learns
// it.
static void what_is_seen_to_long_after_speaks_for_nothing_else(void **state)
{
    (void)state;
    const struct event_row stray = claim_by(&other, 50);
    struct event_row again = claim_by(&holder, 50), caught_up = claim_by(&holder, 20);
    const struct event_row closed = {.kind = EVENT_ROW_VERDICT,
                                     .signer = holder,
                                     .is.verdict = {.occurrence = stray.is.claim.occurrence,
                                                    .last_due_ms = minute(50),
                                                    .count = 1,
                                                    .status = LEDGER_MISSED,
                                                    .at_ms = minute(180)}};
    again.is.claim.at_ms = minute(180);
    learn_row(&room->intake, &stray);
    learn_row(&room->intake, &again);
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS);
    learn_row(&room->intake, &closed);
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS);
    struct event_row first = claim_by(&holder, 40); // seed 1070002279
    first.is.claim.at_ms = minute(180);
    learn_row(&room->intake, &first);
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS);
    caught_up.is.claim.at_ms = minute(60); // seed 1080009481: the clock that reads it may be false too
    learn_row(&room->intake, &caught_up);
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS);
    job->triggers[0].cursor.decided_ms = minute(19); // it counts where it follows
    learn_row(&room->intake, &caught_up);
    assert_int_equal(job->triggers[0].cursor.decided_ms, minute(20));
}

static void a_cursor_of_before_holding_the_job_hides_nothing_that_is_recent(void **state)
{
    (void)state;
    struct event_row row = {.kind = EVENT_ROW_CURSOR, .signer = holder};
    row.is.cursor = (struct ledger_cursor){.job = "main/backup",
                                           .life = 1,
                                           .schedule_version = 1,
                                           .decided_ms = minute(50),
                                           .epoch = {1, holder}};
    learn_row(&room->intake, &row);
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS);
    support_room_pass(room, LEARN_OLD_CURSOR_MS);
    learn_row(&room->intake, &row);
    assert_int_equal(job->triggers[0].cursor.decided_ms, minute(50) - LEARN_AHEAD_MS);
}

// Seeds 8100051, 8200317. A broken disk forgot the claims, and the runner remembered one run.
static void a_run_that_stands_alone_hides_no_due_time_before_it(void **state)
{
    (void)state;
    const struct event_row claim = claim_by(&holder, 30), result = result_of(&claim, LEDGER_OK);
    learn_row(&room->intake, &result);
    assert_non_null(known_at(30));
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS);
}

// Who takes a job over claims again whatever was claimed of it, by a liar as well.
static void what_was_claimed_here_before_its_turn_speaks_for_nothing_else(void **state)
{
    (void)state;
    struct event_row early = claim_by(&room->self.id, 50);
    early.is.claim.at_ms = minute(49);
    room->self.is_ready = false;
    learn_row(&room->intake, &early);
    assert_non_null(known_at(50));
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(who_holds_the_job_decides_what_is_to_come),
        TEST(what_was_claimed_before_holding_the_job_speaks_for_nothing_else),
        TEST(others_reserve_nothing_and_are_heard_of_the_past),
        TEST(a_dishonest_claim_teaches_nothing),
        TEST(what_lies_far_ahead_is_history_of_a_wrong_clock),
        TEST(it_is_false_only_where_the_time_is_known),
        TEST(who_was_expelled_reserves_nothing),
        TEST(what_an_expelled_node_has_done_stays_done),
        TEST(one_signer_fills_no_memory),
        TEST(a_result_of_the_future_is_no_news),
        TEST(the_owner_hears_of_a_failure_and_tries_again),
        TEST(a_cursor_speaks_for_what_it_does_not_name),
        TEST(what_others_do_for_themselves_is_no_concern),
        TEST(what_is_seen_to_long_after_speaks_for_nothing_else),
        TEST(a_cursor_of_before_holding_the_job_hides_nothing_that_is_recent),
        TEST(a_run_that_stands_alone_hides_no_due_time_before_it),
        TEST(what_was_claimed_here_before_its_turn_speaks_for_nothing_else),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
