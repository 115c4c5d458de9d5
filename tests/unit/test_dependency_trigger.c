// test_dependency_trigger.c - jobs that come after others start once for each end, within bounds.
#include "node/core/cause/ends.h"
#include "node/core/trigger/dependency_trigger.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL
#define HOUR_MS   (60 * MINUTE_MS)

static struct support_room *const room = &support_room_fixture;
static const char *const backup[] = {"main/backup"}, *const both[] = {"main/backup", "main/scrub"};
static const struct definition_trigger after_backup = {
    .kind = DEFINITION_AFTER, .jobs = backup, .job_count = 1};

static struct job *job_with(struct definition definition, const struct definition_trigger *trigger)
{
    definition.triggers = trigger;
    support_room_pass(room, 1000);
    struct job *job = support_room_job(room, &definition);
    job->spec.has_dependencies = true;
    room->causes.ends.is_stale = true;
    return job;
}

static void note(void *causes, const struct event_row *row)
{
    ends_note(causes, row);
}

// The due time of that minute ended well `ago_ms` ago.
static void end(const char *job, int64_t minute, int64_t ago_ms)
{
    struct ledger_result result = {
        .occurrence = {.life = 1, .schedule_version = 1, .due_ms = SUPPORT_WALL_MS + minute * MINUTE_MS},
        .attempt = 1,
        .status = LEDGER_OK,
        .reason = "",
        .started_ms = room->self.wall_ms - ago_ms,
        .ended_ms = room->self.wall_ms - ago_ms,
        .count = 1,
        .generation = 1,
    };
    memcpy(result.run.b, &minute, sizeof minute);
    strcpy(result.occurrence.job, job);
    support_room_read(room, SUPPORT_NODE, &result, note, &room->causes);
}

static size_t count_due(const struct job *job)
{
    dependency_trigger_tick(&room->schedule);
    return job->pending.count;
}

static void each_end_makes_the_job_due_once(void **state)
{
    (void)state;
    struct job *job = job_with(support_definition("report"), &after_backup);
    end("main/backup", 1, 0);
    assert_int_equal(count_due(job), 1);
    assert_int_equal(job->pending.items[0].cause, FRAME_UPSTREAM);
    end("main/backup", 2, 0);
    assert_int_equal(count_due(job), 2);
    job->events.upstream_serial = 0; // as a new owner, who looks at all of them
    dependency_trigger_look(&room->schedule, job);
    assert_int_equal(job->pending.count, 2);
}

static void all_of_one_moment_make_it_due_together(void **state)
{
    (void)state;
    const struct definition_trigger after_both = {
        .kind = DEFINITION_AFTER, .jobs = both, .job_count = 2, .all = true};
    struct job *job = job_with(support_definition("report"), &after_both);
    end("main/backup", 1, 0);
    end("main/scrub", 2, 0);
    assert_int_equal(count_due(job), 0);
    end("main/scrub", 1, 0);
    assert_int_equal(count_due(job), 1);
}

static void an_end_of_long_ago_makes_nothing_due(void **state)
{
    (void)state;
    struct definition definition = support_definition("report");
    struct job *job = job_with(definition, &after_backup);
    strcpy(definition.name, "slow");
    definition.catch_up_within_ms = 3 * HOUR_MS;
    struct job *slow = job_with(definition, &after_backup);
    support_room_pass(room, 4 * HOUR_MS);
    end("main/backup", 1, 2 * HOUR_MS);
    end("main/backup", 2, 3 * HOUR_MS + 1);
    assert_int_equal(count_due(job), 0);
    assert_int_equal(slow->pending.count, 1);
}

static void who_ends_all_the_time_uses_up_its_own_budget_alone(void **state)
{
    (void)state;
    static const char *const any[] = {"main/*"};
    const struct definition_trigger after_any = {.kind = DEFINITION_AFTER, .jobs = any, .job_count = 1};
    struct job *job = job_with(support_definition("report"), &after_any);
    for (int64_t i = 1; i <= ENDS_PER_HOUR + 5; i++)
        end("main/poll", i, 0);
    assert_int_equal(count_due(job), ENDS_PER_HOUR);
    assert_int_equal(room->ledger.writer.verdict_count, 1); // speaks for those that follow it
    assert_int_equal(room->ledger.writer.verdicts[0].status, LEDGER_SKIPPED);
    end("main/backup", 1, 0);
    assert_int_equal(count_due(job), ENDS_PER_HOUR + 1);
}

static void only_the_owner_makes_it_due_and_the_next_finds_it(void **state)
{
    (void)state;
    struct job *job = job_with(support_definition("report"), &after_backup);
    job->tenure.role = TENURE_NOT_MINE;
    end("main/backup", 1, 0);
    assert_int_equal(count_due(job), 0);
    job->tenure.role = TENURE_OWNER;
    dependency_trigger_look(&room->schedule, job);
    assert_int_equal(job->pending.count, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(each_end_makes_the_job_due_once),
        SUPPORT_ROOM_TEST(all_of_one_moment_make_it_due_together),
        SUPPORT_ROOM_TEST(an_end_of_long_ago_makes_nothing_due),
        SUPPORT_ROOM_TEST(who_ends_all_the_time_uses_up_its_own_budget_alone),
        SUPPORT_ROOM_TEST(only_the_owner_makes_it_due_and_the_next_finds_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
