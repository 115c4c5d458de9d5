// test_lost_requests.c - whether a run counts as dropped does not depend on the order of its records.
#include "node/core/jobs/job/lost_requests.h"
#include "node/ledger/occurrence_id.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct support_core *const core = &support_core_fixture;

static bool is_dropped_after(struct job *job, const struct event_row *first, const struct event_row *second)
{
    lost_reset(job);
    lost_add_row(&core->jobs, first);
    lost_add_row(&core->jobs, second);
    return lost_finding(&core->jobs, job, 1).packed[0];
}

static void retry_may_arrive_before_the_run_that_had_no_nodes(void **state)
{
    (void)state;
    const struct definition_trigger trigger = {.kind = DEFINITION_EVENT, .name = "main/go"};
    struct definition definition = support_definition("work");
    definition.triggers = &trigger;
    definition.spread = DEFINITION_SPREAD_ALL;
    struct job *job = support_core_job(core, &definition);
    FORCE(job->spec.is_per_node) = true;
    FORCE(job->spec.has_event_trigger) = true;
    core->self.is_loaded = true;
    const struct ledger_root root = {.time_ms = SUPPORT_WALL_MS, .cause = {{1}}};
    const struct attempts_key run = {.schedule_version = 1, .cause = root.cause},
                              retry = {
                                  .trigger = OCCURRENCE_RUN_REQUEST, .target = core->self.id, .cause = {{2}}};
    const struct event_row missed = {.kind = EVENT_ROW_SKIP,
                                     .is.skip = {.occurrence = jobs_occurrence(job, &run),
                                                 .root = root,
                                                 .count = 1,
                                                 .status = LEDGER_MISSED,
                                                 .reason = REASON_CONST(NODES_REPLACED),
                                                 .at_ms = SUPPORT_WALL_MS}};
    struct event_row repaired = {.kind = EVENT_ROW_RESULT,
                                 .is.result = {.occurrence = jobs_occurrence(job, &retry),
                                               .root = root,
                                               .count = 1,
                                               .status = LEDGER_OK,
                                               .reason = "",
                                               .ended_ms = SUPPORT_WALL_MS}};
    repaired.is.result.root.round.number = 2;
    assert_true(is_dropped_after(job, &missed, &missed));
    assert_false(is_dropped_after(job, &missed, &repaired));
    assert_false(is_dropped_after(job, &repaired, &missed));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(retry_may_arrive_before_the_run_that_had_no_nodes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
