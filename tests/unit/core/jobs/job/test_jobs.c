// test_jobs.c - tests the job table: eligible nodes, pending starts, warnings and removal of deleted jobs.
#include "node/core/jobs/job/run_record.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;
static const struct label berlin[] = {{"site", "berlin"}}, hamburg[] = {{"site", "hamburg"}};

static void job_runs_on_nodes_matching_its_labels_and_name(void **state)
{
    (void)state;
    const struct node_id there = support_core_add_peer(core, OTHER, &(struct labels){berlin, 1});
    const struct node_id elsewhere = support_core_add_peer(core, OTHER + 1, &(struct labels){hamburg, 1});
    struct definition definition = support_definition("backup");
    definition.where = (struct labels){berlin, 1};
    const struct job *job = support_core_job(core, &definition);
    assert_true(jobs_runs_on(&core->jobs, job, &there));
    assert_false(jobs_runs_on(&core->jobs, job, &elsewhere));
    assert_false(jobs_runs_on(&core->jobs, job, &core->self.id));
    assert_false(jobs_runs_on(&core->jobs, job, &(struct node_id){{1}})); // an unknown node

    definition = support_definition("report");
    strcpy(definition.node, "node-102");
    job = support_core_job(core, &definition);
    assert_true(jobs_runs_on(&core->jobs, job, &elsewhere));
    assert_false(jobs_runs_on(&core->jobs, job, &there));
}

static void passive_clone_runs_nothing(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    const struct definition definition = support_definition("backup");
    const struct job *job = support_core_job(core, &definition);
    assert_true(jobs_runs_on(&core->jobs, job, &core->self.id));
    core->fleet.clone.is_passive = true;
    assert_false(jobs_runs_on(&core->jobs, job, &core->self.id));
    assert_true(jobs_runs_on(&core->jobs, job, &other));
}

static void deleted_job_runs_nowhere_and_is_freed_after_last_run(void **state)
{
    (void)state;
    const struct definition first = support_definition("a"), second = support_definition("b");
    struct job *job = support_core_job(core, &first);
    const struct job *stays = support_core_job(core, &second);
    const uint32_t index = job->index;
    heap_set(&core->jobs.due, job->index, SUPPORT_WALL_MS);
    jobs_free_if_deleted(&core->jobs, job);
    assert_ptr_equal(jobs_find(&core->jobs, "main/a"), job); // kept, because the job is not deleted
    support_core_add_record(core, support_delete(&core->keys, &core->keys.alice, "a", 2, 1000));
    assert_false(jobs_runs_on(&core->jobs, job, &core->self.id));
    FORCE(job->row) = NULL;
    FORCE(job->run_count) = 1;
    jobs_free_if_deleted(&core->jobs, job);
    assert_ptr_equal(jobs_find(&core->jobs, "main/a"), job);
    FORCE(job->run_count) = 0;
    jobs_free_if_deleted(&core->jobs, job);
    assert_null(jobs_find(&core->jobs, "main/a"));
    assert_ptr_equal(jobs_find(&core->jobs, "main/b"), stays);
    struct heap_entry entry;
    assert_false(heap_first(&core->jobs.due, &entry)); // the job's timer is removed too
    assert_int_equal(jobs_get(&core->jobs, "main/c")->index, index);
}

static void pending_starts_are_sorted_by_time(void **state)
{
    (void)state;
    static const int64_t starts_ms[] = {30, 10, 20, 10, 40};
    struct job *job = jobs_get(&core->jobs, "main/a");
    for (size_t i = 0; i < COUNT_OF(starts_ms); i++)
        jobs_add_pending(job, &(struct jobs_pending){.start_ms = starts_ms[i], .attempt = (uint32_t)i + 1});
    static const uint32_t order[] = {2, 4, 3, 1, 5}; // equal start times keep their insertion order
    assert_int_equal(job->pending.count, COUNT_OF(order));
    for (size_t i = 0; i < COUNT_OF(order); i++)
        assert_int_equal(job->pending.items[i].attempt, order[i]);
}

static void brief_time_zone_loading_raises_no_warning(void **state)
{
    (void)state;
    const struct definition definition = support_definition("backup");
    struct job *job = support_core_job(core, &definition);
    assert_null(jobs_diagnostic(&core->jobs, job));
    jobs_set_problem(job, REASON_CONST(ZONE_LOADING));
    FORCE(job->spec.zone_requested_ms) = core->self.now_ms;
    assert_null(jobs_diagnostic(&core->jobs, job));
    support_core_advance(core, JOBS_ZONE_MS);
    assert_non_null(jobs_diagnostic(&core->jobs, job));
    jobs_set_problem(job, "denied: signer revoked");
    FORCE(job->spec.zone_requested_ms) = core->self.now_ms;
    assert_string_equal(jobs_diagnostic(&core->jobs, job), "denied: signer revoked");
}

static void trigger_problem_is_reported_once_and_not_while_paused(void **state)
{
    (void)state;
    const struct definition definition = support_definition("backup");
    struct job *job = support_core_job(core, &definition);
    assert_false(jobs_set_warning(&job->triggers[0], ""));
    assert_true(jobs_set_warning(&job->triggers[0], "cannot look at /spool"));
    assert_false(jobs_set_warning(&job->triggers[0], "cannot look at /spool"));
    assert_string_equal(jobs_diagnostic(&core->jobs, job), "cannot look at /spool");
    FORCE(job->spec.is_paused) = true;
    assert_null(jobs_diagnostic(&core->jobs, job));
    assert_true(jobs_set_warning(&job->triggers[0], ""));
    FORCE(job->spec.is_paused) = false;
    assert_null(jobs_diagnostic(&core->jobs, job));
}

static void last_outcome_is_that_of_the_latest_due_time(void **state)
{
    (void)state;
    CLEANUP(outcomes_reset) struct job job = {0};
    assert_false(ledger_status_is(outcomes_of(&job)->last.status, LEDGER_IS_PROBLEM));
    outcomes_add(&job, LEDGER_FAILED, 2000, "");
    outcomes_add(&job, LEDGER_OK, 1000, ""); // reported later, but due earlier
    assert_true(ledger_status_is(outcomes_of(&job)->last.status, LEDGER_IS_PROBLEM));
    outcomes_add(&job, LEDGER_OK, 2000, ""); // a retry of the failed run
    assert_false(ledger_status_is(outcomes_of(&job)->last.status, LEDGER_IS_PROBLEM));
    static const enum ledger_status deliberate[] = {LEDGER_SKIPPED, LEDGER_CANCELLED};
    for (size_t i = 0; i < COUNT_OF(deliberate); i++) {
        outcomes_add(&job, deliberate[i], 3000, "");
        assert_false(ledger_status_is(outcomes_of(&job)->last.status, LEDGER_IS_PROBLEM));
    }
    outcomes_add(&job, LEDGER_MISSED, 4000, "");
    assert_true(ledger_status_is(outcomes_of(&job)->last.status, LEDGER_IS_PROBLEM));
}

static void success_outranks_a_later_record_that_the_run_was_lost(void **state)
{
    (void)state;
    for (int is_lost_first = 0; is_lost_first < 2; is_lost_first++) {
        const struct definition definition = support_definition(is_lost_first ? "a" : "b");
        struct job *job = support_core_job(core, &definition);
        const struct ledger_occurrence run = jobs_occurrence(job, &(struct attempts_key){.cause = {{1}}});
        const struct ledger_skip lost = {
            .occurrence = run, .count = 1, .status = LEDGER_LOST, .reason = "", .at_ms = SUPPORT_WALL_MS};
        const struct ledger_result ok = {.occurrence = run,
                                         .count = 1,
                                         .attempt = 1,
                                         .status = LEDGER_OK,
                                         .reason = "",
                                         .started_ms = SUPPORT_WALL_MS - 6000,
                                         .ended_ms = SUPPORT_WALL_MS - 5000};
        if (is_lost_first)
            outcomes_add_skip(&core->jobs, job, &lost);
        attempts_result(&job->attempts, &ok, &core->self.id);
        outcomes_add_result(&core->jobs, job, &ok);
        if (!is_lost_first)
            outcomes_add_skip(&core->jobs, job, &lost);
        assert_int_equal(outcomes_of(job)->last.status, LEDGER_OK);
        assert_true(outcomes_of(job)->failure.due_ms <= outcomes_of(job)->good_ms);
    }
}

static void history_retention_follows_the_definition(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    const struct job *job = support_core_job(core, &definition);
    struct jobs_retention history = jobs_retention(&core->jobs, job->name);
    assert_int_equal(history.since_ms, SUPPORT_WALL_MS - DEFINITION_KEEP_MS_DEFAULT);
    assert_int_equal(history.keep_runs, DEFINITION_KEEP_RUNS_DEFAULT);
    definition = support_definition("report");
    definition.keep_ms = 5000;
    definition.keep_runs = 7;
    job = support_core_job(core, &definition);
    core->self.wall_ms += 365LL * 24 * 3600 * 1000; // a clock set a year ahead must not expire history
    history = jobs_retention(&core->jobs, job->name);
    assert_int_equal(history.since_ms, SUPPORT_WALL_MS - 5000);
    assert_int_equal(history.keep_runs, 7);
    assert_int_equal(jobs_retention(&core->jobs, "main/nobody").keep_runs, 0);
}

static void search_for_an_origin_is_bounded_and_ignores_other_names(void **state)
{
    (void)state;
    static const char *const NARROW = "main/up*", *const WIDE = "main/*z";
    struct definition definition = support_definition("up");
    definition.spread = DEFINITION_SPREAD_ALL;
    const struct job *up = support_core_job(core, &definition);
    for (int i = 0; i < 5000; i++) {
        char name[NAME_JOB_SIZE];
        snprintf(name, sizeof name, "main/other%d", i);
        (void)jobs_get(&core->jobs, name);
    }
    const struct job *down = jobs_get(&core->jobs, "main/down");
    struct definition_trigger after = {.kind = DEFINITION_AFTER, .jobs = &NARROW, .job_count = 1};
    const struct run_origin origin = run_record_find_origin(&core->jobs, down, &after, &core->self.id, up);
    assert_ptr_equal(origin.job, up);
    assert_int_not_equal(origin.changed_ms, INT64_MAX);
    after.jobs = &WIDE;
    assert_int_equal(run_record_find_origin(&core->jobs, down, &after, &core->self.id, up).changed_ms,
                     INT64_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(job_runs_on_nodes_matching_its_labels_and_name),
        SUPPORT_CORE_TEST(search_for_an_origin_is_bounded_and_ignores_other_names),
        SUPPORT_CORE_TEST(passive_clone_runs_nothing),
        SUPPORT_CORE_TEST(deleted_job_runs_nowhere_and_is_freed_after_last_run),
        SUPPORT_CORE_TEST(pending_starts_are_sorted_by_time),
        SUPPORT_CORE_TEST(brief_time_zone_loading_raises_no_warning),
        SUPPORT_CORE_TEST(trigger_problem_is_reported_once_and_not_while_paused),
        SUPPORT_CORE_TEST(last_outcome_is_that_of_the_latest_due_time),
        SUPPORT_CORE_TEST(success_outranks_a_later_record_that_the_run_was_lost),
        SUPPORT_CORE_TEST(history_retention_follows_the_definition),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
