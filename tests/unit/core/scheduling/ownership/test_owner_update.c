// test_owner_update.c - tests how a node reacts when the owner ranking of a job changes.
#include "node/core/scheduling/ownership/owner_update.h"
#include "node/core/scheduling/ownership/takeover.h"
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

static int set_up(void **state)
{
    support_core_set_up(state);
    support_core_wait(core, NULL);
    return 0;
}

static struct job *fresh(const struct definition *definition)
{
    struct job *job = support_core_job(core, definition);
    FORCE(job->ownership.role) = OWNER_STATE_NONE;
    FORCE(job->ownership.epoch) = FORCE(job->ownership.promised) = (struct ledger_epoch){0};
    return job;
}

static void update_owners(void)
{
    owner_all(&core->takeovers);
    while (owner_has_work(&core->jobs)) {
        core->self.effort.scores = 0; // reset the work budget, as a new step does
        owner_work(&core->takeovers);
    }
}

static void first_ranked_node_takes_over_the_job(void **state)
{
    (void)state;
    const struct definition definition = support_definition("backup");
    const struct job *job = fresh(&definition);
    update_owners();
    assert_int_equal(job->ownership.role, OWNER_STATE_OWNER); // a single node needs no takeover replies
    struct heap_entry entry;
    assert_true(heap_first(&core->jobs.due, &entry)); // the job's timer is set
}

static void no_takeover_before_the_fleet_has_settled(void **state)
{
    (void)state;
    support_core_tear_down(state);
    support_core_set_up(state);
    const struct definition definition = support_definition("backup");
    const struct job *job = fresh(&definition);
    update_owners();
    assert_int_equal(job->ownership.role, OWNER_STATE_NONE);
    support_core_wait(core, NULL);
    update_owners();
    assert_int_equal(job->ownership.role, OWNER_STATE_OWNER);
}

static void first_replica_records_skips_if_no_node_is_eligible(void **state)
{
    (void)state;
    static const struct label storage[] = {{"role", "storage"}};
    struct definition definition = support_definition("backup");
    definition.where = (struct labels){storage, 1};
    const struct job *job = fresh(&definition);
    update_owners();
    assert_int_equal(job->ownership.role, OWNER_STATE_NONE);
    assert_true(job->ranking.records_skips);
    assert_string_equal(reason_text(job->problem).text, "no eligible node: no node has role=storage");
    (void)support_core_add_peer(core, OTHER, &(struct labels){storage, 1});
    update_owners();
    assert_false(job->ranking.records_skips);
    assert_null(job->problem);
}

static void per_node_job_is_owned_without_takeover(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.spread = DEFINITION_SPREAD_ALL;
    struct job *job = fresh(&definition);
    (void)support_core_add_peer(core, OTHER, NULL);
    FORCE(job->ownership.promised.number) = 41;
    update_owners();
    assert_int_equal(job->ownership.role, OWNER_STATE_OWNER);
    // The higher epoch shows that earlier claims were abandoned
    assert_int_equal(job->ownership.epoch.number, 42);
    FORCE(job->spec.needs_clock) = true;
    core->self.clock.is_distrusted = true;
    update_owners();
    assert_int_equal(job->ownership.role, OWNER_STATE_NONE);
}

static void returning_node_delays_takeover_from_a_live_owner(void **state)
{
    (void)state;
    const struct definition definition = support_definition("backup");
    struct job *job = fresh(&definition);
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    struct owner_rank rank;
    for (FORCE(job->incarnation) = 1;;
         FORCE(job->incarnation) += 2) { // find an incarnation for which this node ranks first
        owner_rank(&core->jobs, job, NULL, 0, &rank);
        if (node_id_equal(&rank.nodes[0], &core->self.id))
            break;
    }
    FORCE(job->ownership.promised) = (struct ledger_epoch){5, other};
    core->fleet.returned_ms = core->self.now_ms;
    update_owners();
    assert_int_equal(job->ownership.role, OWNER_STATE_NONE);
    assert_int_equal(core->fleet.recheck_ms, core->self.now_ms + fleet_returning_ms(&core->fleet));
    support_core_advance(core, (int64_t)fleet_returning_ms(&core->fleet));
    update_owners();
    assert_int_equal(job->ownership.role, OWNER_STATE_TAKING);
}

static void only_changes_that_affect_jobs_trigger_reranking(void **state)
{
    (void)state;
    struct member_alive alive = {.incarnation = 2, .slots = 4, .accepts_work = true, .clock_trusted = true};
    (void)support_core_add_peer(core, OTHER, NULL);
    assert_true(owner_has_changed(&core->takeovers));
    (void)support_core_alive(core, OTHER, alive); // an update with unchanged contents
    assert_false(owner_has_changed(&core->takeovers));
    alive.incarnation++;
    alive.accepts_work = false;
    (void)support_core_alive(core, OTHER, alive);
    assert_true(owner_has_changed(&core->takeovers));
}

static void ranking_work_per_step_is_bounded(void **state)
{
    (void)state;
    enum { JOB_COUNT = 600, NODE_COUNT = 30 };
    size_t steps = 0;
    for (uint8_t i = 0; i < NODE_COUNT; i++)
        (void)support_core_add_peer(core, (uint8_t)(OTHER + i), NULL);
    for (int i = 0; i < JOB_COUNT; i++) {
        char name[NAME_SIZE];
        snprintf(name, sizeof name, "job-%d", i);
        const struct definition definition = support_definition(name);
        (void)fresh(&definition);
    }
    owner_all(&core->takeovers);
    for (; owner_has_work(&core->jobs); steps++) {
        core->self.effort.scores = 0;
        owner_work(&core->takeovers);
        assert_in_range(core->self.effort.scores, 1, OWNER_STEP_SCORES + 100 * NODE_COUNT);
    }
    assert_true(steps > 1);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_core_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(first_ranked_node_takes_over_the_job),
        TEST(no_takeover_before_the_fleet_has_settled),
        TEST(first_replica_records_skips_if_no_node_is_eligible),
        TEST(per_node_job_is_owned_without_takeover),
        TEST(returning_node_delays_takeover_from_a_live_owner),
        TEST(only_changes_that_affect_jobs_trigger_reranking),
        TEST(ranking_work_per_step_is_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
