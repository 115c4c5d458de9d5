// test_barred.c - what happens while its job may not run: counted, told as one stretch, never started.
#include "node/core/schedule/barred.h"
#include "node/core/schedule/stall.h"
#include "proto/reason.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL
#define HOUR_MS   (60 * MINUTE_MS)

static struct support_room *const room = &support_room_fixture;

// Waits for files; not before minute 10, and not in the minutes 20 to 80.
static struct job *any_job(void)
{
    static const struct definition_trigger on_file = {
        .kind = DEFINITION_FILE, .path = "/spool", .changes = DEFINITION_FILE_CREATE};
    static const struct definition_blackout blackout = {.from_ms = SUPPORT_WALL_MS + 20 * MINUTE_MS,
                                                        .length_ms = HOUR_MS};
    struct definition definition = support_definition("import");
    definition.triggers = &on_file;
    definition.blackouts = &blackout;
    definition.blackout_count = 1;
    definition.not_before_ms = SUPPORT_WALL_MS + 10 * MINUTE_MS;
    return support_room_job(room, &definition);
}

static bool happens(struct job *job, int64_t minute)
{
    int64_t at_ms = SUPPORT_WALL_MS + minute * MINUTE_MS;
    support_room_pass(room, at_ms - room->self.wall_ms);
    return barred_is(&room->schedule, job, 0, at_ms);
}

static void is_stretch(size_t at, const char *reason, int64_t first, int64_t last, uint64_t count)
{
    assert_int_equal(room->ledger.writer.verdict_count, at + 1);
    const struct ledger_verdict *verdict = &room->ledger.writer.verdicts[at];
    assert_int_equal(verdict->status, LEDGER_SKIPPED);
    assert_string_equal(verdict->reason, reason);
    assert_int_equal(verdict->occurrence.due_ms, SUPPORT_WALL_MS + first * MINUTE_MS);
    assert_int_equal(verdict->last_due_ms, SUPPORT_WALL_MS + last * MINUTE_MS);
    assert_int_equal(verdict->count, count);
}

static void outside_of_all_bounds_nothing_is_barred(void **state)
{
    (void)state;
    struct job *job = any_job();
    assert_false(happens(job, 10));
    assert_true(happens(job, 20));
    assert_false(happens(job, 80));
}

static void a_stretch_is_written_a_minute_later_and_when_it_is_over(void **state)
{
    (void)state;
    struct job *job = any_job();
    assert_true(happens(job, 20));
    assert_true(happens(job, 20)); // the same again
    barred_tick(&room->schedule, job);
    assert_int_equal(room->ledger.writer.verdict_count, 0);
    assert_true(happens(job, 21));
    barred_tick(&room->schedule, job);
    is_stretch(0, REASON_CONST(BLACKOUT), 20, 21, 2);
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS + 21 * MINUTE_MS);
    assert_true(happens(job, 22));
    barred_tick(&room->schedule, job);
    assert_int_equal(room->ledger.writer.verdict_count, 1); // while it grows, ever less often
    support_room_pass(room, HOUR_MS);
    barred_tick(&room->schedule, job);
    is_stretch(1, REASON_CONST(BLACKOUT), 20, 22, 3);
    support_room_pass(room, HOUR_MS);
    barred_tick(&room->schedule, job);
    assert_int_equal(room->ledger.writer.verdict_count, 2);
}

static void another_reason_is_another_stretch(void **state)
{
    (void)state;
    struct job *job = any_job();
    assert_true(happens(job, 5));
    assert_true(happens(job, 25));
    is_stretch(0, REASON_CONST(BEFORE_NOT_BEFORE), 5, 5, 1);
    support_room_pass(room, HOUR_MS);
    barred_tick(&room->schedule, job);
    is_stretch(1, REASON_CONST(BLACKOUT), 25, 25, 1);
}

static void what_an_owner_before_has_counted_is_not_counted_again(void **state)
{
    (void)state;
    struct job *job = any_job();
    job->triggers[0].cursor.decided_ms = SUPPORT_WALL_MS + 25 * MINUTE_MS;
    assert_true(happens(job, 25));
    support_room_pass(room, HOUR_MS);
    barred_tick(&room->schedule, job);
    assert_int_equal(room->ledger.writer.verdict_count, 0);
}

static void who_owns_the_job_no_more_tells_nothing(void **state)
{
    (void)state;
    struct job *job = any_job();
    assert_true(happens(job, 25));
    job->tenure.role = TENURE_NOT_MINE;
    support_room_pass(room, HOUR_MS);
    barred_tick(&room->schedule, job);
    job->tenure.role = TENURE_OWNER;
    barred_tick(&room->schedule, job);
    assert_int_equal(room->ledger.writer.verdict_count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(outside_of_all_bounds_nothing_is_barred),
        SUPPORT_ROOM_TEST(a_stretch_is_written_a_minute_later_and_when_it_is_over),
        SUPPORT_ROOM_TEST(another_reason_is_another_stretch),
        SUPPORT_ROOM_TEST(what_an_owner_before_has_counted_is_not_counted_again),
        SUPPORT_ROOM_TEST(who_owns_the_job_no_more_tells_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
