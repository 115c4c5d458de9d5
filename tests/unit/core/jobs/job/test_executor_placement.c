// test_executor_placement.c - tests the choice of the node that executes an attempt.
#include "node/core/jobs/job/executor_placement.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct support_core *const core = &support_core_fixture;
static const struct attempts_key any = {.due_ms = SUPPORT_WALL_MS};

static struct job *job_in(struct spread parts)
{
    struct definition definition = support_definition("work");
    definition.fanout = parts;
    return support_core_job(core, &definition);
}

static bool goes_to(const struct job *job, struct placement_request request, const struct node_id *node)
{
    struct node_id chosen;
    return placement_choose(&core->jobs, job, &request, &chosen) ? node && node_id_equal(&chosen, node)
                                                                 : !node;
}

static void busy_owner_offloads_to_a_free_node_that_has_not_declined(void **state)
{
    (void)state;
    (void)support_core_add_executor(core, SUPPORT_NODE + 1, 0);
    const struct node_id idle = support_core_add_executor(core, SUPPORT_NODE + 2, 1);
    const struct job *job = job_in((struct spread){0});
    core->fleet.free_slots = 1;
    assert_false(placement_is_needed(&core->jobs, job, &any, 2));
    assert_true(goes_to(job, (struct placement_request){.key = &any}, &core->self.id));
    assert_true(goes_to(job, (struct placement_request){.key = &any, .is_offload = true}, &idle));
    assert_true(goes_to(
        job,
        (struct placement_request){.key = &any, .declined = &idle, .declined_count = 1, .is_offload = true},
        NULL));
}

static void spread_over_n_nodes_gives_each_at_most_one_task(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_executor(core, SUPPORT_NODE + 1, 4);
    const struct node_id *const nodes[] = {&other, &core->self.id, NULL};
    struct job *job = job_in((struct spread){.kind = SPREAD_NODES, .count = 3});
    struct attempts_key key = any;
    for (uint16_t i = 0; i < 3; i++) {
        key.target = spread_target((struct spread_task){(uint16_t)(i + 1), 3});
        assert_true(goes_to(job, (struct placement_request){.key = &key}, nodes[i]));
        struct ledger_claim claim = schedule_claim_of(&core->schedule, job, &key, 1);
        claim.executor = nodes[i] ? *nodes[i] : claim.executor;
        attempts_claim(&job->attempts, &claim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(busy_owner_offloads_to_a_free_node_that_has_not_declined),
        SUPPORT_CORE_TEST(spread_over_n_nodes_gives_each_at_most_one_task),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
