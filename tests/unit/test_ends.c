// test_ends.c - how occurrences ended, for the jobs that come after them.
#include "node/core/cause/ends.h"
#include "proto/reason.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL
#define HOUR_MS   (60 * MINUTE_MS)

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_room *const room = &support_room_fixture;

static struct job *job_called(const char *name)
{
    const struct definition definition = support_definition(name);
    return support_room_job(room, &definition);
}

// A job that comes after others, whatever became of them or (ok) only when that was good.
static struct job *follower(const char *name, const char *after, enum definition_outcome outcome)
{
    const struct definition_trigger trigger = {
        .kind = DEFINITION_AFTER, .jobs = &after, .job_count = 1, .outcome = outcome};
    struct definition definition = support_definition(name);
    definition.triggers = &trigger;
    struct job *job = support_room_job(room, &definition);
    job->spec.has_dependencies = true;
    job->spec.is_hook = upstream_is_hook(&definition);
    room->causes.ends.is_stale = true;
    return job;
}

static void note(void *causes, const struct event_row *row)
{
    ends_note(causes, row);
}

// An attempt at the due time of that minute ended a moment ago.
static void end(const char *job, int64_t minute, uint32_t attempt, enum ledger_status status)
{
    struct ledger_result result = {
        .occurrence = {.life = 1, .schedule_version = 1, .due_ms = SUPPORT_WALL_MS + minute * MINUTE_MS},
        .run = {{(uint8_t)minute, (uint8_t)attempt}},
        .attempt = attempt,
        .status = status,
        .reason = "",
        .started_ms = room->self.wall_ms,
        .ended_ms = room->self.wall_ms,
        .count = 1,
        .generation = 1,
    };
    strcpy(result.occurrence.job, job);
    support_room_read(room, SUPPORT_NODE, &result, note, &room->causes);
}

static size_t count_seen(const struct job *job)
{
    struct ends_view view;
    ends_view_init(&view, &room->causes, job);
    ends_view_deinit(&view);
    return view.count;
}

static void only_what_somebody_waits_for_is_kept_and_once(void **state)
{
    (void)state;
    (void)job_called("backup");
    const struct job *report = follower("report", "main/backup", DEFINITION_OUTCOME_OK);
    end("main/other", 1, 1, LEDGER_OK);
    end("main/backup", 1, 1, LEDGER_FAILED);
    end("main/report", 1, 1, LEDGER_OK); // nothing comes after itself
    assert_int_equal(room->causes.ends.count, 0);
    assert_false(ends_has_news(&room->causes));
    end("main/backup", 2, 1, LEDGER_OK);
    end("main/backup", 2, 1, LEDGER_OK); // told by somebody else
    assert_int_equal(room->causes.ends.count, 1);
    assert_true(ends_has_news(&room->causes));
    assert_int_equal(count_seen(report), 1);
}

static void a_failure_that_is_tried_again_is_no_end(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.retry_times = 1;
    (void)support_room_job(room, &definition);
    const struct job *alert = follower("alert", "main/backup", DEFINITION_OUTCOME_NOT_OK);
    end("main/backup", 1, 1, LEDGER_FAILED);
    assert_int_equal(count_seen(alert), 0);
    end("main/backup", 1, 2, LEDGER_FAILED);
    assert_int_equal(count_seen(alert), 1);
}

static void a_hook_does_not_hear_of_hooks(void **state)
{
    (void)state;
    (void)job_called("backup");
    const struct job *alert = follower("alert", "*", DEFINITION_OUTCOME_ANY);
    const struct job *page = follower("page", "*", DEFINITION_OUTCOME_ANY);
    const struct job *named = follower("named", "main/page", DEFINITION_OUTCOME_ANY);
    end("main/page", 1, 1, LEDGER_FAILED);
    assert_int_equal(count_seen(alert), 0);
    assert_int_equal(count_seen(named), 1);
    end("main/backup", 1, 1, LEDGER_FAILED);
    assert_int_equal(count_seen(alert), 1);
    assert_int_equal(count_seen(page), 1);
}

static void the_last_end_of_a_job_outlives_a_day(void **state)
{
    (void)state;
    (void)job_called("backup");
    (void)follower("report", "main/*", DEFINITION_OUTCOME_ANY);
    end("main/backup", 1, 1, LEDGER_OK);
    support_room_pass(room, HOUR_MS);
    end("main/backup", 2, 1, LEDGER_OK);
    support_room_pass(room, 26 * HOUR_MS);
    end("main/sync", 3, 1, LEDGER_OK); // makes room
    assert_int_equal(room->causes.ends.count, 2);
    assert_int_equal(room->causes.ends.items[0]->occurrence.due_ms, SUPPORT_WALL_MS + 2 * MINUTE_MS);
}

static void who_waited_for_it_to_end_well_is_told_that_it_did_not(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.retry_times = 1;
    (void)support_room_job(room, &definition);
    (void)follower("report", "main/backup", DEFINITION_OUTCOME_OK);
    support_room_forget(room);
    end("main/backup", 1, 1, LEDGER_FAILED);
    assert_null(support_room_next(room, EFFECT_STORE)); // there is hope
    end("main/backup", 1, 2, LEDGER_FAILED);
    const struct effect *line = support_room_next(room, EFFECT_STORE);
    assert_string_equal(line->is.write.story.job, "main/report");
    assert_string_equal(reason_text(line->is.write.story.what).text,
                        "not triggered: the outcome of upstream job backup was failed");
}

static struct known_key occurrence_after(const struct job *job, size_t newest)
{
    const struct definition *definition = jobs_definition(&room->jobs, job);
    const struct upstream_trigger of = {job->name, &definition->triggers[0], 0};
    struct ends_view view;
    struct ends_found found;
    ends_view_init(&view, &room->causes, job);
    assert_true(ends_find(&of, &view, newest, &found));
    ends_view_deinit(&view);
    return cause_key(&room->causes, job, 0, &found.cause);
}

static void the_ends_behind_an_occurrence_are_found_again_and_shown(void **state)
{
    (void)state;
    struct reason_text text;
    (void)job_called("backup");
    const struct job *report = follower("report", "main/backup", DEFINITION_OUTCOME_ANY);
    end("main/backup", 1, 1, LEDGER_OK);
    end("main/backup", 2, 1, LEDGER_FAILED);
    struct known_key key = occurrence_after(report, 0);
    support_room_forget(room);
    assert_true(ends_show(&room->causes, report, &key));
    const struct frame *shown = support_room_next_frame(room, FRAME_SHOW);
    assert_memory_equal(&shown->cause, &key.cause, sizeof key.cause);
    const struct buffer *record = &room->causes.ends.items[0]->envelope;
    assert_int_equal(shown->data.size, record->size);
    assert_memory_equal(shown->data.data, record->data, record->size);
    text = reason_text(ends_explain(&room->causes, report, &key).packed);
    assert_string_equal(text.text, "after backup ok, due 2026-09-21T14:14:20.000Z");
    key.cause.b[0] ^= 1;
    assert_false(ends_show(&room->causes, report, &key));
    text = reason_text(ends_explain(&room->causes, report, &key).packed);
    assert_string_equal(text.text, "after another job");
}

static void keepers_of_what_follows_get_the_record(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    struct job *backup = job_called("backup");
    (void)follower("report", "main/backup", DEFINITION_OUTCOME_OK);
    end("main/backup", 1, 1, LEDGER_OK);
    const struct ends_item *item = room->causes.ends.items[0];
    const struct hash unrelated = {{1}};
    ends_offer(&room->causes, &unrelated, buffer_view(&item->envelope));
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_KEEP), 0);
    ends_offer(&room->causes, &item->record, buffer_view(&item->envelope));
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_KEEP), 1);
    const struct node_id later = support_room_meet(room, OTHER + 1, NULL);
    ends_offer_again(&room->causes, backup); // as by who takes the job
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_KEEP), 1);
    assert_int_equal(support_room_count_said(room, &later, MESSAGE_KEEP), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(only_what_somebody_waits_for_is_kept_and_once),
        SUPPORT_ROOM_TEST(a_failure_that_is_tried_again_is_no_end),
        SUPPORT_ROOM_TEST(a_hook_does_not_hear_of_hooks),
        SUPPORT_ROOM_TEST(the_last_end_of_a_job_outlives_a_day),
        SUPPORT_ROOM_TEST(who_waited_for_it_to_end_well_is_told_that_it_did_not),
        SUPPORT_ROOM_TEST(the_ends_behind_an_occurrence_are_found_again_and_shown),
        SUPPORT_ROOM_TEST(keepers_of_what_follows_get_the_record),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
