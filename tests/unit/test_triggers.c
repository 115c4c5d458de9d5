// test_triggers.c - boots, files and members that make a job due, each of them once.
#include "node/core/cause/boot.h"
#include "node/core/cause/event_fate.h"
#include "node/core/trigger/triggers.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_room *const room = &support_room_fixture;

static struct job *job_with(const struct definition_trigger *trigger, enum definition_spread spread)
{
    struct definition definition = support_definition("job");
    definition.triggers = trigger;
    definition.spread = spread;
    return support_room_job(room, &definition);
}

// --- boot ---

static const struct definition_trigger after_boot = {.kind = DEFINITION_BOOT, .delay_ms = 5 * MINUTE_MS};

static const struct effect_write *next_boot_done(void)
{
    const struct effect *effect;
    while ((effect = support_room_next(room, EFFECT_STORE)))
        if (effect->is.write.kind == EFFECT_WRITE_META && strcmp(effect->is.write.key, "boot") == 0)
            return &effect->is.write;
    return NULL;
}

static void keep_house(struct job *job)
{
    triggers_look(&room->schedule, job);
    triggers_keep_house(&room->schedule);
}

static void a_boot_starts_each_job_once_after_its_delay(void **state)
{
    (void)state;
    struct job *job = job_with(&after_boot, DEFINITION_SPREAD_ALL);
    room->causes.happenings.boot[0] = 7;
    triggers_ready(&room->schedule);
    assert_true(job->events.awaits_boot);
    support_room_pass(room, 5 * MINUTE_MS - 1);
    keep_house(job);
    assert_int_equal(job->pending.count, 0);
    assert_null(next_boot_done()); // who is killed now begins anew
    support_room_pass(room, 1);
    keep_house(job);
    assert_int_equal(job->pending.count, 1);
    assert_int_equal(job->pending.items[0].cause, FRAME_BOOT);
    const struct effect_write *done = next_boot_done();
    assert_int_equal(done->value.data[0], 7);
    causes_load(&room->causes, done->value); // the next process of the same boot
    triggers_ready(&room->schedule);
    assert_false(job->events.awaits_boot);
}

static void a_boot_job_that_may_not_run_waits_an_hour(void **state)
{
    (void)state;
    struct job *job = job_with(&after_boot, DEFINITION_SPREAD_ALL);
    job->tenure.role = TENURE_NOT_MINE;
    room->causes.happenings.boot[0] = 7;
    triggers_ready(&room->schedule);
    support_room_pass(room, 5 * MINUTE_MS + CAUSE_BOOT_MS - 1);
    keep_house(job);
    assert_true(job->events.awaits_boot);
    support_room_pass(room, 1);
    keep_house(job);
    assert_false(job->events.awaits_boot);
    assert_non_null(next_boot_done());
}

static void a_boot_is_of_one_machine(void **state)
{
    (void)state;
    struct job *job = job_with(&after_boot, DEFINITION_SPREAD_ONE); // any node may own it
    room->causes.happenings.boot[0] = 7;
    triggers_ready(&room->schedule);
    assert_false(job->events.awaits_boot);
}

// --- files ---

static void a_file_that_changed_starts_its_job_once(void **state)
{
    (void)state;
    static const struct definition_trigger on_file = {
        .kind = DEFINITION_FILE, .path = "/spool", .changes = DEFINITION_FILE_CREATE};
    struct job *job = job_with(&on_file, DEFINITION_SPREAD_ONE);
    support_room_forget(room);
    triggers_offer(&room->schedule, job);
    assert_non_null(support_room_next_frame(room, FRAME_RECORD)); // then the runner watches
    struct frame seen = {.kind = FRAME_HAPPENED, .file_change = "a.csv"};
    seen.start.definition = job->spec.definition_id;
    seen.start.cause_record.b[0] = 1;
    triggers_seen(&room->schedule, &seen);
    triggers_seen(&room->schedule, &seen); // it says so until a START names it
    assert_int_equal(job->pending.count, 1);
    seen.start.definition.b[0] ^= 1; // of a definition that is no more
    seen.start.cause_record.b[0] = 2;
    triggers_seen(&room->schedule, &seen);
    assert_int_equal(job->pending.count, 1);
}

static void what_cannot_be_watched_is_said_once(void **state)
{
    (void)state;
    static const struct definition_trigger on_file = {
        .kind = DEFINITION_FILE, .path = "/spool", .changes = DEFINITION_FILE_CREATE};
    struct job *job = job_with(&on_file, DEFINITION_SPREAD_ONE);
    struct frame frame = {.kind = FRAME_WATCH, .reason = "/spool is no folder"};
    frame.start.definition = job->spec.definition_id;
    support_room_forget(room);
    triggers_watched(&room->schedule, &frame);
    triggers_watched(&room->schedule, &frame);
    assert_string_equal(jobs_trouble(job), "/spool is no folder");
    assert_string_equal(support_room_next(room, EFFECT_NOTICE)->is.notice.text,
                        "job main/job: /spool is no folder");
    assert_null(support_room_next(room, EFFECT_NOTICE));
    frame.reason[0] = 0;
    triggers_watched(&room->schedule, &frame);
    assert_null(jobs_trouble(job));
}

// --- members ---

static const struct definition_trigger on_leave = {.kind = DEFINITION_MEMBER,
                                                   .changes = DEFINITION_MEMBER_LEAVE};

static void leave(const struct node_id *id)
{
    comings_follow(&room->causes, id);
    support_room_lose(room, id);
    comings_follow(&room->causes, id);
}

static void a_member_that_leaves_starts_whoever_waits_for_that(void **state)
{
    (void)state;
    static const struct label berlin[] = {{"site", "berlin"}};
    struct definition_trigger trigger = on_leave;
    const struct node_id there = support_room_meet(room, OTHER, &(struct labels){berlin, 1});
    const struct node_id elsewhere = support_room_meet(room, OTHER + 1, NULL);
    trigger.where = (struct labels){berlin, 1};
    struct job *job = job_with(&trigger, DEFINITION_SPREAD_ONE);
    support_room_pass(room, 1000);
    leave(&elsewhere);
    triggers_tick(&room->schedule);
    assert_int_equal(job->pending.count, 0);
    leave(&there);
    triggers_tick(&room->schedule); // at once
    triggers_tick(&room->schedule);
    assert_int_equal(job->pending.count, 1);
    assert_int_equal(job->pending.items[0].cause, FRAME_MEMBER);
}

static void a_change_of_long_ago_is_no_news_to_a_new_owner(void **state)
{
    (void)state;
    const struct node_id first = support_room_meet(room, OTHER, NULL);
    const struct node_id second = support_room_meet(room, OTHER + 1, NULL);
    struct job *job = job_with(&on_leave, DEFINITION_SPREAD_ONE);
    support_room_pass(room, 1000);
    leave(&first);
    support_room_pass(room, 1);
    leave(&second);
    support_room_pass(room, COMINGS_NEW_MS);
    triggers_tick(&room->schedule);
    assert_int_equal(job->pending.count, 1);
}

static void when_many_leave_no_more_start_than_an_hour_takes(void **state)
{
    (void)state;
    struct node_id ids[EVENT_FATE_PER_HOUR + 2];
    for (uint8_t i = 0; i < COUNT_OF(ids); i++)
        ids[i] = support_room_meet(room, (uint8_t)(OTHER + i), NULL);
    struct job *job = job_with(&on_leave, DEFINITION_SPREAD_ONE);
    support_room_pass(room, 1000);
    for (size_t i = 0; i < COUNT_OF(ids); i++)
        leave(&ids[i]);
    triggers_tick(&room->schedule);
    assert_int_equal(job->pending.count, EVENT_FATE_PER_HOUR);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(a_boot_starts_each_job_once_after_its_delay),
        SUPPORT_ROOM_TEST(a_boot_job_that_may_not_run_waits_an_hour),
        SUPPORT_ROOM_TEST(a_boot_is_of_one_machine),
        SUPPORT_ROOM_TEST(a_file_that_changed_starts_its_job_once),
        SUPPORT_ROOM_TEST(what_cannot_be_watched_is_said_once),
        SUPPORT_ROOM_TEST(a_member_that_leaves_starts_whoever_waits_for_that),
        SUPPORT_ROOM_TEST(a_change_of_long_ago_is_no_news_to_a_new_owner),
        SUPPORT_ROOM_TEST(when_many_leave_no_more_start_than_an_hour_takes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
