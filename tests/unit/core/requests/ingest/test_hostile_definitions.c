// test_hostile_definitions.c - tests that invalid and costly definitions harm only their own jobs.
#include "node/calendar/due_times.h"
#include "node/core/jobs/job/start_time_jitter.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/ingest/job_compile.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_client.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define DAY_MS (24 * 3600 * 1000LL)

static struct support_core *const core = &support_core_fixture;
static const struct definition_trigger daily = {.kind = DEFINITION_CRON, .expression = "0 3 * * *"};

static struct definition numbered(size_t number)
{
    char name[NAME_SIZE];
    snprintf(name, sizeof name, "job%zu", number);
    struct definition definition = support_definition(name);
    definition.zone = "UTC";
    definition.triggers = &daily;
    definition.authority_number = 2;
    return definition;
}

static struct job *receive(const struct definition *definition)
{
    CLEANUP(buffer_deinit) struct buffer record = {0};
    struct ingest_result result;
    char name[NAME_JOB_SIZE];
    (void)support_sign_definition(&core->keys.alice, definition, &record);
    assert_int_equal(ingest_record(&core->ingest, buffer_view(&record), INGEST_PEER, &result), 0);
    ingest_apply_changes(&core->ingest);
    name_join_job(definition->namespace_name, definition->name, name);
    return jobs_find(&core->jobs, name);
}

static bool submit(const struct definition *definition)
{
    CLEANUP(buffer_deinit) struct buffer record = {0};
    const struct record_id id = support_sign_definition(&core->keys.alice, definition, &record);
    const struct bytes view = buffer_view(&record);
    support_client_send(core, (struct control_request){
                                  .kind = CONTROL_PUT, .records = &view, .record_count = 1, .follow = true});
    return table_find_record(&core->self.table, &id) != NULL;
}

static void invalid_definition_is_refused_from_a_client_and_denied_from_a_peer(void **state)
{
    (void)state;
    static const char *const patterns[] = {"*/*", "main/*"};
    static const struct definition_trigger triggers[] = {
        {.kind = DEFINITION_AFTER, .jobs = patterns, .job_count = 2, .all = true},
        {.kind = DEFINITION_CRON, .expression = "0 0 31 2 *"},
        {.kind = DEFINITION_BOOT}};
    static const struct definition_blackout wrong = {.expression = "61 * * * *", .length_ms = 1};
    struct definition cases[] = {numbered(0), numbered(1), numbered(2), numbered(3), numbered(4)};
    for (size_t i = 0; i < COUNT_OF(triggers); i++)
        cases[i].triggers = &triggers[i];
    cases[3].blackouts = &wrong;
    cases[3].blackout_count = 1;
    cases[4].version = INT64_MAX;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        assert_false(submit(&cases[i]));
        const struct job *job = receive(&cases[i]);
        assert_true(job->spec.is_denied);
        assert_int_equal(reason_code(job->problem), REASON_JOB_DENIED);
        assert_true(!job->triggers[0].compiled && !job->triggers[0].join);

        struct definition repaired = numbered(i);
        repaired.version = repaired.schedule_version = 2;
        repaired.incarnation = cases[i].version == INT64_MAX ? 3 : 1;
        assert_true(submit(&repaired));
        assert_null(job->problem);
        assert_non_null(job->triggers[0].compiled);
    }
}

static void count_costs_nothing_until_it_is_reached(void **state)
{
    (void)state;
    struct definition definition = numbered(0);
    int64_t first_ms, last_ms;
    definition.due_count = 100000;
    const struct due *due = receive(&definition)->triggers[0].compiled;
    assert_true(due_next(due, SUPPORT_WALL_MS, &first_ms));
    assert_in_range(core->self.effort.calendar_steps, 0, 5);
    assert_int_equal(due_count_between(due, 0, INT64_MAX, UINT64_MAX, &last_ms), 100000);
    assert_int_equal(last_ms, first_ms + 99999 * DAY_MS);
    assert_true(due_is(due, first_ms) && due_is(due, last_ms));
    assert_false(due_next(due, last_ms, &last_ms));
}

static void compiling_is_spread_over_events(void **state)
{
    (void)state;
    struct definition_trigger triggers[LIMIT_TRIGGER_COUNT_MAX];
    struct definition_blackout blackouts[LIMIT_BLACKOUT_COUNT_MAX];
    for (size_t i = 0; i < COUNT_OF(triggers); i++)
        triggers[i] = daily;
    for (size_t i = 0; i < COUNT_OF(blackouts); i++)
        blackouts[i] =
            (struct definition_blackout){.expression = "1,2,3,4,5,6,7,8,9 * * * * *", .length_ms = DAY_MS};
    for (size_t i = 0; i < 40; i++) {
        struct definition definition = numbered(i);
        definition.triggers = triggers;
        definition.trigger_count = COUNT_OF(triggers);
        definition.blackouts = blackouts;
        definition.blackout_count = COUNT_OF(blackouts);
        (void)receive(&definition);
    }
    assert_true(core->jobs.deferred_count > 0);
    while (core->jobs.deferred_count) {
        assert_in_range(core->self.effort.calendar_steps, 1, 2 * SELF_CALENDAR_STEPS);
        core->self.effort.calendar_steps = 0;
        jobs_compile_deferred(&core->ingest);
    }
    for (size_t i = 0; i < core->jobs.count; i++)
        assert_true(!core->jobs.items[i]->problem && core->jobs.items[i]->triggers[0].compiled);
    core->self.effort.calendar_steps = 0;
    assert_int_equal(api_job_next_ms(&core->api, core->jobs.items[0]), 0); // the blackouts never end
    assert_in_range(core->self.effort.calendar_steps, 1, 2 * DUE_SEARCH_STEPS);
}

static void decades_of_short_blackouts_are_caught_up_within_the_budget(void **state)
{
    (void)state;
    static const struct definition_blackout often = {.expression = "*/2 * * * * *", .length_ms = 1000};
    static const struct definition_trigger triggers[] = {
        {.kind = DEFINITION_EVERY, .period_ms = 1000}, // every other due time is in a blackout
        {.kind = DEFINITION_EVERY, .period_ms = 2000},
        {.kind = DEFINITION_EVERY, .period_ms = 2000, .from_end = true},
        {.kind = DEFINITION_CRON, .expression = "*/4 * * * * *"}};
    for (size_t i = 0; i < COUNT_OF(triggers); i++) {
        struct definition definition = numbered(i);
        definition.triggers = &triggers[i];
        definition.blackouts = &often;
        definition.blackout_count = 1;
        definition.since = 1;
        core->self.effort.calendar_steps = 0;
        struct job *job = receive(&definition);
        FORCE(job->ownership.role) = OWNER_STATE_OWNER;
        FORCE(job->ownership.epoch) = (struct ledger_epoch){1, core->self.id};
        schedule_wake(&core->schedule, job);
        assert_in_range(core->self.effort.calendar_steps, 1, 4 * DUE_SEARCH_STEPS);
        assert_true(job->triggers[0].cursor.decided_ms > SUPPORT_WALL_MS - 60000);
    }
}

static void negative_due_time_gets_its_jitter(void **state)
{
    (void)state;
    struct definition definition = numbered(0);
    definition.jitter_ms = DAY_MS;
    const struct job *job = receive(&definition);
    const struct attempts_key key = {.due_ms = -DAY_MS};
    assert_true(start_time_first_ms(&core->jobs, job, &key, 0) > key.due_ms);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(invalid_definition_is_refused_from_a_client_and_denied_from_a_peer),
        SUPPORT_CORE_TEST(count_costs_nothing_until_it_is_reached),
        SUPPORT_CORE_TEST(compiling_is_spread_over_events),
        SUPPORT_CORE_TEST(decades_of_short_blackouts_are_caught_up_within_the_budget),
        SUPPORT_CORE_TEST(negative_due_time_gets_its_jitter),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
