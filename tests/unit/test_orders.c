// test_orders.c - what a person orders: run, run anew, cancel; carried out once or told why not.
#include "node/core/trigger/backfill.h"
#include "node/core/trigger/orders.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

static struct support_room *const room = &support_room_fixture;
static struct job *job;

static int set_up(void **state)
{
    static const struct definition_trigger every_minute = {
        .kind = DEFINITION_EVERY, .period_ms = MINUTE_MS, .anchor_ms = SUPPORT_WALL_MS};
    struct definition definition = support_definition("backup");
    support_room_set_up(state);
    definition.triggers = &every_minute;
    job = support_room_job(room, &definition);
    return 0;
}

// For ten minutes from now on.
static struct order order_of(enum order_action action)
{
    return (struct order){.random = {1},
                          .action = action,
                          .namespace_name = "main",
                          .name = "backup",
                          .life = 1,
                          .not_before_ms = room->self.wall_ms,
                          .not_after_ms = room->self.wall_ms + 10 * MINUTE_MS,
                          .stamp = stamp_of_wall_ms(room->self.wall_ms),
                          .authority_number = 2};
}

static void give(const struct order *order)
{
    struct support_record record = {0};
    record.id = support_sign_order(&room->paper.alice, order, &record.envelope);
    support_room_take(room, record);
    orders_take_up(&room->schedule, "main/backup");
}

static void an_order_is_carried_out_once(void **state)
{
    (void)state;
    const struct order order = order_of(ORDER_RUN);
    give(&order);
    orders_take_up(&room->schedule, "main/backup"); // as by each new owner
    assert_int_equal(job->pending.count, 1);
    assert_int_equal(job->pending.items[0].cause, FRAME_ORDERED);
}

// `why JOB TIME` finds a manual run or an event's run by the time of its claim.
static void runs_requested_in_one_millisecond_get_different_times(void **state)
{
    (void)state;
    struct order order = order_of(ORDER_RUN);
    give(&order);
    order.random[0] = 2;
    give(&order);
    assert_int_equal(job->pending.count, 2);
    for (size_t i = 0; i < 2; i++) {
        const struct known_due *due = known_find(&job->known, &job->pending.items[i].key);
        assert_int_equal(due->attempts[0].claimed_ms, room->self.wall_ms + (int64_t)i);
        assert_int_equal(job->pending.items[i].start_ms, due->attempts[0].claimed_ms);
    }
}

static void an_order_for_others_or_another_life_is_left_to_them(void **state)
{
    (void)state;
    const struct node_id other = {{1}};
    struct order for_other = order_of(ORDER_RUN), for_life = order_of(ORDER_RUN);
    for_other.targets = &other;
    for_other.target_count = 1;
    for_life.life = 3;
    for_life.random[0] = 2;
    give(&for_life);
    job->spec.is_per_node = true; // else its owner hands the run over
    give(&for_other);
    job->tenure.role = TENURE_NOT_MINE;
    const struct order order = order_of(ORDER_RUN);
    give(&order);
    assert_int_equal(job->pending.count, 0);
}

static void an_order_that_nobody_took_up_is_told_as_missed(void **state)
{
    (void)state;
    const struct order order = order_of(ORDER_RUN);
    job->tenure.role = TENURE_NOT_MINE;
    give(&order);
    job->tenure.role = TENURE_OWNER;
    support_room_pass(room, 10 * MINUTE_MS + 1999);
    orders_tick(&room->schedule);
    assert_int_equal(room->ledger.writer.verdict_count, 0);
    support_room_pass(room, 1);
    orders_tick(&room->schedule);
    orders_tick(&room->schedule);
    assert_int_equal(room->ledger.writer.verdict_count, 1);
    assert_int_equal(room->ledger.writer.verdicts[0].status, LEDGER_MISSED);
}

static void past_due_times_run_anew_as_their_order_says(void **state)
{
    (void)state;
    support_room_pass(room, 60 * MINUTE_MS);
    job->triggers[0].cursor.decided_ms = room->self.wall_ms;
    struct order order = order_of(ORDER_RUN);
    order.from_ms = SUPPORT_WALL_MS + 10 * MINUTE_MS;
    order.until_ms = SUPPORT_WALL_MS + 12 * MINUTE_MS;
    give(&order);
    assert_int_equal(job->pending.count, 3); // both ends are meant
    for (int64_t i = 0; i < 3; i++) {
        assert_int_equal(job->pending.items[i].key.due_ms, order.from_ms + i * MINUTE_MS);
        assert_true(known_is_backfill(&job->pending.items[i].key));
    }
    orders_take_up(&room->schedule, "main/backup");
    assert_int_equal(job->pending.count, 3);
}

static void too_many_past_due_times_are_not_begun(void **state)
{
    (void)state;
    support_room_pass(room, (BACKFILL_COUNT_MAX + 10) * MINUTE_MS);
    struct order order = order_of(ORDER_RUN);
    order.from_ms = SUPPORT_WALL_MS + MINUTE_MS;
    order.until_ms = SUPPORT_WALL_MS + (BACKFILL_COUNT_MAX + 1) * MINUTE_MS;
    give(&order);
    assert_int_equal(job->pending.count, 0);
}

static void to_cancel_ends_what_runs_and_what_waits(void **state)
{
    (void)state;
    support_room_pass(room, MINUTE_MS);
    schedule_wake(&room->schedule, job);
    dispatch_run(&room->schedule);
    assert_int_equal(room->runs.count, 1);
    const struct order run = order_of(ORDER_RUN);
    give(&run);
    assert_int_equal(job->pending.count, 1);
    struct order cancel = order_of(ORDER_CANCEL);
    cancel.random[0] = 2;
    struct support_record record = {0};
    record.id = support_sign_order(&room->paper.alice, &cancel, &record.envelope);
    const struct record_id id = record.id;
    support_room_take(room, record);
    for (const struct table_order *row = NULL; (row = table_next_order(&room->self.table, row));)
        if (hash_equal(&row->record->id.hash, &id.hash))
            orders_follow(&room->schedule, row);
    assert_true(room->runs.items[0]->is_cancelled);
    assert_int_equal(job->pending.count, 0);
    assert_int_equal(room->ledger.writer.verdicts[0].status, LEDGER_CANCELLED);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_room_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_order_is_carried_out_once),
        TEST(runs_requested_in_one_millisecond_get_different_times),
        TEST(an_order_for_others_or_another_life_is_left_to_them),
        TEST(an_order_that_nobody_took_up_is_told_as_missed),
        TEST(past_due_times_run_anew_as_their_order_says),
        TEST(too_many_past_due_times_are_not_begun),
        TEST(to_cancel_ends_what_runs_and_what_waits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
