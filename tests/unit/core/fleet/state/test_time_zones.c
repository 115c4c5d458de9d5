// test_time_zones.c - tests the core's time zone cache: each zone is requested from the runner once, and jobs
// are updated when it arrives.
#include "node/calendar/due_times.h"
#include "node/calendar/time_zone_tzif.h"
#include "node/core/fleet/state/time_zones.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/ingest/job_compile.h"
#include "node/core/requests/ingest/zone_shares.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_zone.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static struct support_core *const core = &support_core_fixture;

static void answer(const char *name, struct bytes data)
{
    struct frame frame = {.kind = FRAME_ZONE, .data = data};
    snprintf(frame.zone, sizeof frame.zone, "%s", name);
    jobs_on_zone(&core->ingest, &frame);
}

static void answer_with_file(const char *name)
{
    struct buffer bytes = {0};
    assert_true(support_zone_read(name, &bytes));
    answer(name, buffer_view(&bytes));
    buffer_deinit(&bytes);
}

static void a_zone_is_asked_for_once(void **state)
{
    (void)state;
    const char *problem;
    assert_ptr_equal(zones_find(&core->self, "UTC", &problem), zone_utc());
    assert_null(support_core_next_frame(core, FRAME_ZONE_REQUEST));
    assert_null(zones_find(&core->self, "Europe/Berlin", &problem));
    assert_string_equal(problem, ""); // no problem is reported while the zone is loading
    assert_string_equal(support_core_next_frame(core, FRAME_ZONE_REQUEST)->zone, "Europe/Berlin");
    assert_null(zones_find(&core->self, "Europe/Berlin", &problem));
    assert_null(support_core_next_frame(core, FRAME_ZONE_REQUEST));
    answer_with_file("Europe/Berlin");
    assert_non_null(zones_find(&core->self, "Europe/Berlin", &problem));
    assert_null(zones_problem(&core->self.zones, "Europe/Berlin"));
}

static void unknown_zones_are_advertised_to_peers(void **state)
{
    (void)state;
    const char *problem;
    const struct member_zones *known = &core->self.zones.announced;
    (void)zones_find(&core->self, "Europe/Berlin", &problem);
    (void)zones_find(&core->self, "Mars/Olympus", &problem);
    answer("Mars/Olympus", (struct bytes){0});
    assert_null(zones_find(&core->self, "Mars/Olympus", &problem));
    assert_non_null(strstr(reason_text(problem).text, "unknown on this machine"));
    assert_true(known->knows_none); // the machine may have no zone data at all
    assert_true(core->fleet.is_dirty);
    answer_with_file("Europe/Berlin");
    assert_false(known->knows_none);
    assert_true(member_knows_zone(known, member_zone_tag("Europe/Berlin")));
    assert_false(member_knows_zone(known, member_zone_tag("Mars/Olympus")));
    core->fleet.is_dirty = false;
    answer_with_file("Europe/Berlin"); // unchanged data is not advertised again
    assert_false(core->fleet.is_dirty);
}

static void invalid_zone_file_is_a_problem(void **state)
{
    (void)state;
    const char *problem;
    (void)zones_find(&core->self, "Europe/Berlin", &problem);
    answer("Europe/Berlin", bytes_of_text("no zone"));
    assert_non_null(zones_problem(&core->self.zones, "Europe/Berlin"));
    answer("Europe/Paris", bytes_of_text("nobody asked"));
    assert_int_equal(core->self.zones.count, 1);
}

static void jobs_use_the_zone_as_soon_as_it_is_loaded(void **state)
{
    (void)state;
    static const struct definition_trigger daily = {.kind = DEFINITION_CRON, .expression = "0 3 * * *"};
    const char *problem;
    struct definition definition = support_definition("backup");
    definition.triggers = &daily;
    definition.zone = "Europe/Berlin";
    struct job *job = support_core_job(core, &definition);
    int64_t before_ms, due_ms;
    assert_true(due_next(job->triggers[0].compiled, SUPPORT_WALL_MS, &before_ms)); // computed in UTC for now
    (void)zones_find(&core->self, "Europe/Berlin", &problem);
    jobs_set_problem(job, REASON_CONST(ZONE_LOADING));
    answer_with_file("Europe/Berlin");
    assert_null(job->problem);
    assert_true(due_next(job->triggers[0].compiled, SUPPORT_WALL_MS, &due_ms));
    assert_int_equal(due_ms, before_ms - 2 * 3600 * 1000); // Berlin is at UTC+2 in summer
}

static void tzdata_version_is_parsed(void **state)
{
    (void)state;
    zones_want_version(&core->self);
    assert_string_equal(support_core_next_frame(core, FRAME_ZONE_REQUEST)->zone, FRAME_ZONE_VERSION);
    answer(FRAME_ZONE_VERSION, bytes_of_text("# version 2026a\n# more"));
    assert_string_equal(core->self.zones.version, "2026a");
    answer(FRAME_ZONE_VERSION, bytes_of_text("something else"));
    assert_string_equal(core->self.zones.version, "");
}

static void refused_job_gets_its_zone_when_unused_names_are_released(void **state)
{
    (void)state;
    static const struct definition_trigger daily = {.kind = DEFINITION_CRON, .expression = "0 3 * * *"};
    struct definition definition = support_definition("backup");
    definition.triggers = &daily;
    definition.zone = "Europe/Berlin";
    struct job *job = support_core_job(core, &definition);
    const struct node_id key = table_record_signer(job->row->active);
    struct zones *zones = &core->self.zones;
    while (zones->count < SHARE_ZONES.budget.count)
        *APPEND(zones->items, zones->count, zones->capacity) =
            (struct zones_item){.name = "Mars/Olympus", .owner = {key, SHARE_UNRESTRICTED}};
    jobs_update(&core->ingest, job->row);
    assert_int_equal(reason_code(job->problem), REASON_SHARE_USED_UP);
    support_core_advance(core, ZONE_SHARES_RELEASE_MS);
    support_core_run_timers(core);
    jobs_compile_deferred(&core->ingest);
    answer_with_file("Europe/Berlin");
    assert_null(job->problem);
    assert_int_equal(zones->count, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(a_zone_is_asked_for_once),
        SUPPORT_CORE_TEST(unknown_zones_are_advertised_to_peers),
        SUPPORT_CORE_TEST(invalid_zone_file_is_a_problem),
        SUPPORT_CORE_TEST(jobs_use_the_zone_as_soon_as_it_is_loaded),
        SUPPORT_CORE_TEST(tzdata_version_is_parsed),
        SUPPORT_CORE_TEST(refused_job_gets_its_zone_when_unused_names_are_released),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
