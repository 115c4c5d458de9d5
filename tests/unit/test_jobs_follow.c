// test_jobs_follow.c - jobs follow what people sign: new, edited, paused, denied, deleted, anew.
#include "node/core/calendar/due.h"
#include "node/core/intake/intake.h"
#include "node/core/intake/jobs_follow.h"
#include "node/core/ownership/takeover.h"
#include "proto/reason.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL
#define HOUR_MS   (60 * MINUTE_MS)

static struct support_room *const room = &support_room_fixture;
static const struct definition_trigger every_minute = {
    .kind = DEFINITION_EVERY, .period_ms = MINUTE_MS, .anchor_ms = SUPPORT_WALL_MS};

static struct job *take(struct support_record record)
{
    struct intake_note note;
    assert_int_equal(intake_record(&room->intake, buffer_view(&record.envelope), INTAKE_PEER, &note), 0);
    support_record_deinit(&record);
    intake_follow(&room->intake);
    return jobs_find(&room->jobs, "main/backup");
}

static struct definition version(uint64_t number)
{
    struct definition definition = support_definition("backup");
    definition.triggers = &every_minute;
    definition.version = number;
    definition.authority_number = 2;
    return definition;
}

static struct job *define(const struct definition *definition)
{
    struct support_record record = {0};
    record.id = support_sign_definition(&room->paper.alice, definition, &record.envelope);
    return take(record);
}

// Owned, and two minutes later, with a due time claimed ahead.
static struct job *defined_and_claimed(void)
{
    const struct definition definition = version(1);
    struct job *job = define(&definition);
    job->tenure.role = TENURE_OWNER;
    job->tenure.epoch = job->tenure.promised = (struct ledger_epoch){1, room->self.id};
    support_room_pass(room, MINUTE_MS - SCHEDULE_AHEAD_MS);
    schedule_wake(&room->schedule, job);
    assert_int_equal(job->pending.count, 1);
    return job;
}

static void a_new_job_stands_in_line_for_an_owner(void **state)
{
    (void)state;
    const struct definition definition = version(1);
    const struct job *job = define(&definition);
    assert_int_equal(job->trigger_count, 1);
    assert_non_null(job->triggers[0].compiled);
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS);
    assert_null(job->problem);
    assert_true(owner_has_work(&room->jobs));
}

static void an_edit_that_leaves_the_schedule_alone_moves_nothing(void **state)
{
    (void)state;
    struct job *job = defined_and_claimed();
    static const char *const argv[] = {"/bin/false"};
    const struct hash before = job->spec.definition_id;
    struct definition edited = version(2);
    edited.argv = argv;
    assert_ptr_equal(define(&edited), job);
    assert_memory_not_equal(&job->spec.definition_id, &before, sizeof before);
    assert_int_equal(job->pending.count, 1);
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS + MINUTE_MS);
    assert_int_equal(job->tenure.role, TENURE_OWNER);
}

static void another_schedule_begins_where_it_was_signed(void **state)
{
    (void)state;
    struct job *job = defined_and_claimed();
    struct definition edited = version(2);
    edited.schedule_version = 2;
    edited.since = edited.stamp = stamp_of_wall_ms(SUPPORT_WALL_MS + 30000);
    (void)define(&edited);
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS + 30000);
    assert_int_equal(room->intake.past.count, 1); // what the old one missed is seen to
}

static void nobody_signs_for_next_year(void **state)
{
    (void)state;
    struct definition ahead = version(1);
    ahead.since = ahead.stamp = stamp_of_wall_ms(SUPPORT_WALL_MS + 365 * 24 * HOUR_MS);
    room->self.clock.followed_ms = 1; // this clock is right, as far as is known
    const struct job *job = define(&ahead);
    int64_t due_ms;
    assert_true(due_next(job->triggers[0].compiled, SUPPORT_WALL_MS, &due_ms));
    assert_int_equal(due_ms, SUPPORT_WALL_MS + MINUTE_MS);
}

static void denied_for(const char *reason, const struct definition *definition)
{
    const struct job *job = define(definition);
    assert_true(job->spec.is_denied);
    assert_non_null(strstr(reason_text(job->problem).text, reason));
}

static void what_this_version_cannot_do_is_denied(void **state)
{
    (void)state;
    static const char *const needs[] = {"teleport"};
    static const struct definition_trigger on_boot = {.kind = DEFINITION_BOOT};
    struct definition definition = version(1);
    definition.needs = needs;
    definition.need_count = 1;
    denied_for("does not support teleport", &definition);
    definition = version(2);
    definition.guarantee = DEFINITION_AT_MOST_ONCE;
    denied_for("at-most-once", &definition);
    definition = version(3);
    definition.triggers = &on_boot;
    definition.schedule_version = 2;
    definition.due_count = 5;
    denied_for("`count` counts due times", &definition);
    definition = version(4);
    definition.schedule_version = 3;
    const struct job *job = define(&definition);
    assert_false(job->spec.is_denied);
    assert_null(job->problem);
}

static void a_paused_job_stands_still_until_it_is_resumed(void **state)
{
    (void)state;
    const struct job *job = defined_and_claimed();
    struct support_record pause = support_pause(&room->paper, &room->paper.alice, "backup", 1, 100);
    const struct record_id id = pause.id;
    (void)take(pause);
    assert_int_equal(job->stall->status, LEDGER_SKIPPED);
    (void)take(support_resume(&room->paper, &room->paper.bob, "backup", &id, 200));
    assert_null(job->stall);
}

static void with_a_job_goes_what_waits_of_it(void **state)
{
    (void)state;
    (void)defined_and_claimed();
    assert_null(take(support_delete(&room->paper, &room->paper.alice, "backup", 2, 1000)));
    const struct ledger_writer *writer = &room->ledger.writer;
    assert_int_equal(writer->verdict_count, 1);
    assert_int_equal(writer->verdicts[0].status, LEDGER_SKIPPED);
    assert_string_equal(reason_text(writer->verdicts[0].reason).text, "the job was deleted");
    struct definition again = version(1);
    again.life = 3;
    const struct job *job = define(&again);
    assert_int_equal(job->known.count, 0);
    assert_int_equal(job->tenure.role, TENURE_NOT_MINE);
}

static void a_life_that_follows_at_once_inherits_nothing(void **state)
{
    (void)state;
    struct job *job = defined_and_claimed();
    struct definition again = version(1);
    again.life = 3; // its deletion is still on the way
    assert_ptr_equal(define(&again), job);
    assert_int_equal(job->known.count, 0);
    assert_int_equal(job->pending.count, 0);
    assert_int_equal(job->tenure.role, TENURE_NOT_MINE);
    assert_int_equal(job->tenure.promised.number, 0);
}

static void a_life_that_comes_back_still_has_what_runs(void **state)
{
    (void)state;
    const struct run_id id = {{1}};
    struct buffer revocation = {0};
    struct intake_note note;
    struct job *job = defined_and_claimed();
    runs_add(&room->runs, &id, job)->state = RUN_RUNNING;
    (void)take(support_delete(&room->paper, &room->paper.bob, "backup", 2, 1000));
    job = take(support_define(&room->paper, &room->paper.bob, "backup", 3, 1));
    assert_int_equal(job->run_count, 0); // it is of the life before
    support_trust_entry(&room->paper.trust, support_revoke(SUPPORT_BOB, SUPPORT_STAMP), &revocation);
    assert_int_equal(intake_record(&room->intake, buffer_view(&revocation), INTAKE_PEER, &note), 0);
    intake_follow(&room->intake);
    job = jobs_find(&room->jobs, "main/backup");
    assert_int_equal(job->life, 1);
    assert_int_equal(job->run_count, 1); // or the next one would start beside it
    buffer_deinit(&revocation);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(a_new_job_stands_in_line_for_an_owner),
        SUPPORT_ROOM_TEST(an_edit_that_leaves_the_schedule_alone_moves_nothing),
        SUPPORT_ROOM_TEST(another_schedule_begins_where_it_was_signed),
        SUPPORT_ROOM_TEST(nobody_signs_for_next_year),
        SUPPORT_ROOM_TEST(what_this_version_cannot_do_is_denied),
        SUPPORT_ROOM_TEST(a_paused_job_stands_still_until_it_is_resumed),
        SUPPORT_ROOM_TEST(with_a_job_goes_what_waits_of_it),
        SUPPORT_ROOM_TEST(a_life_that_follows_at_once_inherits_nothing),
        SUPPORT_ROOM_TEST(a_life_that_comes_back_still_has_what_runs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
